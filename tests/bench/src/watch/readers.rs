//! Reads watches of the whole key space in the background, until they have every acknowledged write.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tokio::task::JoinSet;

use super::history::History;
use super::streams::{Opening, Responses, all_keys, next};
use super::{failed, in_time};
use crate::cluster::{Cluster, POLL};
use crate::error::BenchError;
use crate::journal::{Write, newest};

/// Dropping this closes the watches.
pub struct Readers {
    history: Arc<Mutex<History>>,
    tasks: JoinSet<Result<Infallible, BenchError>>,
}

impl Readers {
    /// Opens `watches` watches, and begins to read them.
    pub async fn open(cluster: &Cluster, opening: Opening, watches: usize) -> Result<Self, BenchError> {
        Ok(Readers::of(opening.open(cluster, &vec![all_keys(); watches]).await?, watches))
    }

    /// Begins to read streams that carry the first `watches` of the watches that were opened together.
    pub fn of(streams: impl IntoIterator<Item = Responses>, watches: usize) -> Self {
        let history = Arc::new(Mutex::new(History::new(watches)));
        let tasks = streams.into_iter().map(|responses| read(responses, Arc::clone(&history))).collect();
        Readers { history, tasks }
    }

    /// Waits until all watches have passed `writes`, and checks that none is missing. They may also have events of
    /// puts that got no answer.
    pub async fn finish(mut self, writes: &[Write]) -> Result<History, BenchError> {
        if writes.is_empty() {
            return Err(failed("writing", "no put succeeded"));
        }
        let newest = newest(writes);
        let wait = async {
            loop {
                if let Some(ended) = self.tasks.try_join_next() {
                    let Err(error) = ended.map_err(|error| failed("reading a watch", error))?;
                    return Err(error);
                }
                if lock(&self.history).has_reached(newest) {
                    return Ok(());
                }
                tokio::time::sleep(POLL).await;
            }
        };
        in_time("the watches did not get the last write", wait).await?;
        self.tasks.shutdown().await;
        let history = std::mem::replace(&mut *lock(&self.history), History::new(0));
        match writes.iter().find(|write| history.delivery(write).is_none()) {
            Some(write) => Err(BenchError::Wrong(format!("no watch got an event for {write:?}"))),
            None => Ok(history),
        }
    }
}

async fn read(mut responses: Responses, history: Arc<Mutex<History>>) -> Result<Infallible, BenchError> {
    loop {
        let response = next(&mut responses).await?;
        lock(&history).add(response, Instant::now()).map_err(BenchError::Wrong)?;
    }
}

fn lock(history: &Mutex<History>) -> MutexGuard<'_, History> {
    history.lock().unwrap_or_else(PoisonError::into_inner)
}
