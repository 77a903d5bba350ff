//! Lets gateways ask each other questions, through the store.
//!
//! A gateway that has had a session holds a [number](roster), and watches the [mail] for that number.

mod mail;
mod roster;

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Mutex;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicU16, AtomicU64};

use futures_channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use futures_util::StreamExt;
use futures_util::future::select;
use futures_util::lock::Mutex as AsyncMutex;

use crate::Database;
use mail::Message;
pub use mail::Patience;
use roster::Lease;

/// A gateway among the others.
pub struct Peers {
    database: Database,
    /// Its number, or 0 while it has none.
    number: AtomicU16,
    /// Lets one session take a number for all.
    joining: AsyncMutex<()>,
    /// Passes the lease of a new number to [`Peers::serve`].
    joined: (UnboundedSender<Lease>, AsyncMutex<UnboundedReceiver<Lease>>),
    next_question: AtomicU64,
    /// Where the answers to its open questions go.
    open: Mutex<BTreeMap<u64, UnboundedSender<Message>>>,
}

impl Peers {
    /// The highest number of a gateway. The lowest is 1.
    pub const MAX_NUMBER: u16 = 2047;

    /// Returns a gateway that has no number yet.
    #[must_use]
    pub fn new(database: &Database) -> Self {
        let ((sender, receiver), (number, joining, open)) = (unbounded(), Default::default());
        // An answer for an earlier holder of its number must fit none of its questions.
        let (joined, next_question) = ((sender, AsyncMutex::new(receiver)), database.gateway().into());
        Self { database: database.clone(), number, joining, joined, next_question, open }
    }

    /// Keeps the gateway's number, and answers the questions of others. It never returns.
    ///
    /// If the gateway was silent for so long that another one has taken its number, that number is passed to `lose`.
    pub async fn serve(&self, answer: impl Fn(&[u8]) -> Option<Vec<u8>>, lose: impl Fn(u16)) {
        let mut joined = self.joined.1.lock().await;
        while let Some(lease) = joined.next().await {
            select(pin!(self.keep(lease)), pin!(self.read_mail(lease, &answer))).await;
            self.number.store(0, SeqCst);
            lose(lease.number);
        }
    }
}
