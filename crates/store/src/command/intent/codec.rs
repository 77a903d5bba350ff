//! Encoding of staged commits, in the terms of [`effects`](crate::command::effects).
//!
//! ```text
//! staged   = holder owner attempt count intent* spans
//! intent   = key kind [value] [replaced-length]        flags in the kind: the check has failed, it replaces one
//! resolved = holder version count change* count (key length)* has-left [spans]
//! holder   = id owner mode spans                       the spans are its extents
//! owner    = record opened
//! spans    = count (start end)*
//! ```

use bytes::Bytes;
use keys::Bounds;

use super::{Holder, Intent, KeySet, LockOwner, Mode, NewIntent, ResolvedIntents, Staged};
use crate::types::codec::{Malformed, Reader, Sink, Writer};

const KEY_SHARE: u8 = 1;
const SHARE: u8 = 2;
const NO_KEY_UPDATE: u8 = 3;
const UPDATE: u8 = 4;
const PUT: u8 = 5;
const DELETE: u8 = 6;
/// Added to a kind if the check of the key has failed.
const CONFLICT: u8 = 0x80;
/// Added to a kind in the log if the intent replaces another one.
const REPLACES: u8 = 0x40;

impl Mode {
    pub(crate) fn kind(self) -> u8 {
        match self {
            Mode::KeyShare => KEY_SHARE,
            Mode::Share => SHARE,
            Mode::NoKeyUpdate => NO_KEY_UPDATE,
            Mode::Update => UPDATE,
        }
    }

    pub(crate) fn of_kind(kind: u8) -> Result<Self, Malformed> {
        Ok(match kind {
            KEY_SHARE => Mode::KeyShare,
            SHARE => Mode::Share,
            NO_KEY_UPDATE => Mode::NoKeyUpdate,
            UPDATE => Mode::Update,
            found => return Err(Malformed::UnknownFlag { found }),
        })
    }
}

impl Intent {
    /// Returns the byte that stands for it and for the result of its check, in the log and in the engine.
    pub(crate) fn kind(&self, has_conflict: bool) -> u8 {
        let kind = match self {
            Intent::Lock(mode) => mode.kind(),
            Intent::Put(_) => PUT,
            Intent::Delete => DELETE,
        };
        kind | if has_conflict { CONFLICT } else { 0 }
    }

    /// The reverse of [`Intent::kind`]. Calls `value` for a put.
    pub(crate) fn of_kind(
        kind: u8,
        value: impl FnOnce() -> Result<Bytes, Malformed>,
    ) -> Result<(Self, bool), Malformed> {
        let intent = match kind & !CONFLICT {
            PUT => Intent::Put(value()?),
            DELETE => Intent::Delete,
            mode => Intent::Lock(Mode::of_kind(mode)?),
        };
        Ok((intent, kind & CONFLICT != 0))
    }
}

impl<S: Sink> Writer<'_, S> {
    pub(crate) fn lock_owner(&mut self, owner: &LockOwner) {
        self.sized(&owner.record);
        self.timestamp(owner.opened);
    }

    pub(crate) fn spans(&mut self, spans: &[Bounds]) {
        self.list(spans, |out, span| {
            out.sized(&span.start);
            out.sized(&span.end);
        });
    }

    pub(crate) fn staged(&mut self, staged: &Staged) {
        self.timestamp(staged.holder);
        self.lock_owner(&staged.owner);
        self.number(staged.attempt.into());
        self.list(&staged.intents, |out, new| {
            out.sized(&new.key);
            out.byte(new.intent.kind(new.has_conflict) | new.replaces.map_or(0, |_| REPLACES));
            new.intent.value().into_iter().for_each(|value| out.sized(value));
            new.replaces.into_iter().for_each(|bytes| out.count(bytes));
        });
        self.spans(&staged.spans);
    }

    pub(crate) fn resolved_intents(&mut self, resolved: &ResolvedIntents) {
        self.timestamp(resolved.holder);
        self.timestamp(resolved.version);
        self.changes(&resolved.changes);
        self.list(&resolved.discarded, |out, (key, bytes)| {
            out.sized(key);
            out.count(*bytes);
        });
        self.flag(resolved.left.is_some());
        resolved.left.iter().for_each(|left| self.spans(left.spans()));
    }

    /// Writes a holder without its locked spans.
    pub(crate) fn holder(&mut self, holder: &Holder) {
        self.timestamp(holder.id);
        self.lock_owner(&holder.owner);
        self.byte(holder.strongest.kind());
        self.spans(holder.extents.spans());
    }
}

impl Reader<'_> {
    pub(crate) fn lock_owner(&mut self) -> Result<LockOwner, Malformed> {
        Ok(LockOwner { record: self.sized()?, opened: self.timestamp()? })
    }

    pub(crate) fn key_set(&mut self) -> Result<KeySet, Malformed> {
        let spans = self.list(|from| Ok(Bounds { start: from.sized()?, end: from.sized()? }))?;
        KeySet::of(spans).ok_or(Malformed::NotCanonical { what: "the spans do not rise" })
    }

    pub(crate) fn staged(&mut self) -> Result<Staged, Malformed> {
        let (holder, owner, attempt) = (self.timestamp()?, self.lock_owner()?, self.small_number()?);
        let intents = self.list(|from| {
            let (key, kind) = (from.sized()?, from.byte()?);
            let (intent, has_conflict) = Intent::of_kind(kind & !REPLACES, || from.sized())?;
            let replaces = (kind & REPLACES != 0).then(|| from.small_number()).transpose()?;
            Ok(NewIntent { key, intent, has_conflict, replaces: replaces.map(|bytes| bytes as usize) })
        })?;
        if !intents.is_sorted_by(|one, next| one.key < next.key) {
            return Err(Malformed::NotCanonical { what: "the keys of the intents do not rise" });
        }
        Ok(Staged { holder, owner, attempt, intents, spans: self.key_set()?.spans().to_vec() })
    }

    pub(crate) fn resolved_intents(&mut self) -> Result<ResolvedIntents, Malformed> {
        Ok(ResolvedIntents {
            holder: self.timestamp()?,
            version: self.timestamp()?,
            changes: self.changes()?,
            discarded: self.list(|from| Ok((from.sized()?, from.small_number()? as usize)))?,
            left: self.flag()?.then(|| self.key_set()).transpose()?,
        })
    }

    pub(crate) fn holder(&mut self) -> Result<Holder, Malformed> {
        Ok(Holder {
            id: self.timestamp()?,
            owner: self.lock_owner()?,
            strongest: Mode::of_kind(self.byte()?)?,
            extents: self.key_set()?,
            spans: KeySet::default(),
        })
    }
}
