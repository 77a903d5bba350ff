//! Runs a transaction, and collects its changes. Nothing has any effect until they are proposed.

use std::cmp::Ordering;
use std::ops::ControlFlow;

use bytes::Bytes;
use storage::engine::View;

use super::keyspace::{Keyspace, Rows};
use super::select::asked_revision;
use super::state::{Touched, reattach};
use super::tables::Indexed;
use super::{Failure, Lease, within};
use crate::command::etcd::{
    Change, Compare, Delete, Error, EventId, Metadata, NO_LEASE, Operation, OperationResult, Previous, Put,
    Relation, Revision, Revisions, Target, Txn, TxnResult, Update,
};
use crate::command::request::{Limits, Requester};
use crate::mutant::{Mutant, planted};

/// A request in progress.
pub(super) struct Draft<'a, V> {
    pub(super) keyspace: Keyspace<'a, V>,
    /// The revisions before the request.
    before: Revisions,
    /// Finds the leases as they were then.
    leases: &'a dyn Fn(i64) -> Option<Lease>,
    touched: Touched,
    by: Requester,
    limits: &'a Limits,
    changes: Vec<Change>,
}

impl<'a, V: View> Draft<'a, V> {
    pub(super) fn new(
        keyspace: Keyspace<'a, V>,
        before: Revisions,
        leases: &'a dyn Fn(i64) -> Option<Lease>,
        by: Requester,
        limits: &'a Limits,
    ) -> Self {
        Self { keyspace, before, leases, touched: Touched::new(), by, limits, changes: Vec::new() }
    }

    /// Returns the revision with the changes so far.
    fn revision(&self) -> Revision {
        self.before.current + Revision::from(!self.changes.is_empty())
    }

    pub(super) fn into_update(self) -> Update {
        let revisions = Revisions { current: self.revision(), ..self.before };
        Update { revisions, changes: self.changes, ..Update::default() }
    }

    /// Runs a transaction that has passed its check.
    pub(super) fn run(&mut self, txn: &Txn) -> Result<TxnResult, Failure> {
        let mut succeeded = true;
        for compare in &txn.compares {
            succeeded = succeeded && self.holds(compare)?;
        }
        let branch = if succeeded { &txn.success } else { &txn.failure };
        let results =
            branch.iter().map(|operation| self.perform(operation).map(|done| (self.revision(), done)));
        Ok(TxnResult { succeeded, results: results.collect::<Result<_, _>>()? })
    }

    fn perform(&mut self, operation: &Operation) -> Result<OperationResult, Failure> {
        match operation {
            // Only in a transaction does etcd test a negative revision, too.
            Operation::Range(range) if range.revision < self.before.compacted.min(0) => {
                Err(Error::Compacted.into())
            }
            Operation::Range(range) => {
                let at = asked_revision(range, &self.before)?.unwrap_or(self.revision());
                self.keyspace.select(range, at, None).map(OperationResult::Range)
            }
            Operation::Put(put) => self.put(put),
            Operation::Delete(delete) => self.delete(delete),
            Operation::Txn(nested) => self.run(nested).map(OperationResult::Txn),
        }
    }

    fn holds(&mut self, Compare { keys, relation, target }: &Compare) -> Result<bool, Failure> {
        let (attribute, operand): (fn(&Metadata) -> i64, _) = match target {
            Target::Version(operand) => (|of| of.version, operand),
            Target::Create(operand) => (|of| of.create_revision, operand),
            Target::Mod(operand) => (|of| of.mod_revision, operand),
            Target::Lease(operand) => (|of| of.lease, operand),
            Target::Value(operand) => {
                let found = self.keyspace.list(keys, self.before.current)?;
                let mut holds = !found.is_empty();
                for (key, put) in found {
                    holds = holds && relation.allows(self.keyspace.load(key, put)?.value.cmp(operand));
                }
                return Ok(holds);
            }
        };
        let mut holds = relation.allows(0.cmp(operand));
        self.keyspace.scan(keys, self.before.current, |_, put| {
            holds = relation.allows(attribute(&put.metadata).cmp(operand));
            if holds { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        Ok(holds)
    }

    fn put(&mut self, Put { key, value, lease, with_previous }: &Put) -> Result<OperationResult, Failure> {
        if let Some(id) = lease.filter(|id| *id != NO_LEASE) {
            self.check_lease(id)?;
        }
        let (present, revision) = (self.present(key)?, self.before.current + 1);
        let is_read = *with_previous || value.is_none();
        let previous =
            present.filter(|_| is_read).map(|put| self.keyspace.load(key.clone(), put)).transpose()?;
        let value = value.as_ref().or(previous.as_ref().map(|kv| &kv.value)).ok_or(Error::KeyNotFound)?;
        let metadata = Metadata {
            create_revision: present.map_or(revision, |put| put.metadata.create_revision),
            mod_revision: revision,
            version: present.map_or(1, |put| put.metadata.version.saturating_add(1)),
            lease: lease.or(present.map(|put| put.metadata.lease)).ok_or(Error::KeyNotFound)?,
        };
        self.change(key.clone(), Some((metadata, value.clone())), present)?;
        Ok(OperationResult::Put(previous.filter(|_| *with_previous)))
    }

    fn delete(&mut self, Delete { keys, with_previous }: &Delete) -> Result<OperationResult, Failure> {
        let limit = self.limits.entry_bytes;
        let found = self.keyspace.list(keys, self.revision()).map_err(|failure| match failure {
            Failure::Refused(Error::ResponseTooLarge { .. }) => {
                Error::TooLarge { what: "the size in bytes of the keys that a write deletes", limit }.into()
            }
            failure => failure,
        })?;
        let (deleted, mut previous) = (found.len() as i64, Vec::new());
        for (key, put) in found {
            previous.extend(with_previous.then(|| self.keyspace.load(key.clone(), put)).transpose()?);
            self.change(key, None, Some(put))?;
        }
        Ok(OperationResult::Delete { deleted, previous })
    }

    /// Checks that the caller may attach a key to a lease.
    pub(super) fn check_lease(&self, id: i64) -> Result<(), Error> {
        let lease = (self.leases)(id).ok_or(Error::LeaseNotFound)?;
        if lease.is_open_to(self.by) { Ok(()) } else { Err(Error::NotOwner) }
    }

    /// Returns the put that is in effect for a key.
    pub(super) fn present(&self, key: &[u8]) -> Result<Option<Indexed>, Failure> {
        Ok(self.keyspace.get(key, self.revision())?)
    }

    /// Adds a change that replaces the `present` put.
    pub(super) fn change(
        &mut self,
        key: Bytes,
        put: Option<(Metadata, Bytes)>,
        present: Option<Indexed>,
    ) -> Result<(), Error> {
        within("the number of keys that a write changes", self.changes.len() + 1, EventId::PER_REVISION)?;
        let id = EventId { revision: self.before.current + 1, position: self.changes.len() as u32 };
        let previous = present.map(|put| Previous { id: put.id, lease: put.metadata.lease });
        let change = Change { key, put, previous };
        reattach(&change, &mut self.touched, self.leases);
        if let Some((metadata, _)) = &change.put {
            within("the length of a key in bytes", change.key.len(), self.limits.key_bytes)?;
            self.check_size_of_lease(metadata.lease)?;
        }
        self.keyspace.own.push(id, &change);
        self.changes.push(change);
        Ok(())
    }

    /// A lease could never end if one entry could not delete its keys.
    fn check_size_of_lease(&self, id: i64) -> Result<(), Error> {
        let Some(Some(lease)) = self.touched.get(&id).filter(|_| !planted(Mutant::LeaseTooLarge)) else {
            return Ok(());
        };
        within("the number of keys on one lease", lease.keys, self.limits.etcd_keys)?;
        let bytes = lease.key_bytes + lease.keys * Rows::AROUND;
        within("the size in bytes of the keys on one lease", bytes, self.limits.entry_bytes / 2)
    }
}

impl Relation {
    fn allows(self, ordering: Ordering) -> bool {
        match self {
            Relation::Equal => ordering.is_eq(),
            Relation::Greater => ordering.is_gt(),
            Relation::Less => ordering.is_lt(),
            Relation::NotEqual => ordering.is_ne(),
        }
    }
}
