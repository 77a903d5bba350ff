//! Rules of moves and merges that the logs must show.

use raft::RangeId;
use storage::FIRST_RANGE;
use store::command::effects::{Body, Effects, MergeStep};
use store::range::RangeKind;

use super::arranger::Turn;
use super::check::ensure;
use super::monitor::Monitor;
use crate::kit::Violation;

impl Monitor {
    /// Checks that a user range may change its members, before its reference does.
    pub(super) fn check_move(&mut self, range: RangeId) -> Result<(), Violation> {
        let reference = &self.ranges[&range];
        let detail = || format!("range {range} changes {:?}", reference.members);
        // The removal of a node relies on this. By now, the directory may show this very change: a leader reports it once
        // it is committed, and may apply it much later.
        let last = (range, reference.descriptor().epoch, reference.members_at);
        let described = self.first().state.directory().get(range).map(|of| (range, of.epoch, of.members_at));
        let is_known = described == Some(last) || described > Some(last) && self.shown.contains(&last);
        ensure(is_known, "a range moves only after the directory shows its last change", detail)?;
        self.check_free(range)?;
        self.turns.push((range, Turn::Moved));
        Ok(())
    }

    /// Remembers what the directory shows, before these effects replace it.
    pub(super) fn note_shown(&mut self, effects: &Effects) {
        let Body::Described(reports) = &effects.body else { return };
        let directory = self.ranges[&FIRST_RANGE].state.directory();
        let shown = reports.iter().filter_map(|report| directory.get(report.range));
        self.shown.extend(shown.map(|of| (of.range, of.epoch, of.members_at)));
    }

    /// Checks that no other range depends on the bounds and the members of this one.
    fn check_free(&self, range: RangeId) -> Result<(), Violation> {
        let merging = self.ranges[&range].state.merging();
        ensure(merging.is_none(), "the halves of a merge stay as they are", || {
            format!("range {range}: {merging:?}")
        })?;
        let mut children = self
            .user_ranges()
            .filter(|(_, of)| of.state.origin().is_some_and(|origin| origin.parent == range));
        let uninitialized =
            children.find(|(_, child)| child.last() == child.created_at.index).map(|(child, _)| child);
        ensure(uninitialized.is_none(), "a parent waits until a majority of its child is initialized", || {
            format!("range {range} goes on without range {uninitialized:?}")
        })
    }

    /// Checks a command of a user range before its reference applies it.
    pub(super) fn check_reshaping(&mut self, range: RangeId, effects: &Effects) -> Result<(), Violation> {
        let reference = &self.ranges[&range];
        let detail = || format!("{effects:?} in range {range}");
        let thaws = effects.body == Body::Merge(MergeStep::Thaw) && !reference.is_merged;
        ensure(thaws || !reference.state.is_frozen(), "a frozen range ends or thaws", detail)?;
        match effects.body {
            Body::Split(_) if RangeKind::initial(range).is_placed() => return self.check_free(range),
            Body::Merge(MergeStep::Freeze { .. }) => {
                ensure(!reference.state.is_pinned(), "what a command has cut stays cut", detail)?;
            }
            Body::Merge(MergeStep::Commit { right }) => {
                let right = &self.ranges[&right];
                let has_same_members = right.members.members.keys().eq(reference.members.members.keys());
                ensure(has_same_members, "the halves of a merge have the same members", detail)?;
                let loses = right.state.locks().iter().len() + right.state.commits().len() > 0;
                ensure(!loses, "a merge loses no transaction", detail)?;
            }
            _ => {}
        }
        if let Body::Merge(step) = effects.body {
            self.turns.push((range, Turn::Merged(step)));
        }
        Ok(())
    }
}
