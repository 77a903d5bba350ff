//! What changes leave for foreign keys to check or to act on.

use std::collections::{BTreeMap, VecDeque};

use bytes::{Buf, Bytes};
use sql_catalog::Action;
use sql_spill::{Item, Queue, Workspace};
use sql_txn::Deferred;
use sql_types::{Oid, Result, Value, packed};

/// The events of a batch take at most this fraction of the budget, and so do the keys that are made from them.
const BATCH_SHARE: usize = 32;

/// A child has got a key, or a parent has lost one.
pub(super) struct Event {
    pub check: Deferred,
    /// The key that the parent has instead, unless it was deleted.
    pub replacement: Option<Vec<Value>>,
}

impl Item for Event {
    fn size(&self) -> usize {
        self.check.size() + self.replacement.as_ref().map_or(0, Item::size)
    }

    fn pack(&self, out: &mut Vec<u8>) {
        let mut replacement = Vec::new();
        packed::write_all(self.replacement.iter().flatten(), &mut replacement);
        out.extend((replacement.len() as u64).to_be_bytes());
        out.extend(replacement);
        self.check.pack(out);
    }

    fn unpack(mut bytes: Bytes) -> Result<Self> {
        let length = bytes.get_u64() as usize;
        // A key has at least one column.
        let replacement = (length > 0).then(|| packed::read_all(&bytes.split_to(length))).transpose()?;
        Ok(Self { check: Deferred::unpack(bytes)?, replacement })
    }
}

/// The constraint of an event, whether a key was removed, and whether that has a replacement.
type Kind = (Oid, bool, bool);

/// Events by their kind, so that they can share their reads. The kinds are in the order of their first events.
#[derive(Default)]
pub(crate) struct Events {
    kinds: VecDeque<Kind>,
    /// The events of each kind, with their action. For a child it is `NoAction`, which only checks.
    queues: BTreeMap<Kind, (Action, Queue<Event>)>,
}

impl Events {
    pub(super) fn is_empty(&self) -> bool {
        self.kinds.is_empty()
    }

    pub(super) fn add(
        &mut self,
        event: Event,
        action: Action,
        workspace: impl FnOnce() -> Workspace,
    ) -> Result<()> {
        let kind = (event.check.constraint, event.check.is_removed, event.replacement.is_some());
        let (_, queue) = self.queues.entry(kind).or_insert_with(|| {
            self.kinds.push_back(kind);
            (action, Queue::new(workspace()))
        });
        queue.push(event)
    }

    /// Removes the next events of one kind. A batch is large, because without an index each one reads all children.
    pub(super) fn next_batch(&mut self, workspace: &Workspace) -> Result<Option<(Action, Vec<Event>)>> {
        let Some(kind) = self.kinds.front().copied() else { return Ok(None) };
        let Some((action, queue)) = self.queues.get_mut(&kind) else { return Ok(None) };
        let most = workspace.limits().buffer_bytes.min(workspace.budget.limit() / BATCH_SHARE);
        let (action, mut batch, mut bytes) = (*action, Vec::new(), 0);
        while bytes <= most
            && let Some(event) = queue.pop()?
        {
            bytes += size_of::<Event>() + event.size();
            batch.push(event);
        }
        if queue.is_empty() {
            self.queues.remove(&kind);
            self.kinds.pop_front();
        }
        Ok(Some((action, batch)))
    }
}
