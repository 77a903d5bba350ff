//! The first frame of a stream: the identities of both sides, and the addresses of nodes.

use proto::peer::v1::{Hello, NodeAddress};
use raft::{Boot, ClusterId, DiskId, Header, NodeId, Peer, Target};

use super::AddressBook;
use super::address_book::NodeAddresses;
use crate::hex;

/// The maximum number of addresses that are taken from one hello.
const MAX_ADDRESSES: usize = 4 * raft::MAX_MEMBERS;

/// Creates the hello of `header`'s sender.
pub(super) fn write(header: &Header, book: &AddressBook) -> Hello {
    let Header { cluster, from, to } = header;
    Hello {
        cluster_id: hex::write(cluster.0),
        from_node: from.node.0,
        from_disk: hex::write(from.disk.0),
        boot_counter: from.boot.counter,
        boot_nonce: from.boot.nonce,
        to_node: to.node.0,
        to_disk: hex::write(to.disk.0),
        addresses: addresses(header, book),
        policy_version: book.guard().gate().rules.version(),
    }
}

/// Returns all addresses that `header`'s sender knows.
pub(super) fn addresses(header: &Header, book: &AddressBook) -> Vec<NodeAddress> {
    let Peer { node: me, boot, .. } = header.from;
    let of = |(node, addresses): (NodeId, NodeAddresses)| NodeAddress {
        node: node.0,
        peer_address: addresses.peer.unwrap_or_default(),
        client_address: addresses.client.unwrap_or_default(),
        boot_counter: addresses.boot,
        etcd_address: book.mine().etcd.clone().filter(|_| node == me).unwrap_or_default(),
    };
    book.all(me, boot.counter).into_iter().map(of).collect()
}

/// Returns the identities of both sides, or `None` if the hello is malformed.
pub(super) fn read(hello: &Hello) -> Option<Header> {
    let boot = Boot { counter: hello.boot_counter, nonce: hello.boot_nonce };
    let from = Peer { node: NodeId(hello.from_node), disk: DiskId(hex::read(&hello.from_disk)?), boot };
    let to = Target { node: NodeId(hello.to_node), disk: DiskId(hex::read(&hello.to_disk)?) };
    Some(Header { cluster: ClusterId(hex::read(&hello.cluster_id)?), from, to })
}

/// Adds the addresses that `from` sent to the book. Its own addresses take precedence over what others say about it.
pub(super) fn learn(addresses: &[NodeAddress], from: &Peer, book: &AddressBook) {
    for address in addresses.iter().take(MAX_ADDRESSES) {
        let said = |text: &String| (!text.is_empty()).then(|| text.clone());
        let (peer, client) = (said(&address.peer_address), said(&address.client_address));
        if address.node == from.node.0 {
            book.meet(from.node, from.boot, client.clone(), said(&address.etcd_address));
            book.learn_of_itself(
                from.node,
                NodeAddresses { peer, client, boot: from.boot.counter, ..NodeAddresses::default() },
            );
        } else {
            let boot = address.boot_counter;
            book.learn_hearsay(
                NodeId(address.node),
                NodeAddresses { peer, client, boot, ..NodeAddresses::default() },
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::{Mine, PeerAddresses};

    fn book(port: u16) -> AddressBook {
        let mine = Mine {
            peer: format!("here:{port}"),
            client: format!("here:{}", port + 1),
            etcd: Some("here:2379".into()),
        };
        AddressBook::new(mine, PeerAddresses::default())
    }

    #[test]
    fn a_hello_identifies_both_sides_and_carries_addresses() {
        let from = Peer { node: NodeId(3), disk: DiskId(7), boot: Boot { counter: 2, nonce: u64::MAX } };
        let header =
            Header { cluster: ClusterId(u128::MAX), from, to: Target { node: NodeId(4), disk: DiskId(1) } };
        let (sender, receiver) = (book(10), book(20));
        sender.learn(NodeId(9), Some("there:1".into()), None);
        let hello = write(&header, &sender);
        assert_eq!(read(&hello), Some(header));
        learn(&hello.addresses, &from, &receiver);
        assert_eq!(receiver.peer(NodeId(3)).as_deref(), Some("here:10"));
        assert_eq!(receiver.client(NodeId(3)).as_deref(), Some("here:11"));
        assert_eq!(receiver.etcd_now(NodeId(3)).as_deref(), Some("here:2379"));
        assert_eq!(receiver.peer(NodeId(9)).as_deref(), Some("there:1"));
        // What another node says does not replace what the node said itself.
        sender.learn(NodeId(3), Some("wrong:1".into()), None);
        let from = Peer { node: NodeId(5), ..from };
        learn(&addresses(&Header { from, ..header }, &sender), &from, &receiver);
        assert_eq!(receiver.peer(NodeId(3)).as_deref(), Some("here:10"));
    }

    #[test]
    fn malformed_ids_are_refused() {
        for cluster_id in ["", "1", "+0000000000000000000000000000001", &"é".repeat(16)] {
            let hello = Hello { cluster_id: cluster_id.into(), ..write(&Header::default(), &book(1)) };
            assert_eq!(read(&hello), None, "{cluster_id}");
        }
    }
}
