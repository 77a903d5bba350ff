//! What the replicas of a range tell each other about the timers of their leases.

use std::time::Duration;

use raft::{LogIndex, RangeId};

use crate::types::LeaseName;
use crate::types::codec::{Malformed, Reader, Writer};

/// Asks for a page of a replica's timers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AskTimers {
    /// The range.
    pub range: RangeId,
    /// Only a replica that has applied this entry answers.
    pub applied: LogIndex,
    /// The page begins after this lease, or else with the first one.
    pub after: Option<LeaseName>,
}

/// Some timers of a replica. What it says stays true however long it is delayed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimersPage {
    /// The request.
    pub asked: AskTimers,
    /// The timers reflect all keep-alives up to this entry.
    pub applied: LogIndex,
    /// How much longer each lease has to last, in the order of their names. None follow an empty page.
    pub remaining: Vec<(LeaseName, Duration)>,
}

impl AskTimers {
    pub(super) fn size(&self) -> usize {
        self.after.as_ref().map_or(0, LeaseName::size)
    }
}

impl TimersPage {
    pub(super) fn size(&self) -> usize {
        let timers = self.remaining.iter().map(|(name, remaining)| name.size() + size_of_val(remaining));
        size_of::<Self>() + self.asked.size() + timers.sum::<usize>()
    }
}

impl Writer<'_, Vec<u8>> {
    pub(super) fn ask_timers(&mut self, asked: &AskTimers) {
        self.number(asked.range.0);
        self.number(asked.applied.0);
        self.flag(asked.after.is_some());
        asked.after.iter().for_each(|name| self.lease_name(name));
    }

    pub(super) fn timers_page(&mut self, page: &TimersPage) {
        self.ask_timers(&page.asked);
        self.number(page.applied.0);
        self.list(&page.remaining, |writer, (name, remaining)| {
            writer.lease_name(name);
            // etcd's longest TTL fits.
            writer.number(u64::try_from(remaining.as_nanos()).unwrap_or(u64::MAX));
        });
    }

    fn lease_name(&mut self, name: &LeaseName) {
        self.flag(matches!(name, LeaseName::Etcd(_)));
        match name {
            LeaseName::Etcd(id) => self.number(id.cast_unsigned()),
            LeaseName::Key(key) => self.sized(key),
        }
    }
}

impl Reader<'_> {
    pub(super) fn ask_timers(&mut self) -> Result<AskTimers, Malformed> {
        let (range, applied) = (RangeId(self.number()?), LogIndex(self.number()?));
        Ok(AskTimers { range, applied, after: self.flag()?.then(|| self.lease_name()).transpose()? })
    }

    pub(super) fn timers_page(&mut self) -> Result<TimersPage, Malformed> {
        let (asked, applied) = (self.ask_timers()?, LogIndex(self.number()?));
        let remaining =
            self.list(|reader| Ok((reader.lease_name()?, Duration::from_nanos(reader.number()?))))?;
        Ok(TimersPage { asked, applied, remaining })
    }

    fn lease_name(&mut self) -> Result<LeaseName, Malformed> {
        Ok(if self.flag()? {
            LeaseName::Etcd(self.number()?.cast_signed())
        } else {
            LeaseName::Key(self.sized()?)
        })
    }
}
