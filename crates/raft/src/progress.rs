//! What a leader knows about each follower, and how it sends entries to it (§3.5, §10.2.1).

use std::collections::VecDeque;
use std::time::Duration;

use crate::configuration::Member;
use crate::identity::{Boot, Target};
use crate::log::Log;
use crate::message::BootStart;
use crate::status::FollowerState;
use crate::types::{LogIndex, LogPosition, NodeId, ReplicaId, Round, SnapshotId, Term, Time};

/// How entries are sent to a follower.
#[derive(Clone, Debug)]
pub(crate) enum Sending {
    /// One append at a time, until a common entry is known.
    Probe {
        /// Whether to wait for a reply or a heartbeat ack before sending again.
        paused: bool,
    },
    /// As many appends as the window allows.
    Replicate(Window),
    /// The log no longer reaches back to what the follower needs. Before a snapshot replaces the follower's
    /// data, the leader asks whether the data agree with its own.
    Ask(Question),
    /// The follower needs a snapshot.
    Snapshot(SnapshotSending),
}

/// Asks whether a follower has this entry, or knows another one there to be committed: see `history`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Question {
    pub(crate) place: LogPosition,
    /// Whether the follower itself named this position.
    pub(crate) named: bool,
    pub(crate) sent: bool,
}

/// The appends in flight, limited in number and bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Window {
    appends: VecDeque<(LogIndex, usize)>,
    bytes: usize,
}

impl Window {
    pub(crate) fn is_full(&self, messages: usize, bytes: usize) -> bool {
        self.appends.len() >= messages || self.bytes >= bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.appends.is_empty()
    }

    pub(crate) fn sent(&mut self, last: LogIndex, bytes: usize) {
        self.appends.push_back((last, bytes));
        self.bytes += bytes;
    }

    /// Removes the appends up to `matched`, which have arrived.
    pub(crate) fn acked(&mut self, matched: LogIndex) {
        while let Some((last, bytes)) = self.appends.front().copied()
            && last <= matched
        {
            self.appends.pop_front();
            self.bytes -= bytes;
        }
    }
}

/// A snapshot transfer to a follower.
#[derive(Clone, Debug, Default)]
pub(crate) struct SnapshotSending {
    /// Whether the caller was asked for a snapshot.
    pub(crate) asked: bool,
    /// The snapshot that is offered with every heartbeat until it is installed.
    pub(crate) offered: Option<(SnapshotId, crate::entry::SnapshotMeta)>,
    /// Whether to send the offer with the next output.
    pub(crate) offer_due: bool,
    /// The size of the entries added since the offer, which are kept for this transfer.
    pub(crate) log_bytes: usize,
}

/// Measures how many entries the leader appends during one round trip to a follower. A follower lacks that many however
/// fast it is, so they do not count as lag.
#[derive(Clone, Debug, Default)]
pub(crate) struct Transit {
    /// The heartbeat that is being timed: its round, when it left, and where the log ended then.
    timed: Option<(Round, Time, LogIndex)>,
    pub(crate) entries: u64,
}

impl Transit {
    pub(crate) fn sent(&mut self, round: Round, now: Time, last: LogIndex) {
        self.timed.get_or_insert((round, now, last));
    }

    /// Notes the ack of a heartbeat. One that took longer than `longest` shows a stall, not a distance.
    pub(crate) fn acked(&mut self, round: Round, now: Time, last: LogIndex, longest: Duration) {
        if let Some((timed, sent, then)) = self.timed.take_if(|(timed, ..)| *timed <= round) {
            let is_distance = timed == round && now.since(sent) <= longest;
            self.entries = if is_distance { last.0.saturating_sub(then.0) } else { 0 };
        }
    }
}

/// The progress of one follower.
#[derive(Clone, Debug)]
#[repr(C)]
pub(crate) struct Progress {
    pub(crate) node: NodeId,
    /// Whether it is a voter in the configuration in force.
    pub(crate) voter: bool,
    /// Whether entries are being read back from disk for it.
    pub(crate) reading: bool,
    /// Whether it is sent no entries, because it is short of disk space.
    pub(crate) held_back: bool,
    /// The time of its last message in this term.
    pub(crate) heard_at: Option<Time>,
    /// The last index up to which its log is durable and matches the leader's.
    pub(crate) matched: LogIndex,
    /// The highest commit index that it was sent.
    pub(crate) commit_sent: LogIndex,
    pub(crate) replica: ReplicaId,
    pub(crate) target: Target,
    pub(crate) boots: Boots,
    /// The latest round of heartbeats that it has acked.
    pub(crate) round: Round,
    /// The time until which this leader counts on its promise.
    pub(crate) promised_until: Time,
    /// Since when it has lacked at most `caught_up_entries`, and no snapshot.
    pub(crate) caught_up_since: Option<Time>,
    /// `matched` when the last heartbeat ack arrived. If it has not advanced by the next one, something was
    /// lost.
    pub(crate) matched_at_heartbeat: LogIndex,
    /// The next entry to send; always above `matched`.
    pub(crate) next: LogIndex,
    pub(crate) sending: Sending,
    /// Whether everything that it knows to be committed is known to be committed here, too.
    pub(crate) agrees: bool,
    pub(crate) transit: Transit,
    /// The highest commit index that it was sent ahead of its acks.
    pub(crate) announced: LogIndex,
}

/// The boots of a follower, and what they have acknowledged to this leader in this term.
#[derive(Clone, Debug, Default)]
#[repr(C)]
pub(crate) struct Boots {
    /// What was acknowledged before `current`, which must not hold less. `None` once that is checked.
    earlier: Option<LogPosition>,
    /// Whether a boot was found to hold less than what was acknowledged. A later boot may have got it back,
    /// but nobody knows what else the disk forgot.
    lost: bool,
    pub(crate) current: Option<Boot>,
    /// Everything acknowledged in this term.
    acked: Option<LogPosition>,
}

impl Boots {
    /// Notes a message from `boot`. Returns whether this is a new boot after acks of an earlier one.
    pub(crate) fn heard(&mut self, boot: Boot) -> bool {
        if self.current == Some(boot) {
            return false;
        }
        self.current = Some(boot);
        self.earlier = self.acked;
        self.earlier.is_some()
    }

    /// Returns whether the follower's acks do not count: it has not said yet what it held when its boot
    /// began, or its disk lost data.
    pub(crate) fn unjudged(&self) -> bool {
        self.lost || self.earlier.is_some()
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.lost
    }

    /// Notes that the current boot acknowledged the leader's log up to `position`, or only the term if that
    /// is zero. Terms never decrease along the log, so a term that is no longer known is at least that of an
    /// earlier ack.
    pub(crate) fn acked(&mut self, position: LogPosition) {
        let earlier = self.acked.unwrap_or_default();
        let (index, term) = (earlier.index.max(position.index), earlier.term.max(position.term));
        self.acked = Some(LogPosition::new(index, term));
    }

    /// Returns whether a boot that began with `start` lost what an earlier one acknowledged in `term`.
    pub(crate) fn judge(&mut self, term: Term, start: BootStart) -> bool {
        let Some(acked) = self.earlier.take() else { return false };
        self.lost = start.term < term || start.last.index < acked.index || start.last.term < acked.term;
        self.lost
    }
}

impl Progress {
    pub(crate) fn new(node: NodeId, member: &Member, next: LogIndex) -> Self {
        Self {
            node,
            target: Target { node, disk: member.disk },
            replica: member.replica,
            voter: false,
            matched: LogIndex::ZERO,
            next,
            sending: Sending::Probe { paused: false },
            agrees: false,
            commit_sent: LogIndex::ZERO,
            matched_at_heartbeat: LogIndex::ZERO,
            reading: false,
            held_back: false,
            heard_at: None,
            round: Round(0),
            promised_until: Time::ZERO,
            caught_up_since: None,
            boots: Boots::default(),
            transit: Transit::default(),
            announced: LogIndex::ZERO,
        }
    }

    /// Reads the fields that a heartbeat and its ack use.
    pub(crate) fn warm(&self) -> u64 {
        self.matched.0 ^ self.target.node.0 ^ u64::from(self.boots.lost) ^ self.round.0 ^ self.next.0
    }

    pub(crate) fn answered_within(&self, now: Time, window: Duration) -> bool {
        self.heard_at.is_some_and(|at| now.since(at) < window)
    }

    /// Looks for a common entry again, from `next` on but above `matched`.
    pub(crate) fn probe_from(&mut self, next: LogIndex) {
        self.next = next.max(self.matched.next());
        self.sending = Sending::Probe { paused: false };
    }

    /// Handles an ack. Returns whether `matched` has advanced.
    pub(crate) fn acked(&mut self, matched: LogIndex, log_base: LogIndex) -> bool {
        let news = matched > self.matched;
        self.matched = self.matched.max(matched);
        self.next = self.next.max(self.matched.next());
        match &mut self.sending {
            Sending::Replicate(window) => window.acked(matched),
            // The follower acked a probe, or something after which the log can continue.
            Sending::Probe { .. } => self.replicate(),
            Sending::Ask(_) | Sending::Snapshot(_) if self.matched >= log_base => self.replicate(),
            Sending::Ask(_) => {}
            Sending::Snapshot(snapshot) => {
                let offered = snapshot.offered.as_ref().map(|(_, meta)| meta.last.index);
                if offered.is_some_and(|index| index <= self.matched) {
                    // It has this snapshot, but the log was compacted beyond it in the meantime, so it needs
                    // another one.
                    *snapshot = SnapshotSending::default();
                }
            }
        }
        news
    }

    /// Handles a log that starts after the entry that the follower needs next. `beyond` is a position that no
    /// log has reached yet, so no other append is rejected there.
    pub(crate) fn not_reached(&mut self, beyond: LogPosition) {
        self.sending = if self.agrees {
            Sending::Snapshot(SnapshotSending::default())
        } else {
            Sending::Ask(Question { place: beyond, named: false, sent: false })
        };
    }

    fn replicate(&mut self) {
        self.next = self.matched.next();
        self.sending = Sending::Replicate(Window::default());
    }

    /// Returns whether the follower lacks at most `caught_up_entries` up to `end`, apart from those in transit, and the
    /// log still has all of them. Otherwise it needs a snapshot, which can take hours even if the log is short.
    pub(crate) fn is_near(&self, end: LogIndex, log: &Log, caught_up_entries: u64) -> bool {
        let lag = end.0.saturating_sub(self.matched.0).saturating_sub(self.transit.entries);
        self.matched >= log.base().index && lag <= caught_up_entries
    }

    /// Updates the time since which the follower has been caught up.
    pub(crate) fn measure(&mut self, now: Time, log: &Log, caught_up_entries: u64) {
        if !self.is_near(log.last().index, log, caught_up_entries) {
            self.caught_up_since = None;
        } else if self.caught_up_since.is_none() {
            self.caught_up_since = Some(now);
        }
    }

    /// Returns whether the follower has been caught up for a whole `window` and still is. The log may have
    /// grown since the last measurement.
    pub(crate) fn is_caught_up(
        &self,
        now: Time,
        log: &Log,
        caught_up_entries: u64,
        window: Duration,
    ) -> bool {
        self.is_near(log.last().index, log, caught_up_entries)
            && self.caught_up_since.is_some_and(|since| now.since(since) >= window)
    }

    pub(crate) fn state(&self) -> FollowerState {
        match self.sending {
            Sending::Probe { .. } | Sending::Ask(_) => FollowerState::Probe,
            Sending::Replicate(_) => FollowerState::Replicate,
            Sending::Snapshot(_) => FollowerState::Snapshot,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64, term: u64) -> LogPosition {
        LogPosition::new(LogIndex(index), Term(term))
    }

    fn start(term: u64, last: LogPosition) -> BootStart {
        BootStart { term: Term(term), last }
    }

    #[test]
    fn boots_that_hold_what_was_acked_are_accepted() {
        let mut boots = Boots::default();
        assert!(!boots.heard(Boot { counter: 1, nonce: 1 }));
        boots.acked(at(7, 3));
        assert!(boots.heard(Boot { counter: 2, nonce: 2 }));
        assert!(boots.unjudged());
        assert!(!boots.judge(Term(3), start(3, at(9, 3))));
        assert!(!boots.unjudged());
    }

    #[test]
    fn boots_that_hold_less_have_lost_data() {
        for lost in [start(3, at(6, 3)), start(2, at(9, 2)), start(3, at(9, 2))] {
            let mut boots = Boots::default();
            boots.heard(Boot { counter: 1, nonce: 1 });
            boots.acked(at(7, 3));
            boots.heard(Boot { counter: 2, nonce: 2 });
            assert!(boots.judge(Term(3), lost), "{lost:?}");
        }
    }

    #[test]
    fn acks_of_compacted_entries_count() {
        let mut boots = Boots::default();
        boots.heard(Boot { counter: 1, nonce: 1 });
        boots.acked(at(7, 3));
        boots.acked(at(9, 0));
        boots.heard(Boot { counter: 2, nonce: 2 });
        assert!(boots.judge(Term(3), start(3, at(8, 3))));
    }

    #[test]
    fn only_a_timely_ack_of_the_timed_heartbeat_shows_entries_in_transit() {
        let millis = |millis| Time::ZERO + Duration::from_millis(millis);
        let measured = |round, at| {
            let mut transit = Transit::default();
            transit.sent(Round(4), millis(0), LogIndex(100));
            transit.sent(Round(5), millis(100), LogIndex(800));
            transit.acked(Round(round), millis(at), LogIndex(1_150), Duration::from_millis(500));
            transit.entries
        };
        assert_eq!(
            [measured(4, 150), measured(3, 150), measured(5, 250), measured(4, 900)],
            [1_050, 0, 0, 0]
        );
    }

    #[test]
    fn acks_free_the_window() {
        let mut window = Window::default();
        window.sent(LogIndex(3), 10);
        window.sent(LogIndex(5), 10);
        assert!(window.is_full(2, 100) && window.is_full(9, 20));
        window.acked(LogIndex(4));
        assert!(!window.is_full(2, 100) && !window.is_empty());
        window.acked(LogIndex(5));
        assert!(window.is_empty());
    }
}
