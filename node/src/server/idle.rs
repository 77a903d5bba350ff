//! Starts a node that runs no store, because its data are damaged or because it is halted.

use std::io;
use std::sync::{Arc, Mutex};

use store::replica::{ExitCode, Settings};
use tokio::sync::watch;

use super::services;
use crate::admin::{IdleAdmin, RecoveryService, Stage, status};
use crate::halted::{Files, Halted};
use crate::health::Readiness;
use crate::net::Listener;
use crate::process::{DamageMark, Restart, Termination};
use crate::store_loop::Offline;
use crate::transport::AddressBook;

const HALTED: &str = "a restore or a recovery has halted this node: repeat `kvctl restore` or `kvctl recover apply` to \
                      complete it, or run `kvctl recover cancel`";

pub(super) fn file_error(error: io::Error) -> Termination {
    Termination::new(
        ExitCode::Sync,
        format!("the files of a restore or a recovery cannot be used: {error}"),
        None,
    )
}

/// Returns the server of a node whose data must not be opened.
pub(super) fn damaged(
    mark: &DamageMark,
    mut damage: Termination,
    book: &AddressBook,
    peer: Listener,
    readiness: &watch::Sender<Readiness>,
) -> impl Future<Output = io::Result<()>> + use<> {
    if damage.superseded_by.is_some() {
        tracing::error!(message = damage.message, "the cluster was replaced: this node takes no part");
        readiness.send_replace(Readiness::not("superseded", damage.message.clone()));
    } else {
        damage.message = format!("{}. {}", damage.message, mark.advice());
        tracing::error!(
            reason = damage.reason,
            message = damage.message,
            "the data are damaged: this node takes no part, replace it"
        );
        readiness.send_replace(Readiness::not("damaged", damage.message.clone()));
    }
    let admin = IdleAdmin {
        status: status::damaged(&damage, book.mine().peer.clone()),
        refusal: format!("this node takes no part ({}: {}): replace it", damage.reason, damage.message),
        founds: watch::Sender::default().subscribe(),
        guard: book.guard().clone(),
    };
    services::idle(peer, admin, None)
}

/// Returns the server of a halted node. The policy on its disk stays in effect.
pub(super) fn halted(
    offline: Offline,
    settings: Settings,
    book: AddressBook,
    restart: Restart,
    peer: Listener,
    readiness: &watch::Sender<Readiness>,
) -> Result<impl Future<Output = io::Result<()>> + use<>, Termination> {
    let (old, policy) =
        offline.inspect(settings).map_err(|fault| DamageMark::of(&offline.data).end(&fault))?;
    book.guard().follow_policy(watch::Sender::new(policy).subscribe());
    tracing::warn!("{HALTED}");
    readiness.send_replace(Readiness::not("halted", HALTED));
    let (files, identity, status) =
        (Files::of(&offline.data), old.identity, status::halted(&old, &readiness.borrow(), &book));
    let node = Halted::new(files.clone(), offline, old).map_err(file_error)?;
    let (founds, shown) = watch::channel(node.founds().to_owned());
    let admin = IdleAdmin { status, refusal: HALTED.to_owned(), founds: shown, guard: book.guard().clone() };
    let stage = Stage::Halted { node: Arc::new(Mutex::new(node)), identity, founds };
    Ok(services::idle(peer, admin, Some(RecoveryService { stage, files, book, restart })))
}
