//! How one of the user's authorities for clients replaces another. Times are seconds since 1970.

use std::collections::{BTreeMap, BTreeSet};

use super::Trust;
use crate::ids::Fingerprint;

impl Trust {
    /// Returns the authorities of clients that members trust besides the `wanted` ones, and until when. `held` is what
    /// the members' Secrets have, each with that time if it was replaced earlier.
    ///
    /// An authority that goes while another comes stays until its clients had time to get new certificates. One that
    /// only goes has been revoked.
    #[must_use]
    pub fn former_client_authorities(
        &self,
        held: impl IntoIterator<Item = (Fingerprint, Option<i64>)>,
        wanted: &BTreeSet<Fingerprint>,
    ) -> BTreeMap<Fingerprint, i64> {
        // The Secrets differ if a pass could not write all of them.
        let mut ends = BTreeMap::<Fingerprint, Option<i64>>::new();
        for (id, until) in held {
            let end = ends.entry(id).or_default();
            *end = end.iter().copied().chain(until).min();
        }
        let is_replacement = wanted.iter().any(|id| ends.get(id) != Some(&None));
        let overlap = is_replacement.then(|| self.now + self.lifetimes.notice());
        ends.retain(|id, _| !wanted.is_empty() && !wanted.contains(id) && self.retire.as_ref() != Some(id));
        let former = ends.into_iter().filter_map(|(id, until)| Some((id, until.or(overlap)?)));
        former.filter(|(_, until)| self.now < *until).collect()
    }
}
