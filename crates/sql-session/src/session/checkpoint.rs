//! Below SERIALIZABLE, each statement of a transaction block is final once it has ended. A conflict then only repeats the
//! steps since that *checkpoint*.

use sql_txn::Transaction;

use super::{Block, Portals, Session};
use crate::lock;
use crate::output::Replay;
use crate::portal::{Age, Lifetime};

impl Session {
    /// Takes a checkpoint after a step, if a statement has ended and its results have been confirmed.
    pub(super) fn take_checkpoint(&mut self) {
        let is_due = self.has_run
            && self.is_confirmed
            && self.state.has_queried
            && matches!(self.state.block, Block::Explicit | Block::Failed)
            && self.output.replay() == Replay::Done
            && !self.is_receiving();
        let Some(transaction) =
            self.transaction.as_mut().filter(|transaction| is_due && transaction.is_weak())
        else {
            return;
        };
        // What its plan has looked up in the catalog is yet to be compared with a snapshot.
        if self.portals.values().any(|portal| portal.lacks_snapshot()) {
            return;
        }
        transaction.take_checkpoint();
        self.portals.values_mut().for_each(|portal| portal.age = Age::Old);
        self.make_final();
    }

    /// Makes the steps until now final, so that no replay repeats them.
    pub(super) fn make_final(&mut self) {
        (self.has_run, self.final_notifications) = (false, self.notification_count());
        self.log.clear();
        self.output.settle();
        self.identity.locker.show_counts(true);
        lock(&self.identity.inputs).advance();
    }

    /// Returns whether a replay could return to its start.
    pub(super) fn may_start_over(&self) -> bool {
        // The client may have acted in the belief that it had a lock.
        let is_able = |transaction: &Transaction| {
            transaction.may_start_over() && !(transaction.has_lost_lock() && self.output.has_sent_any())
        };
        self.transaction.as_ref().is_some_and(is_able)
            && self.log.start.is_some()
            && !self
                .portals
                .values()
                .any(|portal| portal.age == Age::Advanced && portal.lifetime != Lifetime::Session)
    }
}

/// Moves the portals that a replay does not open again from one set to another.
pub(super) fn carry_over(from: &mut Portals, to: &mut Portals) {
    to.extend(
        from.extract_if(.., |_, portal| portal.age == Age::Old && portal.lifetime != Lifetime::Session),
    );
}
