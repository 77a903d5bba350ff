//! Reads this node's copy of the keyspace, within the memory for responses.

use std::pin::pin;
use std::sync::{Arc, PoisonError};
use std::time::Instant;

use access::{Check, Missing};
use bytes::Bytes;
use etcd_proto::etcdserverpb as pb;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use prost::Message;
use store::command::etcd::{Error, KeyRange, Operation, Range, Revision, Txn};
use store::range::etcd::Failure;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::{Client, RETRY, convert, errors, rights};
use crate::net::Unread;
use crate::store_loop::EtcdReader;

/// The room of most reads. Those that need more start again, one at a time.
const USUAL_BYTES: usize = 4 << 20;
/// About the size of a message of `RangeStream`.
const CHUNK_BYTES: usize = 1 << 20;

/// What is left of a `RangeStream`.
struct Rest {
    client: Client,
    /// The reader for the first message. Later ones take their own, so that a slow client keeps no old files alive.
    reader: Option<EtcdReader>,
    range: Range,
    /// The revision for the header.
    current: Revision,
    sent: i64,
}

/// Returns whether a transaction names only single keys.
fn has_only_points(txn: &Txn) -> bool {
    txn.compares.iter().all(|compare| compare.keys.end.is_empty())
        && txn
            .operations()
            .all(|operation| matches!(operation, Operation::Range(range) if range.keys.end.is_empty()))
}

impl Client {
    /// Returns a reader, if the caller has the rights that `needs` names.
    pub(super) async fn reader(
        &mut self,
        is_serializable: bool,
        needs: impl Fn(Check<'_>) -> Result<(), Missing>,
    ) -> Result<EtcdReader, Status> {
        self.authorize(&needs)?;
        let own = &self.etcd.0;
        let readers = if is_serializable { &own.serializable } else { &own.linearizable };
        let reader = {
            let (mut next, begun) = (pin!(readers.next()), Instant::now());
            loop {
                match timeout(own.node.election_timeout / 4, &mut next).await {
                    Ok(reader) => break reader,
                    Err(_) if self.requires_leader && own.node.handle.applied.etcd().is_stalled => {
                        return Err(errors::no_leader());
                    }
                    Err(_) if begun.elapsed() < own.node.timeout => self.check_leader()?,
                    Err(_) => return Err(errors::timed_out()),
                }
            }
        };
        // A node that caught up for this read may show what was written after the right was taken away.
        if self.call.has_newer_rules() {
            self.authorize(needs)?;
        }
        reader.map_err(|error| errors::of_request(&error))
    }

    /// Runs a read, which takes the room that it has. One of single keys only gets another thread for the disk.
    async fn read<T: Message + 'static>(
        &mut self,
        is_short: bool,
        read: impl Fn(usize) -> Result<T, Failure> + Send + Sync + 'static,
    ) -> Result<T, Status> {
        let (node, read) = (&self.etcd.0.node, Arc::new(read));
        let with_memory = |memory| {
            let read = Arc::clone(&read);
            move || read(memory)
        };
        let mut reservation = None::<Arc<Unread>>;
        let result = loop {
            let result = match is_short {
                false => node.spans.run(with_memory(USUAL_BYTES)).await,
                true if node.disk.is_cold() => {
                    let (disk, get) = (Arc::clone(&node.disk), with_memory(USUAL_BYTES));
                    node.points.run(move || disk.get(get)).await
                }
                true => Some(node.disk.get(|| read(USUAL_BYTES))),
            };
            match result {
                Some(Ok(response)) => {
                    let size = response.encoded_len();
                    if reservation.take().is_some() || self.responses.admits(size) {
                        return Ok(response);
                    }
                    // Responses that waited would take the memory that is lacking.
                    drop(response);
                    let reserved = reservation.insert(self.responses.reservation());
                    self.await_memory(|| self.responses.reserve(reserved, 0, size)).await?;
                }
                Some(Err(Failure::Refused(Error::ResponseTooLarge { .. }))) => {
                    let mut memory = loop {
                        match self.responses.take_apart(&node.large, node.largest_response) {
                            Some(memory) => break memory,
                            None => sleep(RETRY).await,
                        }
                    };
                    let result = node.spans.run(with_memory(node.largest_response)).await;
                    if let Some(Ok(response)) = &result {
                        let used = memory.split(response.encoded_len().min(memory.num_permits()));
                        self.large = used.map(|used| self.responses.apart(used));
                    }
                    break result;
                }
                failed => break failed,
            }
        };
        result.ok_or_else(errors::stopped)?.map_err(|failure| match failure {
            Failure::Refused(error) => errors::status(error),
            Failure::Fatal(error) => {
                node.handle.fail(error.into());
                errors::stopped()
            }
        })
    }

    /// Waits until clients have read enough of their responses.
    pub(super) async fn await_memory(&self, has_room: impl Fn() -> bool) -> Result<(), Status> {
        let memory = async {
            while !has_room() {
                sleep(RETRY).await;
            }
        };
        timeout(self.etcd.0.node.timeout, memory).await.map_err(|_| errors::too_many_requests())
    }

    pub(super) async fn range(&mut self, asked: pb::RangeRequest) -> Result<pb::RangeResponse, Status> {
        let (range, begun) = (convert::range(&asked)?, Instant::now());
        let _memory = self.count_request(asked.encoded_len())?;
        let reader = self.reader(asked.serializable, |check| check(rights::to_read(&range.keys))).await?;
        let header = self.header(reader.revisions().current);
        let (at, is_point) =
            (reader.revision_for(&range).map_err(errors::status)?, range.keys.end.is_empty());
        let counts = (!is_point && range.is_plain()).then(|| Arc::clone(&self.etcd.0.node.counts));
        let known = counts
            .as_ref()
            .and_then(|of| of.lock().unwrap_or_else(PoisonError::into_inner).take(&range.keys, at));
        let read = move |memory| {
            let page = reader.range(&range, memory, known)?;
            if let Some(counts) = &counts {
                counts.lock().unwrap_or_else(PoisonError::into_inner).note(&range, at, &page);
            }
            Ok(convert::range_response(page))
        };
        let response = self.read(is_point, read).await?;
        self.etcd.0.executor.note_etcd_read(begun);
        Ok(pb::RangeResponse { header, ..response })
    }

    /// Runs a transaction without writes.
    pub(super) async fn read_txn(
        &mut self,
        txn: Txn,
        is_serializable: bool,
    ) -> Result<pb::TxnResponse, Status> {
        let begun = Instant::now();
        let reader = self.reader(is_serializable, |check| rights::of_txn(&txn, check)).await?;
        let (header, is_short) = (self.header(reader.revisions().current), has_only_points(&txn));
        let response =
            self.read(is_short, move |memory| reader.txn(&txn, memory).map(convert::txn_response)).await?;
        self.etcd.0.executor.note_etcd_read(begun);
        Ok(pb::TxnResponse { header, ..response })
    }

    /// Returns the keys in several messages. Only the last has a header and a count.
    pub(super) async fn range_stream(
        &mut self,
        asked: pb::RangeRequest,
    ) -> Result<BoxStream<'static, Result<pb::RangeResponse, Status>>, Status> {
        let mut range = convert::range(&asked)?;
        let _memory = self.count_request(asked.encoded_len())?;
        if range.sort.is_descending.is_some() && !(Range { sort: range.sort, ..Range::default() }).is_plain()
        {
            return Err(Status::unimplemented("RangeStream does not support custom sort orders"));
        }
        if (range.mod_revisions, range.create_revisions) != ((0, 0), (0, 0)) {
            return Err(Status::unimplemented("RangeStream does not support revision filters"));
        }
        // etcd accepts a sort target without an order. Sorting takes all keys at once, so they make one message.
        if range.count_only || !range.is_plain() {
            return Ok(stream::iter([Ok(self.range(asked).await?)]).boxed());
        }
        let reader = self.reader(asked.serializable, |check| check(rights::to_read(&range.keys))).await?;
        range.revision = reader.revision_for(&range).map_err(errors::status)?;
        let rest = Rest {
            client: self.clone(),
            current: reader.revisions().current,
            reader: Some(reader),
            range,
            sent: 0,
        };
        let chunks = stream::try_unfold(Some(rest), async |rest| {
            let Some(mut rest) = rest else { return Ok(None) };
            let chunk = rest.next().await?;
            let rest = chunk.header.is_none().then_some(rest);
            Ok(Some((chunk, rest)))
        });
        Ok(chunks.boxed())
    }
}

impl Rest {
    async fn next(&mut self) -> Result<pb::RangeResponse, Status> {
        let Range { ref keys, revision, keys_only, limit, .. } = self.range;
        let reader = match self.reader.take() {
            Some(reader) => reader,
            None => self.client.reader(true, |check| check(rights::to_read(keys))).await?,
        };
        let left =
            if limit > 0 { usize::try_from(limit - self.sent).unwrap_or(usize::MAX) } else { usize::MAX };
        let (keys, sent, header) = (keys.clone(), self.sent, self.client.header(self.current));
        let read = move |_| {
            let (kvs, more) = reader.chunk(&keys, revision, keys_only, (left, CHUNK_BYTES))?;
            let mut chunk =
                pb::RangeResponse { kvs: convert::key_values(kvs), ..pb::RangeResponse::default() };
            if !more || chunk.kvs.len() == left {
                let beyond = if more { reader.count(&after(&keys, &chunk), revision)? } else { 0 };
                (chunk.header, chunk.more, chunk.count) =
                    (header, more, sent + chunk.kvs.len() as i64 + beyond);
            }
            Ok(chunk)
        };
        let chunk = self.client.read(false, read).await?;
        self.sent += chunk.kvs.len() as i64;
        self.range.keys = after(&self.range.keys, &chunk);
        Ok(chunk)
    }
}

/// Returns the keys that follow a chunk.
fn after(keys: &KeyRange, chunk: &pb::RangeResponse) -> KeyRange {
    let next = chunk.kvs.last().map(|last| Bytes::from([&last.key[..], &[0]].concat()));
    KeyRange { key: next.unwrap_or_else(|| keys.key.clone()), end: keys.end.clone() }
}
