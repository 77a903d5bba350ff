//! The sessions of all gateways: their process ids, and the questions that gateways ask each other about them.
//!
//! A process id begins with the number of its gateway, so it is unique, and tells whom to ask.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sql_functions::Signal;
use sql_txn::Patience;
use sql_types::{Budget, Error, Oid, Result};

use crate::Gateway;
use crate::scope::Identity;

/// How many bits of a process id tell the sessions of one gateway apart. They suffice for the most connections.
const SESSION_BITS: u32 = 20;

/// A question, whose answer is a list. Both travel as JSON, and a gateway ignores a question that it does not know.
#[derive(Serialize, Deserialize)]
pub(crate) enum Question {
    /// The activity of all sessions, or of the one with a process id.
    Activity(Option<i32>),
    /// The locks of all sessions.
    Locks,
    /// The process ids of the sessions that a session waits for.
    Blockers(i32),
    /// The process ids of the sessions in a database.
    SessionsIn(Oid),
    /// Sends a signal, and returns the process id if it has reached a session. The secret is that of a cancel request.
    /// Without one, the asker has checked the privileges.
    Signal { process_id: i32, signal: Signal, secret: Option<i32> },
}

impl Question {
    /// Returns the only gateway that can have anything to say.
    fn addressee(&self) -> Option<u16> {
        match *self {
            Self::Activity(Some(process_id))
            | Self::Blockers(process_id)
            | Self::Signal { process_id, .. } => Some(gateway_of(process_id)),
            Self::Activity(None) | Self::Locks | Self::SessionsIn(_) => None,
        }
    }
}

/// A negative process id gives a number that no gateway has.
fn gateway_of(process_id: i32) -> u16 {
    (process_id.cast_unsigned() >> SESSION_BITS) as u16
}

impl Gateway {
    /// Returns a process id for a new session, which no session of any gateway has.
    pub async fn new_process_id(&self) -> Result<i32> {
        let first = i32::from(self.peers.join().await?) << SESSION_BITS;
        loop {
            let count = self.next_process.fetch_add(1, Relaxed);
            let process_id = first | (count % (1 << SESSION_BITS)).cast_signed();
            // Ids only repeat once the count has wrapped.
            if count < 1 << SESSION_BITS || self.session(process_id).is_none() {
                return Ok(process_id);
            }
        }
    }

    /// Handles a cancel request, if it is for a session of this gateway. Returns whether it was.
    pub fn cancel_here(&self, process_id: i32, secret: i32) -> bool {
        self.deliver(process_id, Signal::Cancel, Some(secret))
    }

    /// Passes a cancel request on to the gateway of its session.
    pub async fn cancel(&self, process_id: i32, secret: i32) -> Result<()> {
        let question = Question::Signal { process_id, signal: Signal::Cancel, secret: Some(secret) };
        self.ask::<i32>(&question, Patience::Brief, &self.budget).await.map(drop)
    }

    /// Tells the other gateways that this one has stopped. [`Gateway::serve`] must have been dropped.
    pub async fn leave(&self) -> Result<()> {
        self.peers.leave().await
    }

    /// Returns the answers of all gateways, including this one, as one list.
    pub(crate) async fn ask<T: DeserializeOwned>(
        &self,
        question: &Question,
        patience: Patience,
        budget: &Budget,
    ) -> Result<Vec<T>> {
        let body = serde_json::to_vec(question).map_err(Error::internal)?;
        let others = self.peers.ask(question.addressee(), body.into(), patience, budget).await?;
        let mut all = Vec::new();
        for answer in self.answer(question).into_iter().chain(others) {
            all.extend(
                serde_json::from_slice::<Vec<T>>(&answer)
                    .map_err(|_| Error::corrupt("the answer of a gateway"))?,
            );
        }
        Ok(all)
    }

    pub(crate) async fn answer_peers(&self) {
        // The process ids of these sessions may now be those of another gateway.
        let lose = |number| {
            let lost =
                self.sessions().into_iter().filter(|session| gateway_of(session.login.process_id) == number);
            lost.for_each(|session| session.client.signal(Signal::Terminate));
        };
        self.peers.serve(|question| self.answer(&serde_json::from_slice(question).ok()?), lose).await;
    }

    fn answer(&self, question: &Question) -> Option<Vec<u8>> {
        let json = match *question {
            Question::Activity(only) => {
                let sessions = only.map_or_else(|| self.sessions(), |id| Vec::from_iter(self.session(id)));
                serde_json::to_vec(&Vec::from_iter(sessions.iter().map(|session| session.describe())))
            }
            Question::Locks => serde_json::to_vec(&Vec::from_iter(
                self.sessions().iter().flat_map(|session| session.locks()),
            )),
            Question::Blockers(id) => serde_json::to_vec(
                &self.session(id).map(|session| session.locker.blockers()).unwrap_or_default(),
            ),
            Question::SessionsIn(database) => {
                let sessions =
                    self.sessions().into_iter().filter(|session| session.login.database == database);
                serde_json::to_vec(&Vec::from_iter(sessions.map(|session| session.login.process_id)))
            }
            Question::Signal { process_id, signal, secret } => {
                serde_json::to_vec(self.deliver(process_id, signal, secret).then_some(process_id).as_slice())
            }
        };
        json.ok()
    }

    fn deliver(&self, process_id: i32, signal: Signal, secret: Option<i32>) -> bool {
        let is_entitled = |session: &Arc<Identity>| secret.is_none() || secret == session.login.secret;
        self.session(process_id)
            .filter(is_entitled)
            .inspect(|session| session.client.signal(signal))
            .is_some()
    }

    fn session(&self, process_id: i32) -> Option<Arc<Identity>> {
        self.sessions().into_iter().find(|session| session.login.process_id == process_id)
    }
}
