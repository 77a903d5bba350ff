//! Readers: learners that stay, so that a region without a voter has a copy to read from.

use std::collections::BTreeSet;

use crate::group::Group;
use crate::planner::Planner;
use crate::sites::{Site, Standing};
use crate::spread::Crowding;
use crate::{MoveStep, Reason};

impl Planner<'_> {
    /// Takes one step for each range that lacks a reader, or has one that is short of space or keeps it from a merge.
    pub fn place_readers(&mut self) {
        // A node gives up one reader at a time, because that may be enough.
        let mut relieved = BTreeSet::new();
        for at in 0..self.groups.len() {
            let (group, sites) = (&self.groups[at], &self.sites);
            let regions = sites.regions.readers(group.range.rule);
            if regions.is_empty() || !group.is_idle() {
                continue;
            }
            let mut lacking = regions.iter().filter(|&&region| !group.has_copy_in(region, sites));
            let target = lacking
                .find_map(|&region| self.reader_of_left(at, region).or(self.emptiest_in(group, region)));
            let is_stray = |&&reader: &&usize| {
                self.reader_of_left(at, sites[reader].region).is_some_and(|left| left != reader)
            };
            if let Some(target) = target {
                self.copy(at, None, target, Reason::Rule);
            } else if let Some(&cramped) =
                group.readers.iter().find(|&&reader| self.is_cramped(group, reader))
                && relieved.insert(cramped)
            {
                self.take_step(at, MoveStep::Remove(sites[cramped].id), Reason::Space);
            } else if let Some(&stray) = group.readers.iter().find(is_stray) {
                self.take_step(at, MoveStep::Remove(sites[stray].id), Reason::Merge);
            }
        }
    }

    /// Returns the reader in a region of the range that this one joins, if its node can take this one, too.
    fn reader_of_left(&self, at: usize, region: usize) -> Option<usize> {
        let (group, left) = (&self.groups[at], self.groups.get(at.checked_sub(1)?)?);
        let fits = |site: &Site| site.region == region && site.can_take(group) && site.can_easily_take(group);
        left.readers.iter().copied().find(|&reader| group.follows && fits(&self.sites[reader]))
    }

    /// Returns whether a reader is short of space, while another node in its region is not.
    fn is_cramped(&self, group: &Group, reader: usize) -> bool {
        let site = &self.sites[reader];
        (site.is_tight() || !group.range.are_learners_fed && site.spare_bytes < group.range.stored_bytes)
            && self.emptiest_in(group, site.region).is_some()
    }

    fn emptiest_in(&self, group: &Group, region: usize) -> Option<usize> {
        let suits = |site: &Site| site.region == region && site.can_easily_take(group);
        self.targets.best(&self.sites, group, None, |_| true, suits).map(|(_, target)| target)
    }

    /// Promotes a reader for a repair, unless a new copy would be less crowded. Returns whether it did.
    pub fn promote_reader(&mut self, at: usize, new_copy: Crowding, reason: Reason) -> bool {
        let (group, sites) = (&mut self.groups[at], &self.sites);
        let sound = group.readers.iter().copied().filter(|&reader| sites[reader].standing == Standing::Sound);
        let best = sound.map(|reader| (group.crowding(reader, sites), reader)).min();
        let Some((_, reader)) = best.filter(|(crowding, _)| *crowding <= new_copy) else { return false };
        group.readers.retain(|&other| other != reader);
        group.homes.push(reader);
        if !group.is_moving {
            self.take_step(at, MoveStep::Promote(self.sites[reader].id), reason);
        }
        true
    }
}
