//! Questions and answers.
//!
//! All messages from one gateway to another are versions of one key under [`keys::MAIL`], which is a lease. So nothing
//! piles up. A message is a format byte, its [`Kind`], the number of the question (8 bytes), and a body.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};

use bytes::Bytes;
use futures_channel::mpsc::unbounded;
use futures_util::future::{Either, join_all, select};
use futures_util::{StreamExt, stream};
use sql_catalog::keys;
use sql_types::{Budget, Result, error};

use super::{Lease, Peers};
use crate::mutant::{Mutant, planted};
use crate::{Event, Write, lock};

const FORMAT: u8 = 1;
/// A part of an answer takes at most this fraction of a value of the store.
const PART_SHARE: usize = 4;
/// How many questions a gateway answers at once.
const AT_ONCE: usize = 16;
/// How often in [`Limits::silence`](crate::Limits::silence) a gateway that waits for answers looks who is still there.
const ROUNDS_PER_SILENCE: u32 = 5;

/// What to do about a gateway that does not answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Patience {
    /// Go on without it after two seconds.
    Brief,
    /// Wait until its lease has ended, and fail if that does not happen.
    Full,
}

impl Patience {
    fn rounds(self) -> u32 {
        if self == Self::Brief { 2 } else { 4 * ROUNDS_PER_SILENCE }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Question = 0,
    Part = 1,
    LastPart = 2,
}

pub(super) struct Message {
    /// The number of the gateway at the other end.
    peer: u16,
    kind: Kind,
    question: u64,
    body: Bytes,
}

impl Message {
    fn of(Event { key, value, .. }: Event) -> Option<Self> {
        let value = value?;
        let ([FORMAT, kind, question @ ..], body) = value.split_first_chunk::<10>()? else { return None };
        Some(Self {
            peer: u16::from_be_bytes(*key.last_chunk()?),
            kind: [Kind::Question, Kind::Part, Kind::LastPart]
                .into_iter()
                .find(|known| *known as u8 == *kind)?,
            question: u64::from_be_bytes(*question),
            body: value.slice_ref(body),
        })
    }
}

fn mailbox(number: u16) -> Vec<u8> {
    [keys::MAIL, &number.to_be_bytes()].concat()
}

/// Forgets a question when its asker stops waiting.
struct Asked<'a>(&'a Peers, u64);

impl Drop for Asked<'_> {
    fn drop(&mut self) {
        lock(&self.0.open).remove(&self.1);
    }
}

impl Peers {
    /// Asks all other gateways, or `only` the one with a number, and returns their answers in the order of their numbers.
    /// Each gets the question at most once. The future may be dropped.
    pub async fn ask(
        &self,
        only: Option<u16>,
        body: Bytes,
        patience: Patience,
        budget: &Budget,
    ) -> Result<Vec<Vec<u8>>> {
        if only == Some(self.number.load(SeqCst)) {
            return Ok(Vec::new());
        }
        let mut silent = self.roster().await?;
        silent
            .retain(|number| *number != self.number.load(SeqCst) && only.is_none_or(|only| only == *number));
        if silent.is_empty() {
            return Ok(Vec::new());
        }
        let (own, question) = (self.join().await?, self.next_question.fetch_add(1, Relaxed));
        let ((sender, mut parts), _asked) = (unbounded(), Asked(self, question));
        lock(&self.open).insert(question, sender);
        // A question that was lost looks like a gateway that does not answer.
        join_all(silent.iter().map(|&peer| {
            self.send(own, Message { peer, kind: Kind::Question, question, body: body.clone() })
        }))
        .await;

        let (mut answers, mut memory) = (BTreeMap::<u16, Vec<u8>>::new(), budget.reserve());
        let patience = if planted(Mutant::SlowGatewayIsNotAwaited) { Patience::Brief } else { patience };
        for _ in 0..patience.rounds() {
            let mut round = pin!(self.database.sleep(self.database.limits().silence / ROUNDS_PER_SILENCE));
            while !silent.is_empty()
                && let Either::Left((Some(Message { peer, kind, body, .. }), _)) =
                    select(parts.next(), &mut round).await
            {
                if silent.contains(&peer) {
                    memory.grow(body.len())?;
                    answers.entry(peer).or_default().extend_from_slice(&body);
                    silent.retain(|other| *other != peer || kind != Kind::LastPart);
                }
            }
            if silent.is_empty() {
                break;
            }
            let present = self.roster().await?;
            silent.extract_if(.., |peer| !present.contains(peer)).for_each(|gone| _ = answers.remove(&gone));
        }
        if patience == Patience::Full && !silent.is_empty() {
            return Err(error!(SYSTEM_ERROR, "another gateway is running, but does not answer").with_hint(
                "Try again later. Gateways of different versions may not understand each other.",
            ));
        }
        Ok(answers.into_iter().filter(|(peer, _)| !silent.contains(peer)).map(|(_, answer)| answer).collect())
    }

    /// Answers questions, and passes answers on to those who wait for them. It never returns.
    pub(super) async fn read_mail(&self, lease: Lease, answer: &impl Fn(&[u8]) -> Option<Vec<u8>>) {
        let mut after = Ok(lease.opened);
        loop {
            if let Ok(after) = after {
                let events = self.database.follow(&mailbox(lease.number), after).flat_map(stream::iter);
                events.for_each_concurrent(AT_ONCE, |event| self.receive(lease.number, event, answer)).await;
            }
            // Nobody waits any longer for what it has missed.
            self.database.sleep(self.database.limits().silence / ROUNDS_PER_SILENCE).await;
            after = self.database.now().await;
        }
    }

    async fn receive(&self, own: u16, event: Event, answer: &impl Fn(&[u8]) -> Option<Vec<u8>>) {
        let Some(message) = Message::of(event) else { return };
        if message.kind != Kind::Question {
            let open = lock(&self.open);
            open.get(&message.question)
                .into_iter()
                .zip([message])
                .for_each(|(asker, part)| _ = asker.unbounded_send(part));
            return;
        }
        let Some(mut rest) = answer(&message.body).map(Bytes::from) else { return };
        loop {
            let body = rest.split_to(rest.len().min(self.database.limits().value_bytes / PART_SHARE));
            let kind = if rest.is_empty() { Kind::LastPart } else { Kind::Part };
            if !self.send(own, Message { kind, body, ..message }).await || rest.is_empty() {
                return;
            }
        }
    }

    /// Returns whether the message is known to be on its way. Sessions have to be stopped also while the disks are full.
    async fn send(&self, own: u16, Message { peer, kind, question, body }: Message) -> bool {
        let key = [&mailbox(peer)[..], &own.to_be_bytes()].concat();
        let value = [&[FORMAT, kind as u8][..], &question.to_be_bytes(), &body].concat();
        let write = Write::freeing_space(Vec::new(), vec![(key.into(), Some(value.into()))]);
        self.database.store().commit(Write { lease: Some(self.lifetime()), ..write }).await.is_ok()
    }
}
