//! Gets readers of the keyspace from the store loop. All reads that are waiting share the next one.

use std::time::Duration;

use store::command::request::{self, Request, RequestError};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout_at};

use super::RETRY;
use crate::store_loop::{EtcdReader, Handle, RequestSender};

/// How long a reader is used again while the keyspace does not change. It keeps old memtables and files alive.
const KEEP: Duration = Duration::from_millis(100);

type Waiter = oneshot::Sender<request::Result<EtcdReader>>;

/// Hands out readers; cheap to clone.
#[derive(Clone)]
pub(super) struct Readers(mpsc::UnboundedSender<Waiter>);

struct Source {
    handle: Handle,
    /// Present if the readers are linearizable.
    catch_up: Option<RequestSender>,
    /// The last reader, and until when it is kept.
    kept: Option<(EtcdReader, Instant)>,
}

impl Readers {
    /// Returns the readers, and the future that serves them. With `catch_up`, they are linearizable.
    pub(super) fn new(handle: Handle, catch_up: Option<RequestSender>) -> (Self, impl Future<Output = ()>) {
        // There is one waiter for each call in progress.
        let (waiters, arrivals) = mpsc::unbounded_channel();
        (Self(waiters), Source { handle, catch_up, kept: None }.serve(arrivals))
    }

    /// Returns a reader from after this call. It waits for as long as the node has no leader, or no complete copy.
    pub(super) async fn next(&self) -> request::Result<EtcdReader> {
        let (waiter, reader) = oneshot::channel();
        self.0.send(waiter).map_err(|_| RequestError::NoLeader)?;
        reader.await.unwrap_or(Err(RequestError::NoLeader))
    }
}

impl Source {
    async fn serve(mut self, mut arrivals: mpsc::UnboundedReceiver<Waiter>) {
        let mut waiting = Vec::new();
        while !waiting.is_empty() || self.wait(&mut arrivals, &mut waiting).await {
            // Those that arrive from here on must wait for the next round: this one may miss a write before them.
            waiting.extend(std::iter::from_fn(|| arrivals.try_recv().ok()));
            match self.reader().await {
                Err(RequestError::NoLeader | RequestError::NotLeader { .. } | RequestError::Busy { .. }) => {
                    self.kept = None;
                    sleep(RETRY).await;
                    waiting.retain(|waiter| !waiter.is_closed());
                }
                reader => waiting.drain(..).for_each(|waiter| _ = waiter.send(reader.clone())),
            }
        }
    }

    /// Waits for a read. Returns false if there will be none.
    async fn wait(
        &mut self,
        arrivals: &mut mpsc::UnboundedReceiver<Waiter>,
        waiting: &mut Vec<Waiter>,
    ) -> bool {
        if let Some((_, until)) = self.kept {
            if let Ok(count) = timeout_at(until, arrivals.recv_many(waiting, usize::MAX)).await {
                return count > 0;
            }
            self.kept = None;
        }
        arrivals.recv_many(waiting, usize::MAX).await > 0
    }

    async fn reader(&mut self) -> request::Result<EtcdReader> {
        if let Some(requests) = &self.catch_up {
            requests.call(Request::CatchUp).await?;
        }
        let (applied, now) = (self.handle.applied.etcd().revisions, Instant::now());
        self.kept.take_if(|(reader, until)| reader.revisions() != applied || *until <= now);
        if let Some((reader, _)) = &self.kept {
            return Ok(reader.clone());
        }
        let reader = self.handle.etcd_reader().await?;
        self.kept = Some((reader.clone(), now + KEEP));
        Ok(reader)
    }
}
