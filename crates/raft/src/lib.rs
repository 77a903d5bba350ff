//! A Raft consensus core that does no I/O. Each replica is one [`Raft`]: pass it messages, completions and
//! the time, and it returns what to write, send and apply.
//!
//! ```text
//!        step · tick · propose · propose_change · read_index · transfer_leadership
//!                      │
//!                 ┌────▼────┐   take_output    ┌─ messages: send at once
//!                 │  Raft   ├─────────────────►├─ write:    one synced batch ──► log_persisted
//!                 └────▲────┘                  ├─ apply:    state machine ─────► applied
//!                      │                       ├─ reads:    serve
//!          log_persisted · applied · log_read  └─ snapshots: offer, fetch, install
//! ```
//!
//! The core holds back whatever has to wait for the disk, so everything in an [`Output`] may be done at once
//! and in parallel. Section numbers (§) are those of Ongaro's dissertation, "Consensus: Bridging Theory and
//! Practice".

mod apply;
mod cache;
pub mod codec;
mod commit_notice;
mod compaction;
mod configuration;
mod durability;
mod election;
mod entry;
mod error;
mod history;
mod identity;
mod lease;
mod log;
mod membership;
mod message;
pub mod mutant;
mod output;
mod peers;
mod progress;
mod promise;
mod quiesce;
mod quorum;
mod raft;
mod reads;
mod replication;
mod restore;
mod rng;
mod role;
mod settings;
mod snapshot;
mod split;
mod status;
mod suspicion;
mod terms;
mod transfer;
mod types;
mod warm;

pub use configuration::{Change, Configuration, MAX_MEMBERS, Member, MemberRole};
pub use entry::{ENTRY_OVERHEAD, Entry, Payload, SnapshotMeta};
pub use error::{ChangeError, CompactError, ProposeError, ReadError, RestoreError, TransferError};
pub use identity::{Boot, ClusterId, DiskId, Header, Identity, Peer, Target};
pub use message::{
    Append, AppendAck, AppendReject, Body, BootStart, Commit, Envelope, Heartbeat, HeartbeatAck, LostDisk,
    Message, ReadReply, ReadRequest, SnapshotOffer, SnapshotReply, TimeoutNow, VoteReply, VoteRequest,
};
pub use output::{
    BaseWrite, ChangeResult, HardState, LogRead, LogWrite, Outgoing, Output, ReadPurpose, ReadReady,
    SnapshotFetch,
};
pub use raft::Raft;
pub use reads::Confirmation;
pub use restore::{Restored, bootstrap};
pub use settings::{ReadMode, Settings, SettingsError};
pub use snapshot::TRANSFER_SILENCE;
pub use status::{Counters, FollowerState, FollowerStatus, Outline, RoleKind, Status};
pub use terms::MOST_PAST_TERMS;
pub use types::{
    CampaignId, LogIndex, LogPosition, NodeId, RangeId, ReadId, ReplicaId, Round, SnapshotId, Term, Time,
    WriteSeq,
};
