//! Finds a leaf, and splits the nodes that are full. The leaves have all entries. Each separator in an inner node is the
//! first entry of the child after it.

use std::sync::{PoisonError, RwLock};

use arrayvec::ArrayVec;

use super::mutant::{Mutant, planted};
use super::slots::{Fences, Slots, WIDTH};
use super::{Entry, Gap};

/// The entries of a leaf, and the one after them.
pub(super) type Run<E> = ArrayVec<E, { WIDTH + 1 }>;

/// A sorted set of entries. Any thread may use it, and holds its lock for one descent.
pub struct Tree<E>(RwLock<Nodes<E>>);

struct Nodes<E> {
    root: Node<E>,
    bytes: usize,
    last: Finger<E>,
}

/// The way to the leaf of the last insert. Large writes are sorted, so their next entry usually belongs there too.
struct Finger<E> {
    /// The child to take in each inner node.
    ranks: Vec<usize>,
    fences: Fences<E>,
    /// Whether the insert before it took the same way. Otherwise comparing with the fences is likely to be in vain.
    is_repeated: bool,
}

enum Node<E> {
    Leaf(Box<Slots<E>>),
    Inner(Box<Inner<E>>),
}

struct Inner<E> {
    separators: Slots<E>,
    children: ArrayVec<Node<E>, { WIDTH + 1 }>,
}

impl<E: Entry> Default for Tree<E> {
    fn default() -> Self {
        let root = Node::Leaf(Box::new(Slots::new()));
        let last = Finger { ranks: Vec::new(), fences: Fences::NONE, is_repeated: false };
        Self(RwLock::new(Nodes { bytes: root.bytes(), root, last }))
    }
}

impl<E: Entry> Tree<E> {
    /// Inserts an entry, whose position must be new. Returns the memory of all nodes in bytes.
    pub fn insert(&self, entry: E) -> usize {
        let Nodes { root, bytes, last } = &mut *self.0.write().unwrap_or_else(PoisonError::into_inner);
        let gap = Gap::Before(entry.position());
        if last.is_repeated
            && (last.fences.enclose(entry.position()) || planted(Mutant::FingerIgnoresFences))
            && let Some(leaf) = root.leaf_at(&last.ranks).filter(|leaf| !leaf.is_full())
        {
            leaf.insert(leaf.rank(gap), entry);
            return *bytes;
        }
        if root.is_full() {
            let above = Node::Inner(Box::new(Inner { separators: Slots::new(), children: ArrayVec::new() }));
            *bytes += above.bytes();
            if let (below, Node::Inner(above)) = (std::mem::replace(root, above), &mut *root) {
                above.children.push(below);
            }
        }
        let (mut node, mut fences, mut depth) = (root, Fences::NONE, 0);
        last.is_repeated = true;
        // Full nodes are split on the way down, so that a parent always has room for another child.
        loop {
            match node {
                Node::Leaf(leaf) => {
                    leaf.insert(leaf.rank(gap), entry);
                    last.fences = fences;
                    return *bytes;
                }
                Node::Inner(inner) => {
                    let mut rank = inner.separators.rank(gap);
                    if inner.children[rank].is_full() {
                        *bytes += inner.children[rank].bytes();
                        inner.split_child(rank, fences);
                        rank = inner.separators.rank(gap);
                    }
                    if last.ranks.get(depth) != Some(&rank) {
                        last.ranks.truncate(depth);
                        last.ranks.push(rank);
                        last.is_repeated = false;
                    }
                    fences = inner.separators.around(rank, fences);
                    (node, depth) = (&mut inner.children[rank], depth + 1);
                }
            }
        }
    }

    /// Copies the entries around a gap, which include those on either side of it. Returns how many lie before it.
    pub(super) fn copy_run(&self, gap: Gap<'_>, run: &mut Run<E>) -> usize {
        let nodes = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let (mut node, mut fences) = (&nodes.root, Fences::NONE);
        loop {
            match node {
                Node::Leaf(leaf) => {
                    run.clear();
                    run.extend(leaf.entries());
                    run.extend(fences.upper.filter(|_| !planted(Mutant::UpperFenceOmitted)));
                    return leaf.rank(gap);
                }
                Node::Inner(inner) => {
                    let rank = inner.separators.rank(gap);
                    (node, fences) = (&inner.children[rank], inner.separators.around(rank, fences));
                }
            }
        }
    }
}

impl<E: Entry> Node<E> {
    fn leaf_at(&mut self, ranks: &[usize]) -> Option<&mut Slots<E>> {
        match self {
            Self::Leaf(leaf) => Some(leaf),
            Self::Inner(inner) => inner.children.get_mut(*ranks.first()?)?.leaf_at(&ranks[1..]),
        }
    }

    fn is_full(&self) -> bool {
        match self {
            Self::Leaf(leaf) => leaf.is_full(),
            Self::Inner(inner) => inner.separators.is_full(),
        }
    }

    fn bytes(&self) -> usize {
        match self {
            Self::Leaf(_) => size_of::<Slots<E>>(),
            Self::Inner(_) => size_of::<Inner<E>>(),
        }
    }
}

impl<E: Entry> Inner<E> {
    fn split_child(&mut self, rank: usize, own: Fences<E>) {
        let fences = self.separators.around(rank, own);
        let (separator, upper) = match &mut self.children[rank] {
            Node::Leaf(leaf) => {
                let (separator, upper) = leaf.split(fences, true);
                (separator, Node::Leaf(Box::new(upper)))
            }
            Node::Inner(inner) => {
                let (separator, separators) = inner.separators.split(fences, false);
                let children = inner.children.drain(WIDTH / 2 + 1..).collect();
                (separator, Node::Inner(Box::new(Self { separators, children })))
            }
        };
        self.separators.insert(rank, separator);
        self.children.insert(rank + 1, upper);
    }
}
