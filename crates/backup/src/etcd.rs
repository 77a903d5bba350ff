//! Finds the files that give the etcd keyspace at one timestamp.

use proto::admin::v1::KeySpan;
use proto::backup::v1::{EtcdLayer, Manifest, Span};

use crate::chain::Step;
use crate::{Chain, Piece};

/// Returns whether an import had replaced the keyspace before a backup could read it.
pub(crate) fn has_lost_etcd(backup: &Manifest) -> bool {
    backup.etcd.as_ref().is_some_and(|etcd| etcd.keys.is_none())
}

/// Returns whether a backup has all keys at its end, in place of changes.
pub(crate) fn has_etcd_copy(backup: &Manifest) -> bool {
    backup.etcd.as_ref().is_some_and(|etcd| etcd.complete)
}

impl<'a> Step<&'a Manifest> {
    fn etcd_pieces(self, of: fn(&'a EtcdLayer) -> &'a Option<Span>) -> impl Iterator<Item = Piece<'a>> {
        let Self { backup, after, until } = self;
        let files =
            backup.etcd.iter().flat_map(of).flat_map(|span| span.files.iter().map(move |file| (span, file)));
        files.map(move |(span, file)| Piece { backup, span, file, keys: KeySpan::default(), after, until })
    }

    pub(crate) fn etcd_keys(self) -> impl Iterator<Item = Piece<'a>> {
        self.etcd_pieces(|etcd| &etcd.keys)
    }

    pub(crate) fn etcd_leases(self) -> impl Iterator<Item = Piece<'a>> {
        self.etcd_pieces(|etcd| &etcd.leases)
    }
}

impl Chain {
    /// Returns the steps that the keyspace is taken from. A copy is of no use before the end of its backup.
    fn etcd_steps(&self) -> Vec<Step<&Manifest>> {
        let mut steps: Vec<_> = self.all_steps().collect();
        steps.pop_if(|last| has_etcd_copy(last.backup) && last.until < last.backup.timestamp);
        let copy = steps.iter().rposition(|step| has_etcd_copy(step.backup)).unwrap_or(0);
        steps.into_iter().skip(copy).take_while(|step| !has_lost_etcd(step.backup)).collect()
    }

    /// Returns the timestamp that [`Chain::etcd_pieces`] reach. It is earlier than that of the chain between an import
    /// and the backups on either side of it.
    #[must_use]
    pub fn etcd_timestamp(&self) -> u64 {
        self.etcd_steps().last().map_or(self.timestamp, |last| last.until)
    }

    /// Returns the revision of the etcd keyspace at the end of the newest backup. It is 0 if that was not in use.
    #[must_use]
    pub fn etcd_revision(&self) -> i64 {
        self.last().etcd.as_ref().map_or(0, |etcd| etcd.revision)
    }

    /// Returns the pieces with the keys of the etcd keyspace.
    #[must_use]
    pub fn etcd_keys(&self) -> Vec<Piece<'_>> {
        self.etcd_steps().into_iter().flat_map(Step::etcd_keys).collect()
    }

    /// Returns the pieces with the leases that were seen before and after the timestamp.
    #[must_use]
    pub fn etcd_leases(&self) -> Vec<Piece<'_>> {
        let mut steps = self.etcd_steps();
        let last = steps.pop().map(|last| Step { until: last.backup.timestamp, ..last });
        steps.pop().into_iter().chain(last).flat_map(Step::etcd_leases).collect()
    }

    /// Returns both.
    #[must_use]
    pub fn etcd_pieces(&self) -> Vec<Piece<'_>> {
        [self.etcd_leases(), self.etcd_keys()].concat()
    }
}
