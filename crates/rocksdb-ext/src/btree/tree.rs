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
        Self(RwLock::new(Nodes { bytes: root.bytes(), root }))
    }
}

impl<E: Entry> Tree<E> {
    /// Inserts an entry, whose position must be new. Returns the memory of all nodes in bytes.
    pub fn insert(&self, entry: E) -> usize {
        let Nodes { root, bytes } = &mut *self.0.write().unwrap_or_else(PoisonError::into_inner);
        if root.is_full() {
            let above = Node::Inner(Box::new(Inner { separators: Slots::new(), children: ArrayVec::new() }));
            *bytes += above.bytes();
            if let (below, Node::Inner(above)) = (std::mem::replace(root, above), &mut *root) {
                above.children.push(below);
            }
        }
        let (gap, mut node, mut fences) = (Gap::Before(entry.position()), root, Fences::NONE);
        // Full nodes are split on the way down, so that a parent always has room for another child.
        loop {
            match node {
                Node::Leaf(leaf) => {
                    leaf.insert(leaf.rank(gap), entry);
                    return *bytes;
                }
                Node::Inner(inner) => {
                    let mut rank = inner.separators.rank(gap);
                    if inner.children[rank].is_full() {
                        *bytes += inner.children[rank].bytes();
                        inner.split_child(rank, fences);
                        rank = inner.separators.rank(gap);
                    }
                    fences = inner.separators.around(rank, fences);
                    node = &mut inner.children[rank];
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
