//! The gRPC APIs and their generated types.
//!
//! [`v1`] is the API for clients, [`admin`] the one for administration, and [`peer`] the internal protocol between
//! nodes. The comments in the files in `proto/` are their documentation.

#![allow(
    missing_docs,
    unused_qualifications,
    clippy::all,
    reason = "the code is generated, and the protobuf files have the documentation"
)]

pub mod sql;

/// Clients connect to at most this many members, in the order of their ids.
pub const LINKED_MEMBERS: usize = 64;

/// The metadata key of a `Batch` or `Watch` stream under which clients name the cluster that they expect, as 32 hexadecimal
/// digits.
pub const MEANT_CLUSTER: &str = "kvcluster-cluster";

/// The socket file of a node, relative to its data folder.
pub const LOCAL_SOCKET: &str = "local/kvctl.sock";
/// The address that stands for the node behind a socket file. Calls for other addresses are relayed.
pub const LOCAL_ADDRESS: &str = "local:0";

/// `kvcluster.v1`: the API for clients.
pub mod v1 {
    tonic::include_proto!("kvcluster.v1");

    impl operation::Kind {
        /// Returns the key of the operation, or the start of its keys.
        pub fn key(&self) -> &prost::bytes::Bytes {
            match self {
                Self::Put(put) => &put.key,
                Self::PutWithTtl(put) => &put.key,
                Self::Delete(delete) => &delete.key,
                Self::DeleteRange(delete) => &delete.start,
            }
        }
    }

    impl StageRequest {
        /// Returns the key whose range serves the request.
        pub fn first_key(&self) -> Option<&prost::bytes::Bytes> {
            self.keys.first().map(|staged| &staged.key).or(self.spans.first().map(|span| &span.start))
        }
    }

    impl WriteRequest {
        /// Returns the key whose range serves the write: the lowest one that it changes, or else that it tests.
        pub fn anchor(&self) -> Option<&prost::bytes::Bytes> {
            let changed =
                self.operations.iter().flat_map(|operation| &operation.kind).map(operation::Kind::key);
            changed.min().or_else(|| self.conditions.iter().map(|condition| &condition.key).min())
        }
    }
}

/// `kvcluster.peer.v1`: the internal protocol between nodes.
pub mod peer {
    /// Version 1.
    pub mod v1 {
        tonic::include_proto!("kvcluster.peer.v1");
    }
}

/// `kvcluster.admin.v1`: the API for administration.
pub mod admin {
    /// Version 1.
    pub mod v1 {
        tonic::include_proto!("kvcluster.admin.v1");

        impl FaultTolerance {
            /// Returns the part that every client may know.
            pub fn summary(&self) -> crate::v1::ToleranceSummary {
                crate::v1::ToleranceSummary {
                    failures: self.failures,
                    limited_by: self.limited_by.clone(),
                    needed_zones: self.needed_zones.clone(),
                    short_of_copies: self.short_of_copies.as_ref().map_or(0, |ranges| ranges.count),
                }
            }
        }
    }
}

/// `kvcluster.backup.v1`: what is stored in backups.
pub mod backup {
    /// Version 1.
    pub mod v1 {
        tonic::include_proto!("kvcluster.backup.v1");
    }
}

/// The descriptors of all protobuf files, including their comments, as an encoded `google.protobuf.FileDescriptorSet`.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
