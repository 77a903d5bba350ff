//! Identifier types.

use std::fmt;

/// A node id. The group's log allocates each id once, for a single disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

macro_rules! text_id {
    ($(#[$meta:meta])* $name:ident) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name(pub String);

        impl fmt::Display for $name {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str(&self.0)
            }
        }
    };
}

text_id! {
    /// The random id that a disk gets when it is first used: 32 hexadecimal digits.
    DiskId
}
text_id! {
    /// The random id of a cluster: 32 hexadecimal digits.
    ClusterId
}
text_id! {
    /// The uid that the API server assigns to one incarnation of an object.
    Uid
}
text_id! {
    /// The hash that identifies a certificate.
    Fingerprint
}
text_id! {
    /// The hash of the pod settings that users control.
    Template
}

impl fmt::Display for NodeId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.0)
    }
}

/// A log position. Positions of committed entries are ordered by their index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// Index of the entry, starting at 1.
    pub index: u64,
    /// Term of the entry.
    pub term: u64,
}
