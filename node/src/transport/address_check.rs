//! Checks nodes that introduce themselves. A node at a new address has either moved, or is a copy of one that is still
//! running, for example a clone of its machine. A clone that also has a copy of the settings even gives the address of
//! the original. Both copies would speak for the same member, but neither has what the other acknowledges.

use std::time::Duration;

use proto::admin::v1::admin_client::AdminClient;
use proto::admin::v1::{NodeStatusRequest, NodeStatusResponse};
use proto::peer::v1::Hello;
use raft::Header;
use tokio::time::timeout;
use tonic::Status;

use super::address_book::Moved;
use super::{AddressBook, channel};

/// A node that does not return its status within this time is considered gone.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Allows only one process to speak for the disk of `header`'s sender: the one at the old address, for as long as
/// that answers.
///
/// # Errors
/// `ALREADY_EXISTS`: there is another process. `UNAVAILABLE`: the other process may only be away for a moment.
pub(super) async fn check(header: &Header, hello: &Hello, book: &AddressBook) -> Result<(), Status> {
    let node = header.from.node;
    let own = hello.addresses.iter().find(|address| address.node == node.0);
    let said = own.map_or("", |own| own.peer_address.as_str());
    let Some(Moved { from, timeout }) = book.moved_from(node, said) else {
        book.is_there(node);
        return check_boot(header, hello, said, book).await;
    };
    match ask(&from, book).await.filter(|there| there.disk_id == hello.from_disk) {
        // Both addresses lead to the same process.
        Some(there) if there.peer_address == said => {
            book.is_there(node);
            Ok(())
        }
        Some(_) => {
            book.is_there(node);
            Err(Status::already_exists(format!(
                "node {node} runs at {from}, with the same disk as the process at {said}: one of them uses a copy"
            )))
        }
        None if book.is_gone(node, timeout) => {
            book.forget_start(node);
            Ok(())
        }
        None => Err(Status::unavailable(format!(
            "node {node} was at {from}: it is accepted at {said} once {from} has not answered for {} s",
            timeout.as_secs()
        ))),
    }
}

/// Refuses a process that advertises the address of another one with the same disk. If nobody answers at that address,
/// the process is accepted, because it may still be starting.
async fn check_boot(header: &Header, hello: &Hello, said: &str, book: &AddressBook) -> Result<(), Status> {
    let (node, boot) = (header.from.node, header.from.boot);
    if said.is_empty() || book.met_boot(node) == Some(boot) {
        return Ok(());
    }
    let is_another =
        |there: &NodeStatusResponse| there.disk_id == hello.from_disk && there.boot_nonce != boot.nonce;
    match ask(said, book).await.filter(is_another) {
        Some(_) => Err(Status::already_exists(format!(
            "node {node} runs at {said}, with the same disk as the process at another address that advertises this \
             one: one of them uses a copy"
        ))),
        None => Ok(()),
    }
}

/// Returns the status of the node at `address`, if there is one.
async fn ask(address: &str, book: &AddressBook) -> Option<NodeStatusResponse> {
    let asked = async {
        let channel = channel::connect_to(address, book, channel::Encrypt::ByPolicy).await.ok()?;
        let response = AdminClient::new(channel).node_status(NodeStatusRequest {}).await;
        response.ok().map(tonic::Response::into_inner)
    };
    timeout(TIMEOUT, asked).await.ok().flatten()
}
