//! The addresses of nodes. Configured addresses take precedence over learned ones. Learned addresses are kept in a
//! file, so that a node finds its peers after a restart; safety does not depend on them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use raft::{Boot, NodeId};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};

use super::lock;
use crate::guard::Guard;
use storage_rocks::disk;

/// The configured addresses of peers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PeerAddresses {
    /// The addresses by node id.
    pub known: BTreeMap<u64, String>,
    /// The address of all other nodes, with `{node}` for the node id.
    pub template: Option<String>,
    /// A node without a configured address can only move after its old address has not answered for this long.
    pub timeout: Duration,
}

/// The addresses that this node advertises.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Mine {
    /// For peers and administrators, host:port.
    pub peer: String,
    /// For clients, host:port.
    pub client: String,
    /// For etcd's clients, if that port is open.
    pub etcd: Option<String>,
}

/// The known addresses of a node, each as host:port.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct NodeAddresses {
    /// For peers and administrators.
    pub peer: Option<String>,
    /// For clients.
    pub client: Option<String>,
    /// The boot counter of the node when it announced these addresses, or 0 if somebody else did. Later boots take
    /// precedence.
    #[serde(default)]
    pub boot: u64,
    /// Earlier addresses for peers, the latest first. They are tried if the current one does not answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<String>,
}

impl NodeAddresses {
    /// Replaces the addresses that are given and not too long.
    fn replace(&mut self, peer: Option<String>, client: Option<String>) {
        let fits = |said: &String| said.len() <= MAX_BYTES;
        self.client = client.filter(fits).or(self.client.take());
        let Some(peer) = peer.filter(fits).filter(|peer| self.peer.as_ref() != Some(peer)) else { return };
        self.earlier.retain(|earlier| *earlier != peer);
        if let Some(before) = self.peer.replace(peer) {
            self.earlier.insert(0, before);
            self.earlier.truncate(MAX_EARLIER);
        }
    }
}

/// A node claims to be at a new address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Moved {
    /// The old address.
    pub(super) from: String,
    /// How long the old address must be silent before the new one is accepted.
    pub(super) timeout: Duration,
}

/// What a node has announced since this one was started.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Met {
    /// The boot that announced it.
    pub(super) boot: Boot,
    /// The address of the node for clients.
    client: Option<String>,
    /// Its address for etcd's clients.
    etcd: Option<String>,
}

/// The addresses of all known nodes, and the guard that secures connections to them; cheap to clone.
#[derive(Clone, Debug)]
pub struct AddressBook(Arc<Inner>, Guard);

#[derive(Debug)]
struct Inner {
    mine: Mine,
    configured: PeerAddresses,
    learned: Mutex<BTreeMap<NodeId, NodeAddresses>>,
    seen: Mutex<BTreeMap<NodeId, IpAddr>>,
    /// The nodes that have introduced themselves since this one was started.
    met: watch::Sender<BTreeMap<NodeId, Met>>,
    /// Since when the old address of a node has been silent, while the node claims to be elsewhere.
    silent: Mutex<BTreeMap<NodeId, Instant>>,
    changed: watch::Sender<()>,
    /// The nodes that were found to be down, and have not been heard since.
    down: watch::Sender<BTreeSet<NodeId>>,
    /// Why this process must exit in favour of another one with the same disk.
    displaced: watch::Sender<Option<String>>,
    /// The addresses that have refused a stream, and that nobody has looked at yet.
    refusing: Mutex<BTreeSet<String>>,
    refused: Notify,
    file: Option<PathBuf>,
    /// Held while the file is written.
    keeping: Mutex<()>,
}

/// The maximum number of nodes that are remembered.
const MAX_NODES: usize = 1_000;
/// The maximum length of an address in bytes.
const MAX_BYTES: usize = 300;
/// A node is allowed back to an earlier address, or to one that differs from the configured one, after a third of the
/// normal time. That is still longer than a restart takes, so an old copy of its disk cannot take its place in the
/// meantime.
const RETURNS_SOONER: u32 = 3;
/// The maximum number of earlier addresses that are remembered for a node.
const MAX_EARLIER: usize = 2;

impl AddressBook {
    /// Creates an address book that is not stored.
    #[must_use]
    pub fn new(mine: Mine, configured: PeerAddresses) -> Self {
        Self::with(mine, configured, BTreeMap::new(), None)
    }

    /// Creates an address book that is stored in `file`. A file that cannot be read counts as empty.
    #[must_use]
    pub fn kept_in(file: PathBuf, mine: Mine, configured: PeerAddresses) -> Self {
        let kept = fs::read(&file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let kept: BTreeMap<u64, NodeAddresses> = kept.unwrap_or_default();
        let learned = kept.into_iter().map(|(node, addresses)| (NodeId(node), addresses)).collect();
        Self::with(mine, configured, learned, Some(file))
    }

    fn with(
        mine: Mine,
        configured: PeerAddresses,
        learned: BTreeMap<NodeId, NodeAddresses>,
        file: Option<PathBuf>,
    ) -> Self {
        Self(
            Arc::new(Inner {
                mine,
                configured,
                learned: Mutex::new(learned),
                seen: Mutex::default(),
                met: watch::Sender::default(),
                silent: Mutex::default(),
                changed: watch::Sender::default(),
                down: watch::Sender::default(),
                displaced: watch::Sender::default(),
                refusing: Mutex::default(),
                refused: Notify::new(),
                file,
                keeping: Mutex::default(),
            }),
            Guard::default(),
        )
    }

    /// Lets `guard` secure the connections to these addresses.
    #[must_use]
    pub fn guarded(self, guard: Guard) -> Self {
        Self(self.0, guard)
    }

    pub(crate) fn guard(&self) -> &Guard {
        &self.1
    }

    /// Returns the address for peers of the node that serves clients at `client`.
    pub(crate) fn peer_of_client(&self, client: &str) -> Option<String> {
        let node =
            *self.learned().iter().rfind(|(_, addresses)| addresses.client.as_deref() == Some(client))?.0;
        self.peer(node)
    }

    /// Returns the addresses that this node advertises.
    #[must_use]
    pub fn mine(&self) -> &Mine {
        &self.0.mine
    }

    /// Returns the address of a node for peers and administrators.
    #[must_use]
    pub fn peer(&self, node: NodeId) -> Option<String> {
        self.configured(node).or_else(|| self.learned().get(&node)?.peer.clone())
    }

    /// Returns the configured address of a node for peers.
    pub(crate) fn configured(&self, node: NodeId) -> Option<String> {
        let PeerAddresses { known, template, .. } = &self.0.configured;
        let of_template = || Some(template.as_ref()?.replace("{node}", &node.0.to_string()));
        known.get(&node.0).cloned().or_else(of_template)
    }

    /// Returns the nodes whose addresses are configured individually.
    pub(crate) fn named(&self) -> &BTreeMap<u64, String> {
        &self.0.configured.known
    }

    /// Returns the addresses at which peers may find a node: the current one first, then earlier ones.
    pub(super) fn peer_addresses(&self, node: NodeId) -> Vec<String> {
        if let Some(configured) = self.configured(node) {
            return vec![configured];
        }
        let learned = self.learned();
        let Some(addresses) = learned.get(&node) else { return Vec::new() };
        addresses.peer.iter().chain(&addresses.earlier).cloned().collect()
    }

    /// Returns the old address of `node` if it now claims to be at `said`.
    pub(super) fn moved_from(&self, node: NodeId, said: &str) -> Option<Moved> {
        let here = |known: &String| known == said || said.is_empty();
        if let Some(from) = self.configured(node) {
            let timeout = self.0.configured.timeout / RETURNS_SOONER;
            return (!here(&from)).then_some(Moved { from, timeout });
        }
        let learned = self.learned();
        // Only an address that the node itself has announced is one that it can have left.
        let addresses = learned.get(&node).filter(|addresses| addresses.boot > 0)?;
        let from = addresses.peer.clone().filter(|known| !here(known))?;
        let returned = addresses.earlier.iter().any(|earlier| earlier == said);
        let sooner = if returned { RETURNS_SOONER } else { 1 };
        let timeout = self.0.configured.timeout / sooner;
        Some(Moved { from, timeout })
    }

    /// Notes that the old address of `node` does not answer. Returns whether that has lasted for `timeout`.
    pub(super) fn is_gone(&self, node: NodeId, timeout: Duration) -> bool {
        let mut silent = lock(&self.0.silent);
        if silent.len() >= MAX_NODES && !silent.contains_key(&node) {
            return false;
        }
        silent.entry(node).or_insert_with(Instant::now).elapsed() >= timeout
    }

    /// Notes that the node is still at its old address.
    pub(super) fn is_there(&self, node: NodeId) {
        lock(&self.0.silent).remove(&node);
    }

    /// Notes that the node has moved, so that its next announcement counts even if it comes from an earlier boot.
    pub(super) fn forget_start(&self, node: NodeId) {
        self.is_there(node);
        if let Some(addresses) = self.learned().get_mut(&node) {
            addresses.boot = 0;
        }
    }

    /// Notes that a boot of a node has announced its addresses for clients.
    pub(super) fn meet(&self, node: NodeId, boot: Boot, client: Option<String>, etcd: Option<String>) {
        let [client, etcd] = [client, etcd].map(|said| said.filter(|said| said.len() <= MAX_BYTES));
        let met = Met { boot, client, etcd };
        self.0.met.send_if_modified(|all| {
            let news = all.get(&node) != Some(&met) && (all.len() < MAX_NODES || all.contains_key(&node));
            if news {
                all.insert(node, met);
            }
            news
        });
    }

    /// Returns the boot of the process that introduced itself last as `node`.
    pub(super) fn met_boot(&self, node: NodeId) -> Option<Boot> {
        self.0.met.borrow().get(&node).map(|met| met.boot)
    }

    /// Returns the nodes that have introduced themselves since this one was started.
    pub(super) fn met(&self) -> watch::Receiver<BTreeMap<NodeId, Met>> {
        self.0.met.subscribe()
    }

    /// Reports that a peer found another process with this node's disk at the address where this node was before.
    pub(super) fn displace(&self, why: &str) {
        self.0.displaced.send_replace(Some(why.to_owned()));
    }

    /// Waits until this process must exit in favour of another one with the same disk, and returns why.
    pub async fn displaced(&self) -> String {
        let mut displaced = self.0.displaced.subscribe();
        let why = displaced.wait_for(Option::is_some).await.map(|why| why.clone());
        // Cannot fail, because this book holds the sender.
        why.ok().flatten().unwrap_or_default()
    }

    /// Notes that a peer has refused a stream.
    pub(super) fn report_refusal(&self, address: &str) {
        let mut refusing = lock(&self.0.refusing);
        if refusing.len() < MAX_NODES {
            refusing.insert(address.to_owned());
        }
        self.0.refused.notify_one();
    }

    /// Waits for refusals, and returns the addresses that they came from. Only one task may call this.
    pub(crate) async fn refusing(&self) -> BTreeSet<String> {
        self.0.refused.notified().await;
        std::mem::take(&mut lock(&self.0.refusing))
    }

    /// Notes the IP address from which a node has connected to this one.
    pub(super) fn see(&self, node: NodeId, from: IpAddr) {
        let mut seen = lock(&self.0.seen);
        if seen.len() < MAX_NODES || seen.contains_key(&node) {
            seen.insert(node, from);
        }
    }

    /// Returns the IP address from which a node has last connected since this one was started.
    pub(super) fn seen(&self, node: NodeId) -> Option<IpAddr> {
        lock(&self.0.seen).get(&node).copied()
    }

    /// Waits until the addresses of a node differ from `peer_addresses`.
    pub(super) async fn moved(&self, node: NodeId, peer_addresses: &[String]) {
        let mut changes = self.0.changed.subscribe();
        while self.peer_addresses(node) == peer_addresses {
            // Cannot fail, because this book holds the sender.
            let _ = changes.changed().await;
        }
    }

    /// Notes that a node does not answer at its address.
    pub(super) fn report_down(&self, node: NodeId) {
        self.0.down.send_if_modified(|down| down.len() < MAX_NODES && down.insert(node));
    }

    /// Notes that a node has been heard.
    pub(super) fn report_up(&self, node: NodeId) {
        self.0.down.send_if_modified(|down| down.remove(&node));
    }

    /// Waits until a node is down.
    pub(super) async fn down(&self, node: NodeId) {
        // Cannot fail, because this book holds the sender.
        let _ = self.0.down.subscribe().wait_for(|down| down.contains(&node)).await;
    }

    /// Returns the address of a node for clients.
    #[must_use]
    pub fn client(&self, node: NodeId) -> Option<String> {
        self.learned().get(&node)?.client.clone()
    }

    /// Returns the address of a node for clients, only if the node has announced it since this one was started. Older
    /// addresses may lead to another copy of the cluster.
    #[must_use]
    pub fn client_now(&self, node: NodeId) -> Option<String> {
        self.0.met.borrow().get(&node)?.client.clone()
    }

    /// The same for etcd's clients.
    pub(crate) fn etcd_now(&self, node: NodeId) -> Option<String> {
        self.0.met.borrow().get(&node)?.etcd.clone()
    }

    /// Returns a receiver that is notified of every change.
    pub(super) fn changes(&self) -> watch::Receiver<()> {
        self.0.changed.subscribe()
    }

    /// Returns all known addresses, including those of this node `me` in its boot number `boot`.
    #[must_use]
    pub fn all(&self, me: NodeId, boot: u64) -> BTreeMap<NodeId, NodeAddresses> {
        let mut all = self.learned().clone();
        for (node, address) in &self.0.configured.known {
            all.entry(NodeId(*node)).or_default().peer = Some(address.clone());
        }
        let Mine { peer, client, .. } = self.mine().clone();
        all.insert(me, NodeAddresses { peer: Some(peer), client: Some(client), boot, earlier: Vec::new() });
        all
    }

    /// Takes an address from the call of an administrator, which may still be refused. It only counts until the node
    /// itself has announced one.
    pub fn suggest(&self, node: NodeId, peer: Option<String>) {
        self.take(node, |known| {
            if known.boot == 0 {
                known.replace(peer, None);
            }
        });
    }

    /// Takes addresses that an administrator has confirmed. `None` changes nothing.
    pub fn learn(&self, node: NodeId, peer: Option<String>, client: Option<String>) {
        self.take(node, |known| known.replace(peer, client));
    }

    /// Takes addresses that a node has announced itself.
    pub fn learn_of_itself(&self, node: NodeId, said: NodeAddresses) {
        self.take(node, |known| {
            if said.boot >= known.boot {
                known.replace(said.peer, said.client);
                known.boot = said.boot;
            }
        });
    }

    /// Takes addresses that a node has heard about another one. They count if they come from a later boot of that
    /// node.
    pub fn learn_hearsay(&self, node: NodeId, said: NodeAddresses) {
        self.take(node, |known| {
            if said.boot > known.boot {
                known.replace(said.peer, said.client);
                known.boot = said.boot;
            } else {
                let NodeAddresses { peer, client, .. } = said;
                let unknown = |known: &Option<String>, said| if known.is_none() { said } else { None };
                known.replace(unknown(&known.peer, peer), unknown(&known.client, client));
            }
        });
    }

    fn take(&self, node: NodeId, change: impl FnOnce(&mut NodeAddresses)) {
        let mut learned = self.learned();
        if learned.len() >= MAX_NODES && !learned.contains_key(&node) {
            return;
        }
        let addresses = learned.entry(node).or_default();
        let before = addresses.clone();
        change(addresses);
        if *addresses == before {
            return;
        }
        drop(learned);
        self.0.changed.send_replace(());
        let book = self.clone();
        match Handle::try_current() {
            // Tasks that carry messages must not wait for the disk.
            Ok(runtime) => drop(runtime.spawn_blocking(move || book.keep())),
            Err(_) => book.keep(),
        }
    }

    fn keep(&self) {
        let Some(file) = &self.0.file else { return };
        // Reads the addresses while holding the lock, so that the last writer stores the latest ones.
        let _turn = lock(&self.0.keeping);
        let content: BTreeMap<u64, NodeAddresses> =
            self.learned().iter().map(|(node, addresses)| (node.0, addresses.clone())).collect();
        let kept = serde_json::to_vec_pretty(&content)
            .map_err(std::io::Error::from)
            .and_then(|bytes| disk::replace(file, &bytes));
        if let Err(error) = kept {
            tracing::warn!(file = %file.display(), %error, "the addresses of peers could not be stored");
        }
    }

    fn learned(&self) -> MutexGuard<'_, BTreeMap<NodeId, NodeAddresses>> {
        lock(&self.0.learned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn some(address: &str) -> Option<String> {
        Some(address.into())
    }

    fn addresses(peer: &str, client: &str, boot: u64) -> NodeAddresses {
        NodeAddresses { peer: some(peer), client: some(client), boot, ..NodeAddresses::default() }
    }

    #[test]
    fn the_latest_announcement_of_a_node_wins() {
        let book = AddressBook::new(Mine::default(), PeerAddresses::default());
        book.learn_hearsay(NodeId(3), addresses("second:1", "second:2", 2));
        book.learn_of_itself(NodeId(3), addresses("first:1", "first:2", 1));
        assert_eq!(book.client(NodeId(3)), some("second:2"), "it came over an old connection");
        book.learn_hearsay(NodeId(3), addresses("first:1", "first:2", 1));
        assert_eq!(book.client(NodeId(3)), some("second:2"));
        book.learn_of_itself(NodeId(3), addresses("third:1", "third:2", 3));
        assert_eq!((book.peer(NodeId(3)), book.client(NodeId(3))), (some("third:1"), some("third:2")));
        book.suggest(NodeId(3), some("wrong:1"));
        assert_eq!(book.peer(NodeId(3)), some("third:1"));
        book.learn(NodeId(3), some("admin:1"), None);
        assert_eq!((book.peer(NodeId(3)), book.client(NodeId(3))), (some("admin:1"), some("third:2")));
    }

    #[test]
    fn earlier_addresses_are_kept_as_alternatives() {
        let book = AddressBook::new(Mine::default(), PeerAddresses::default());
        for (boot, address) in (1..).zip(["a:1", "b:1", "c:1", "d:1", "b:1", "b:1"]) {
            book.learn_of_itself(NodeId(3), addresses(address, "client:1", boot));
        }
        assert_eq!(book.peer_addresses(NodeId(3)), ["b:1", "d:1", "c:1"]);
        assert_eq!(book.peer_addresses(NodeId(4)), [""; 0]);
    }

    #[test]
    fn only_a_node_that_was_elsewhere_has_moved() {
        let timeout = Duration::from_secs(30);
        let known = [(1, "one:1".to_owned())].into();
        let book = AddressBook::new(Mine::default(), PeerAddresses { known, template: None, timeout });
        let moved = |node, said| book.moved_from(NodeId(node), said).map(|moved| (moved.from, moved.timeout));
        assert_eq!(moved(1, "one:1"), None);
        assert_eq!(moved(1, "else:1"), Some(("one:1".into(), timeout / 3)), "the configured address counts");
        assert_eq!(moved(2, "two:1"), None);
        book.learn(NodeId(2), some("admin:1"), None);
        assert_eq!(moved(2, "two:1"), None, "administrators may use another name for it");
        book.learn_of_itself(NodeId(2), addresses("two:1", "two:2", 1));
        assert_eq!(moved(2, "two:1"), None);
        assert_eq!(moved(2, ""), None);
        assert_eq!(moved(2, "new:1"), Some(("two:1".into(), timeout)));
        assert_eq!(moved(2, "admin:1"), Some(("two:1".into(), timeout / 3)), "it was there before");
        assert!(!book.is_gone(NodeId(2), timeout));
        assert!(book.is_gone(NodeId(2), Duration::ZERO));
    }

    #[test]
    fn clients_only_learn_current_announcements() {
        let folder = tempfile::tempdir().unwrap();
        let open =
            || AddressBook::kept_in(folder.path().join("a.json"), Mine::default(), PeerAddresses::default());
        open().learn_of_itself(NodeId(3), addresses("three:1", "three:2", 1));
        let book = open();
        assert_eq!((book.client(NodeId(3)), book.client_now(NodeId(3))), (some("three:2"), None));
        book.meet(NodeId(3), Boot { counter: 2, nonce: 1 }, some("new:2"), None);
        book.learn_hearsay(NodeId(3), addresses("else:1", "else:2", 9));
        assert_eq!(book.client_now(NodeId(3)), some("new:2"));
    }

    #[test]
    fn configured_addresses_take_precedence() {
        let known = [(1, "one:1".to_owned())].into();
        let template = some("node-{node}:7");
        let book = AddressBook::new(Mine::default(), PeerAddresses { known, template, ..Default::default() });
        book.learn(NodeId(1), some("else:1"), some("client:1"));
        assert_eq!(book.peer(NodeId(1)), some("one:1"));
        assert_eq!(book.peer(NodeId(22)), some("node-22:7"));
        assert_eq!(book.client(NodeId(1)), some("client:1"));
        let book = AddressBook::new(Mine::default(), PeerAddresses::default());
        assert_eq!(book.peer(NodeId(1)), None);
    }

    #[test]
    fn learned_addresses_are_stored() {
        let folder = tempfile::tempdir().unwrap();
        let open =
            || AddressBook::kept_in(folder.path().join("a.json"), Mine::default(), PeerAddresses::default());
        open().learn(NodeId(3), some("three:1"), None);
        let book = open();
        assert_eq!(book.peer(NodeId(3)), some("three:1"));
        book.learn_hearsay(NodeId(3), addresses("old:1", "three:2", 0));
        book.learn(NodeId(4), some(&"x".repeat(MAX_BYTES + 1)), None);
        let book = open();
        assert_eq!((book.peer(NodeId(3)), book.client(NodeId(3))), (some("three:1"), some("three:2")));
        assert_eq!(book.peer(NodeId(4)), None);
        fs::write(folder.path().join("a.json"), "{").unwrap();
        assert_eq!(open().peer(NodeId(3)), None);
    }
}
