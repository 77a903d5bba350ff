//! The numbers of the gateways. Each is a lease under [`keys::PEERS`], whose value is the id of its gateway.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use bytes::Bytes;
use sql_catalog::keys;
use sql_types::{Result, SqlState, bail};

use super::Peers;
use crate::mutant::{Mutant, planted};
use crate::{Condition, Owner, Span, Write};

/// A lease lasts for this many times [`Limits::silence`](crate::Limits::silence) without a keep-alive.
const LIFETIME: u32 = 2;
/// How many keep-alives are sent in one such silence.
const KEEP_ALIVES: u32 = 3;
/// How many numbers a gateway tries while others get there first.
const TRIES: usize = 8;

#[derive(Clone, Copy)]
pub(super) struct Lease {
    pub number: u16,
    /// The timestamp of its write.
    pub opened: u64,
}

fn key(number: u16) -> Bytes {
    [keys::PEERS, &number.to_be_bytes()].concat().into()
}

impl Peers {
    /// Returns the gateway's number, which no other gateway has. Only the first call asks the store.
    pub async fn join(&self) -> Result<u16> {
        let _turn = self.joining.lock().await;
        if let number @ 1.. = self.number.load(SeqCst) {
            return Ok(number);
        }
        // Beginning at random, a gateway rarely takes the number of one that is only cut off.
        let (taken, first) =
            (self.roster().await?, (self.database.gateway() % u64::from(Self::MAX_NUMBER)) as u16 + 1);
        let free = (first..=Self::MAX_NUMBER).chain(1..first).filter(|number| !taken.contains(number));
        for number in free.take(TRIES) {
            if let Some(opened) = self.take(number).await? {
                self.number.store(number, SeqCst);
                // The receiver lives as long as `self`.
                let _ = self.joined.0.unbounded_send(Lease { number, opened });
                return Ok(number);
            }
        }
        bail!(CANNOT_CONNECT_NOW, "the gateway has found no free number among {} gateways", taken.len())
    }

    /// Gives up the number, so that nobody waits for this gateway. [`Peers::serve`] must have been dropped.
    pub async fn leave(&self) -> Result<()> {
        let key = match self.number.swap(0, SeqCst) {
            0 => return Ok(()),
            number => key(number),
        };
        let conditions = vec![Condition::Is(key.clone(), Some(self.id()))];
        self.database.store().write(Write::freeing_space(conditions, vec![(key, None)])).await.map(drop)
    }

    /// Returns the numbers that are taken now.
    pub(super) async fn roster(&self) -> Result<BTreeSet<u16>> {
        let (mut numbers, mut rest) = (BTreeSet::new(), Some(Span::prefix(keys::PEERS)));
        while let Some(span) = rest {
            let page = self.database.store().scan_keys(span, usize::MAX).await?;
            numbers.extend(
                page.rows.iter().filter_map(|(key, _)| key.last_chunk().copied().map(u16::from_be_bytes)),
            );
            rest = page.rest;
        }
        Ok(numbers)
    }

    /// Keeps a lease alive, and takes it again if it has expired. Returns once another gateway has it.
    pub(super) async fn keep(&self, Lease { number, .. }: Lease) {
        let store = self.database.store();
        loop {
            store.sleep(self.database.limits().silence / KEEP_ALIVES).await;
            // After any failure, the next round tries again.
            let Ok(read) = store.get(key(number), None).await else { continue };
            match read.value.zip(read.written) {
                Some((id, opened)) if id == self.id() || planted(Mutant::LostNumberIsKept) => {
                    let _ = store.keep_alive(Owner { record: key(number), opened }).await;
                }
                Some(_) => return,
                None => _ = self.take(number).await,
            }
        }
    }

    pub(super) fn lifetime(&self) -> Duration {
        self.database.limits().silence * LIFETIME
    }

    /// Writes the lease of a number if that is free, and returns the timestamp. Full disks must not keep anybody out.
    async fn take(&self, number: u16) -> Result<Option<u64>> {
        let is_free = (!planted(Mutant::NumberIsTakenBlindly)).then(|| Condition::Is(key(number), None));
        let write = Write::freeing_space(Vec::from_iter(is_free), vec![(key(number), Some(self.id()))]);
        match self.database.store().commit(Write { lease: Some(self.lifetime()), ..write }).await {
            // A lease that nobody keeps alive ends by itself.
            Err(error)
                if error.state.is_conflict() || error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN =>
            {
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    fn id(&self) -> Bytes {
        Bytes::copy_from_slice(&self.database.gateway().to_be_bytes())
    }
}
