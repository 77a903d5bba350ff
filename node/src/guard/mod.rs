//! Applies the decisions of the crate `access` to real connections and calls.
//!
//! ```text
//!   Guard    one for each node: its certificates, and the gate that is in effect
//!   Pass     one for each connection: who opened it, and when it has to close
//!   Call     one for each call: who makes it. Streams renew it with every message
//! ```

mod call;
mod clock;
mod files;
mod pass;
mod reload;
mod tally;

pub use call::Call;
pub(crate) use call::RELAYED;
pub(crate) use call::WatchSlot;
pub(crate) use files::Certificates;
pub(crate) use pass::GRACE;
pub use pass::Pass;
pub(crate) use tally::Tally;

use std::io;
use std::sync::{Arc, OnceLock};

use access::{Gate, Rules, Standing};
use prost::Message;
use proto::admin::v1::{Certificate, MemberTls, SecurityStatus, StoredPolicy};
use raft::NodeId;
use store::range::Policy;
use tls::certificates::{ANY_MEMBER, About, Role, member_name};
use tokio::net::TcpStream;
use tokio::sync::watch;

use self::clock::Clock;
use self::files::Files;
use crate::config::{Config, TlsMode};
use crate::store_loop::Summary;

/// The security of one node; cheap to clone. The default has no certificates and no policy.
#[derive(Clone, Debug, Default)]
pub struct Guard(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    files: Option<Files>,
    /// Whether machines that are not trusted may reach the port for members.
    is_exposed: bool,
    clock: Arc<Clock>,
    /// The certificates in use.
    loaded: watch::Sender<Option<Arc<tls::Loaded>>>,
    /// The policy that the store has applied, once that is open.
    applied: OnceLock<watch::Receiver<Policy>>,
    summary: OnceLock<watch::Receiver<Summary>>,
    /// Why changed files are not used.
    problem: watch::Sender<Option<String>>,
    warnings: watch::Sender<Vec<String>>,
    gate: watch::Sender<Arc<Gate>>,
    /// Notified when existing connections may no longer be what new ones would be.
    reconnect: watch::Sender<()>,
    /// Why this leader cannot move to the next stage of TLS.
    waiting_for: watch::Sender<String>,
    tally: Tally,
}

impl Guard {
    /// Reads the certificates, if there are any.
    ///
    /// # Errors
    /// A file is missing or invalid, or they do not fit together.
    pub fn new(config: &Config) -> Result<Self, tls::Error> {
        let clock = Arc::default();
        let (files, is_exposed) = (Files::open(config, &clock)?, config.exposes(config.peer_listen));
        let guard = Self(Arc::new(Inner { files, is_exposed, clock, ..Inner::default() }));
        guard.update(|standing| standing.requires_tls = config.tls_mode == TlsMode::Required);
        guard.read_files();
        Ok(guard)
    }

    /// Returns what is in effect. Its rules are at least as new as any data that the store has returned.
    #[must_use]
    pub fn gate(&self) -> Arc<Gate> {
        let gate = Arc::clone(&self.0.gate.borrow());
        if !self.has_newer_rules(gate.rules.version()) {
            return gate;
        }
        self.update(|_| {});
        Arc::clone(&self.0.gate.borrow())
    }

    /// Returns whether the store has applied a later policy than `version`.
    pub(crate) fn has_newer_rules(&self, version: u64) -> bool {
        self.0.applied.get().is_some_and(|applied| applied.borrow().version.0 > version)
    }

    /// Replaces the gate by one with the latest rules and a changed standing.
    fn update(&self, change: impl FnOnce(&mut Standing)) {
        let mut differs = false;
        self.0.gate.send_modify(|gate| {
            let mut next = Gate::clone(gate);
next.standing.has_known_policy = gate.has_known_policy();
            change(&mut next.standing);
            let applied = self.0.applied.get().map(|applied| applied.borrow().clone());
            if let Some(policy) = applied.filter(|policy| policy.version.0 > gate.rules.version()) {
                next.rules = Arc::new(rules(policy));
            }
            differs = (gate.member_tls(), gate.requires_tls()) != (next.member_tls(), next.requires_tls());
            if differs || gate.enforces() != next.enforces() {
                let (tls_required, access_enforced) = (next.requires_tls(), next.enforces());
                tracing::info!(member_tls = ?next.member_tls(), tls_required, access_enforced, "security changed");
            }
            *gate = Arc::new(next);
        });
        if differs {
            self.0.reconnect.send_replace(());
        }
    }

    /// Returns a receiver that is notified when connections should be opened again.
    pub(crate) fn reconnects(&self) -> watch::Receiver<()> {
        self.0.reconnect.subscribe()
    }

    /// Notes that a member with this version of the policy has called over TLS.
    pub(crate) fn called_with_tls(&self, version: u64) {
        self.update(|standing| standing.called_with_tls = standing.called_with_tls.max(Some(version)));
    }

    /// Notes what the wall clock of a member has just shown, in milliseconds since 1970.
    pub(crate) fn hear_clock(&self, node: NodeId, wall_millis: u64) {
        self.0.clock.hear(node, wall_millis);
    }

    /// Returns the time for certificates and tokens, in seconds since 1970.
    pub(crate) fn now(&self) -> i64 {
        self.0.clock.seconds()
    }

    /// Returns whether this node connects to members with TLS.
    pub(crate) fn uses_tls(&self) -> bool {
        self.gate().member_tls() != MemberTls::Unused
    }

    /// Makes a connection to a member secure. Without a node id, any member of this cluster is accepted.
    pub(crate) async fn connect(&self, node: Option<NodeId>, socket: TcpStream) -> io::Result<tls::Stream> {
        let loaded = self.loaded();
        let Some(member) = loaded.as_ref().and_then(|loaded| loaded.member.as_ref()) else {
            return Err(io::Error::other(
                "the members use TLS, but this node has no certificate: set tls_dir",
            ));
        };
        let name = node.map_or_else(|| ANY_MEMBER.to_owned(), |node| member_name(node.0));
        member.client.connect(&name, socket).await
    }

    fn loaded(&self) -> Option<Arc<tls::Loaded>> {
        self.0.loaded.borrow().clone()
    }

    /// Returns whether the node has any certificate.
    pub(crate) fn has_tls(&self) -> bool {
        self.0.files.is_some()
    }

    pub(crate) fn tally(&self) -> &Tally {
        &self.0.tally
    }

    /// Notes why this leader cannot move to the next stage of TLS. Empty if it can, or need not.
    pub(crate) fn wait_for(&self, what: String) {
        self.0.waiting_for.send_replace(what);
    }

    /// Describes the certificates, and what is in effect by `gate`.
    pub(crate) fn status(&self, gate: &Gate) -> SecurityStatus {
        let Certificates { member, server, authorities, problem } = self.certificates();
        let shown = |About { fingerprint, expires, .. }| Certificate { fingerprint, expires };
        SecurityStatus {
            policy_version: gate.rules.version(),
            member_tls: gate.member_tls().into(),
            tls_required: gate.requires_tls(),
            access_enforced: gate.enforces(),
            waiting_for: self.0.waiting_for.borrow().clone(),
            certified_node: if let Some(About { role: Role::Member(node), .. }) = member { node } else { 0 },
            member_certificate: member.map(shown),
            server_certificate: server.map(shown),
            authorities: authorities.into_iter().map(shown).collect(),
            certificate_problem: problem.unwrap_or_default(),
        }
    }
}

fn rules(Policy { version, content }: Policy) -> Rules {
    match StoredPolicy::decode(content) {
        Ok(stored) => Rules::new(version.0, stored),
        Err(error) => {
            tracing::error!(%error, "the policy cannot be decoded, so nothing is granted: set it again");
            Rules::closed(version.0)
        }
    }
}
