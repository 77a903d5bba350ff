//! A B+ tree of entries that are stored elsewhere, and are never removed. Its nodes hold eight bytes of each key, so a
//! search seldom reads an entry.
//!
//! ```text
//!   cursor  reads entries in order, while others are inserted
//!   tree    finds a leaf, and splits the nodes that are full
//!   slots   the sorted entries of one node
//! ```

#![forbid(unsafe_code)]

mod cursor;
pub mod mutant;
mod slots;
mod tree;

use std::cmp::Reverse;

pub use cursor::Cursor;
pub use tree::Tree;

/// A key and a sequence number. Among equal keys, the highest number comes first.
pub type Position<'a> = (&'a [u8], Reverse<u64>);

/// Refers to an entry.
pub trait Entry: Copy {
    /// Returns its position, which never changes.
    fn position(&self) -> Position<'_>;

    /// Tells the CPU that the entry will soon be read.
    fn prefetch(&self) {}
}

/// A place between two neighbouring entries.
#[derive(Clone, Copy)]
enum Gap<'a> {
    Start,
    Before(Position<'a>),
    After(Position<'a>),
    End,
}
