//! The ranges of `column IN (subquery)`, when they do not fit into memory.

use bytes::{Buf, BufMut, Bytes};
use sql_spill::{Item, Position, Sorter, Tape, Workspace};
use sql_types::Result;

use super::ranges::{Kind, Range};

/// How many ranges a scan takes at once.
const PAGE_RANGES: u64 = 1024;

impl Item for Range {
    fn size(&self) -> usize {
        self.start.len() + self.end.len()
    }

    fn pack(&self, out: &mut Vec<u8>) {
        out.put_u8(self.kind as u8);
        out.put_u64(self.start.len() as u64);
        out.extend(self.start.iter().chain(&self.end));
    }

    fn unpack(mut bytes: Bytes) -> Result<Self> {
        let kind = [Kind::Value, Kind::Null, Kind::Many][usize::from(bytes.get_u8())];
        let length = bytes.get_u64() as usize;
        Ok(Self { start: bytes.split_to(length).into(), end: bytes.into(), kind })
    }
}

/// Adds a range to the input of [`RangeList::new`].
pub(super) fn push(sorter: &mut Sorter, range: &Range) -> Result<()> {
    let mut packed = Vec::new();
    range.pack(&mut packed);
    sorter.push(&range.start, 0, Some(&packed))
}

/// Ranges in ascending order, which do not overlap.
pub(super) struct RangeList {
    ranges: Tape<Range>,
    /// The numbers of those that have yet to be taken.
    rest: std::ops::Range<u64>,
}

impl RangeList {
    /// Returns the union of the ranges in a sorter.
    pub fn new(sorter: Sorter, workspace: &Workspace) -> Result<Self> {
        let (mut sorted, mut ranges, mut last) =
            (sorter.finish()?, Tape::new(workspace.clone()), None::<Range>);
        workspace.block(|| {
            while let Some((_, packed)) = sorted.pop()? {
                let mut next = Range::unpack(packed.unwrap_or_default())?;
                if !last.as_mut().is_some_and(|last| last.absorb(&mut next)) {
                    last.replace(next).into_iter().try_for_each(|done| ranges.push(done))?;
                }
            }
            last.into_iter().try_for_each(|done| ranges.push(done))
        })?;
        Ok(Self { rest: 0..ranges.len(), ranges })
    }

    /// Takes some ranges from the start, or from the end, and returns them in ascending order.
    pub fn take(&mut self, reverse: bool) -> Result<Vec<Range>> {
        let rest = &mut self.rest;
        let count = PAGE_RANGES.min(rest.end - rest.start);
        let mut position = Position::at(if reverse { rest.end - count } else { rest.start });
        *rest = if reverse { rest.start..rest.end - count } else { rest.start + count..rest.end };
        (0..count).filter_map(|_| self.ranges.read(&mut position).transpose()).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }
}
