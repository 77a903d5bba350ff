//! The row locks that one leadership knows, with their queues.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, Range};

use bytes::Bytes;
use keys::{Bounds, Timestamp};
use raft::{LogIndex, Term, Time};

use crate::command::intent::Mode;
use crate::command::row_lock::{Grant, LockRows, Locker, Renewal, RowLock};
use crate::command::transaction::Keys;
use crate::mutant::{Mutant, planted};
use crate::range::RangeState;

/// How far a lock has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Standing {
    /// Its request is in the queue. A fair one does not overtake those that it conflicts with.
    Queued { is_fair: bool },
    /// It is that request's turn, so it keeps others out. But nobody has been told yet.
    Offered,
    /// It is held, and has been since this time. `None` if it was granted by an earlier leader.
    Held(Option<Time>),
}

/// A lock, or a place in a queue.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) lock: RowLock,
    pub(crate) standing: Standing,
    /// When it ends unless it is renewed. `None` until the first round of this leader.
    pub(crate) expires: Option<Time>,
    /// Whether the log has it, and whether the log has it as it is now.
    pub(crate) is_logged: bool,
    pub(crate) is_saved: bool,
}

impl Entry {
    pub(crate) fn is_held(&self) -> bool {
        matches!(self.standing, Standing::Held(_))
    }

    fn is_queued(&self) -> bool {
        matches!(self.standing, Standing::Queued { .. })
    }

    fn conflicts_with(&self, session: Option<u64>, mode: Mode) -> bool {
        Some(self.lock.locker.session) != session && self.lock.mode.conflicts_with(mode)
    }

    fn blocks(&self, session: Option<u64>, mode: Mode) -> bool {
        !self.is_queued() && self.conflicts_with(session, mode)
    }

    fn size(&self) -> usize {
        3 * size_of::<Self>() + self.lock.key.len()
    }
}

/// Returns the requests that a fair one has to wait behind. A session that holds the key goes first, since they may be waiting
/// for it.
fn ahead(entries: &[Entry], locker: Locker, mode: Mode) -> impl Iterator<Item = &Entry> {
    let is_holder =
        entries.iter().any(|entry| entry.lock.locker.session == locker.session && entry.is_held());
    let earlier = entries.iter().take_while(move |entry| !is_holder && entry.lock.locker != locker);
    earlier.filter(move |entry| entry.is_queued() && entry.conflicts_with(Some(locker.session), mode))
}

fn is_blocked(entries: &[Entry], locker: Locker, mode: Mode, is_fair: bool) -> bool {
    entries.iter().any(|entry| entry.blocks(Some(locker.session), mode))
        || is_fair && ahead(entries, locker, mode).next().is_some()
}

/// What has come of asking for a key.
pub(crate) enum Turn {
    Granted(Grant),
    /// Others are in the way.
    Blocked,
    /// The table has no room.
    Full,
}

/// The table.
#[derive(Clone, Debug)]
pub(crate) struct RowLocks {
    /// The entries of each key, in the order of their arrival.
    by_key: BTreeMap<Bytes, Vec<Entry>>,
    by_locker: BTreeSet<(Locker, Bytes)>,
    queued: BTreeSet<Grant>,
    last: Grant,
    bytes: usize,
    /// It takes no new entries once it has so many bytes.
    pub(crate) limit: usize,
    /// The last commit that has ended a lock without changing its key. The next holder must see that commit all the same.
    pub(crate) handed_on: (LogIndex, Timestamp),
}

impl RowLocks {
    /// Returns the table with which the leadership of `term` begins.
    pub(in crate::range) fn begin(term: Term, state: &RangeState) -> Self {
        // Locks move between ranges and leaders, and no two must have the same name.
        let seed: [u8; 32] =
            blake3::hash([state.range().0, term.0].map(u64::to_le_bytes).as_flattened()).into();
        let mut table = Self {
            by_key: BTreeMap::new(),
            by_locker: BTreeSet::new(),
            queued: BTreeSet::new(),
            last: Grant(seed.first_chunk().map_or(0, |chunk| u64::from_le_bytes(*chunk) >> 1)),
            bytes: 0,
            limit: 0,
            handed_on: Default::default(),
        };
        for lock in state.row_locks().cloned() {
            let standing = Standing::Held(None);
            table.insert(Entry { lock, standing, expires: None, is_logged: true, is_saved: true });
        }
        table
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_queued(&self, grant: Grant) -> bool {
        self.queued.contains(&grant)
    }

    pub(crate) fn entries_mut(&mut self) -> impl Iterator<Item = &mut Entry> {
        self.by_key.values_mut().flatten()
    }

    pub(crate) fn on(&self, key: &[u8]) -> &[Entry] {
        self.by_key.get(key).map_or(&[], Vec::as_slice)
    }

    /// Returns the entry of a grant that is still held.
    pub(crate) fn held(&self, key: &[u8], grant: Grant) -> Option<&Entry> {
        self.on(key).iter().find(|entry| entry.lock.grant == grant && entry.is_held())
    }

    pub(crate) fn held_mut(&mut self, key: &[u8], grant: Grant) -> Option<&mut Entry> {
        self.by_key.get_mut(key)?.iter_mut().find(|entry| entry.lock.grant == grant && entry.is_held())
    }

    /// Returns the entries of a session with some numbers.
    pub(crate) fn of(&self, session: u64, numbers: Range<u64>) -> impl Iterator<Item = &Entry> {
        let first = (Locker { session, number: numbers.start }, Bytes::new());
        let own = self.by_locker.range(first..);
        own.take_while(move |(locker, _)| locker.session == session && locker.number < numbers.end)
            .flat_map(|(locker, key)| self.on(key).iter().filter(|entry| entry.lock.locker == *locker))
    }

    /// Returns the locks that keep a session, or anybody, from having some keys in a mode.
    pub(crate) fn blockers<'a>(
        &'a self,
        keys: &'a Keys,
        mode: Mode,
        session: Option<u64>,
    ) -> impl Iterator<Item = &'a RowLock> {
        let from_start = self.by_key.range::<Bytes, _>((Bound::Included(&keys.start), Bound::Unbounded));
        let entries = from_start.take_while(|(key, _)| keys.contains(key)).flat_map(|(_, entries)| entries);
        entries.filter(move |entry| entry.blocks(session, mode)).map(|entry| &entry.lock)
    }

    fn own(&mut self, key: &[u8], locker: Locker, mode: Mode) -> Option<&mut Entry> {
        let mut entries = self.by_key.get_mut(key)?.iter_mut();
        entries.find(|entry| entry.lock.locker == locker && entry.lock.mode == mode)
    }

    /// Returns the sessions whose requests are ahead of a fair one.
    pub(crate) fn sessions_ahead(&self, key: &[u8], locker: Locker, mode: Mode) -> impl Iterator<Item = u64> {
        ahead(self.on(key), locker, mode).map(|entry| entry.lock.locker.session)
    }

    /// Returns a session that holds a key against another one's request, and is itself queued behind that one's lock on it.
    pub(crate) fn mutual_blocker(&self, key: &[u8], session: u64, mode: Mode) -> Option<u64> {
        let held_by = |session: u64| {
            self.on(key).iter().filter(move |entry| entry.is_held() && entry.lock.locker.session == session)
        };
        let own = held_by(session).map(|own| own.lock.mode).max()?;
        let waiting =
            self.on(key).iter().filter(|entry| entry.is_queued() && entry.conflicts_with(Some(session), own));
        waiting
            .map(|entry| entry.lock.locker.session)
            .find(|other| held_by(*other).any(|entry| entry.lock.mode.conflicts_with(mode)))
    }

    /// Gives a lock more time.
    pub(crate) fn renew(&mut self, key: &[u8], grant: Grant, expires: Time) -> Renewal {
        let Some(own) = self.held_mut(key, grant) else { return Renewal::Lost };
        own.expires = Some(expires);
        let RowLock { locker, mode, .. } = own.lock;
        match self
            .on(key)
            .iter()
            .any(|entry| entry.is_queued() && entry.conflicts_with(Some(locker.session), mode))
        {
            true => Renewal::Wanted,
            false => Renewal::Held,
        }
    }

    /// Asks for a key of a request at `now`. A repeated request gets the same grant.
    pub(crate) fn take(&mut self, request: &LockRows, at: usize, now: Time, expires: Time) -> Turn {
        let ((key, mode), locker) = (&request.keys[at], request.locker);
        let is_blocked = is_blocked(self.on(key), locker, *mode, request.is_fair);
        match self.own(key, locker, *mode) {
            Some(entry) if !entry.is_queued() || !is_blocked => {
                if !entry.is_held() {
                    entry.standing = Standing::Held(Some(now));
                }
                entry.expires = Some(expires);
                let grant = entry.lock.grant;
                self.queued.remove(&grant);
                Turn::Granted(grant)
            }
            _ if is_blocked => Turn::Blocked,
            _ => self
                .add(key, locker, *mode, Standing::Held(Some(now)), expires)
                .map_or(Turn::Full, Turn::Granted),
        }
    }

    /// Queues a request for its first key, or keeps its place. Returns `None` if there is no room.
    pub(crate) fn queue(&mut self, request: &LockRows, expires: Time) -> Option<Grant> {
        let ((key, mode), standing) = (request.keys.first()?, Standing::Queued { is_fair: request.is_fair });
        let Some(entry) = self.own(key, request.locker, *mode) else {
            return self.add(key, request.locker, *mode, standing, expires);
        };
        if entry.is_queued() {
            (entry.standing, entry.expires) = (standing, Some(expires));
        }
        Some(entry.lock.grant)
    }

    /// Takes a request out of the queue of a key that it no longer wants.
    pub(crate) fn withdraw(&mut self, key: &[u8], locker: Locker, mode: Mode) {
        if let Some(grant) =
            self.own(key, locker, mode).filter(|own| !own.is_held()).map(|own| own.lock.grant)
        {
            self.remove(key, grant);
        }
    }

    fn add(
        &mut self,
        key: &[u8],
        locker: Locker,
        mode: Mode,
        standing: Standing,
        expires: Time,
    ) -> Option<Grant> {
        if self.bytes >= self.limit {
            return None;
        }
        self.last.0 += 1;
        let grant = if planted(Mutant::GrantNamesItsLocker) {
            Grant(locker.session << 48 | locker.number << 16 | u64::from(key[0]) << 8 | mode as u64)
        } else {
            self.last
        };
        let lock = RowLock { grant, key: Bytes::copy_from_slice(key), locker, mode, ends_with: None };
        self.insert(Entry { lock, standing, expires: Some(expires), is_logged: false, is_saved: false });
        Some(grant)
    }

    fn insert(&mut self, entry: Entry) {
        let RowLock { grant, key, locker, .. } = entry.lock.clone();
        self.bytes += entry.size();
        self.queued.extend(entry.is_queued().then_some(grant));
        self.by_locker.insert((locker, key.clone()));
        self.by_key.entry(key).or_default().push(entry);
    }

    /// Removes an entry, and offers the key to the first requests in its queue that nothing blocks any more. A logged lock
    /// may only be removed once its end is proposed.
    pub(crate) fn remove(&mut self, key: &[u8], grant: Grant) {
        let Some(entries) = self.by_key.get_mut(key) else { return };
        let Some(at) = entries.iter().position(|entry| entry.lock.grant == grant) else { return };
        let removed = entries.remove(at);
        self.bytes -= removed.size();
        self.queued.remove(&grant);
        if entries.iter().all(|entry| entry.lock.locker != removed.lock.locker) {
            self.by_locker.remove(&(removed.lock.locker, removed.lock.key));
        }
        for at in 0..entries.len() {
            let RowLock { grant, locker, mode, .. } = entries[at].lock;
            if let Standing::Queued { is_fair } = entries[at].standing
                && !is_blocked(entries, locker, mode, is_fair)
            {
                entries[at].standing = Standing::Offered;
                self.queued.remove(&grant);
            }
        }
        if entries.is_empty() {
            self.by_key.remove(key);
        }
    }

    /// Forgets the keys that a split takes away.
    pub(in crate::range) fn keep_within(&mut self, bounds: &Bounds) {
        for entry in self.by_key.extract_if(.., |key, _| !bounds.contains(key)).flat_map(|(_, of)| of) {
            self.bytes -= entry.size();
            self.queued.remove(&entry.lock.grant);
            self.by_locker.remove(&(entry.lock.locker, entry.lock.key));
        }
    }
}
