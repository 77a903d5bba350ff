//! Responses that wait until the client reads them, combined into as few messages as possible.

use std::collections::VecDeque;
use std::sync::Arc;

use prost::Message;
use proto::v1::batch_result::Result as ProtoResult;
use proto::v1::{BatchResponse, BatchResult};

use super::executor::refusal;
use crate::errors;
use crate::net::{Responses, SHARE_BYTES, Unread};

/// A message of this size gets no more responses. Even with a large last response, such as a page of a scan, it stays
/// below the 4 MiB that gRPC clients accept by default.
const MESSAGE_BYTES: usize = 2 << 20;
/// While this much is unread, no more requests are read.
const FULL_BYTES: usize = 8 << 20;
/// Beyond this, reads are refused as busy, because requests that were already read can still add responses.
const MAX_BYTES: usize = 32 << 20;
/// The overhead of each response in a message: its tag and its length.
const AROUND: usize = 6;

pub(super) struct Outgoing {
    /// The messages, with their sizes in bytes.
    messages: VecDeque<(usize, BatchResponse)>,
    /// Counts the total size of the messages.
    unread: Arc<Unread>,
    /// The unread responses of the connection.
    responses: Responses,
}

impl Outgoing {
    pub(super) fn new(responses: Responses) -> Self {
        Self { messages: VecDeque::new(), unread: responses.unread(0), responses }
    }

    pub(super) fn push(&mut self, mut result: BatchResult) {
        let mut size = result.encoded_len() + AROUND;
        let before = self.unread.bytes();
        let is_too_much = || {
            before + size > MAX_BYTES || before + size > SHARE_BYTES && !self.responses.has_room(size, true)
        };
        if changes_nothing(&result) && is_too_much() {
            result = refusal(result.id, errors::unread_answers());
            size = result.encoded_len() + AROUND;
        }
        self.unread.set(before + size);
        match self.messages.back_mut() {
            Some((bytes, message)) if *bytes + size <= MESSAGE_BYTES => {
                *bytes += size;
                message.results.push(result);
            }
            _ => self.messages.push_back((size, BatchResponse { results: vec![result] })),
        }
    }

    pub(super) fn pop(&mut self) -> Option<BatchResponse> {
        let (bytes, message) = self.messages.pop_front()?;
        self.unread.set(self.unread.bytes() - bytes);
        self.unread.moved();
        Some(message)
    }

    /// Drops all responses, because nobody will read them.
    pub(super) fn clear(&mut self) {
        while self.pop().is_some() {}
    }

    /// Returns whether so much is unread that no more requests should be read.
    pub(super) fn is_full(&self) -> bool {
        let bytes = self.unread.bytes();
        bytes >= FULL_BYTES || bytes > SHARE_BYTES && self.responses.is_half_full()
    }
}

/// Returns whether this response can be replaced by an error without losing the result of a write. That is the case for
/// reads and failed conditions.
fn changes_nothing(result: &BatchResult) -> bool {
    match &result.result {
        Some(ProtoResult::Get(_) | ProtoResult::Scan(_) | ProtoResult::Changes(_)) => true,
        Some(ProtoResult::ConditionalPut(response)) => response.failure.is_some(),
        Some(ProtoResult::Write(response)) => response.failure.is_some(),
        // It can be requested again.
        Some(ProtoResult::Settle(_)) => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proto::v1::error_detail::Kind;
    use proto::v1::{ConditionFailure, ConditionalPutResponse, GetResponse, PutResponse, VersionedValue};

    use super::*;
    use crate::net::ResponseMemory;

    fn on_a_new_connection(most: usize) -> Outgoing {
        Outgoing::new(Responses::new(&Arc::new(ResponseMemory::new(most))))
    }

    fn found(id: u64, bytes: usize) -> BatchResult {
        let value = Some(VersionedValue { value: Bytes::from(vec![7; bytes]), version: 1 });
        BatchResult { id, result: Some(ProtoResult::Get(GetResponse { value, ..GetResponse::default() })) }
    }

    fn written(id: u64) -> BatchResult {
        BatchResult { id, result: Some(ProtoResult::Put(PutResponse { timestamp: 1 })) }
    }

    #[test]
    fn waiting_answers_share_a_message() {
        let mut outgoing = on_a_new_connection(usize::MAX);
        (0..10_000).for_each(|id| outgoing.push(written(id)));
        let message = outgoing.pop().unwrap();
        assert!(message.results.iter().map(|result| result.id).eq(0..10_000));
        assert_eq!((outgoing.pop(), outgoing.unread.bytes()), (None, 0));
    }

    /// Creates the response to a condition that failed because of a value of `bytes` bytes.
    fn failed(id: u64, bytes: usize) -> BatchResult {
        let current = Some(VersionedValue { value: Bytes::from(vec![7; bytes]), version: 1 });
        let failure = Some(ConditionFailure { current, ..ConditionFailure::default() });
        let response = ConditionalPutResponse { failure, ..ConditionalPutResponse::default() };
        BatchResult { id, result: Some(ProtoResult::ConditionalPut(response)) }
    }

    #[test]
    fn large_answers_are_split_and_excess_ones_become_busy() {
        large_answers(found);
        large_answers(failed);
    }

    #[test]
    fn unread_streams_leave_room_for_one_that_is_read() {
        let response_memory = Arc::new(ResponseMemory::new(3 << 20));
        let responses = Responses::new(&response_memory);
        let mut left = Outgoing::new(responses.clone());
        (0..5_000).for_each(|id| left.push(found(id, 1_000)));
        assert!(left.is_full());
        let mut read = Outgoing::new(responses);
        (0..60).for_each(|id| read.push(found(id, 1_000)));
        assert!(!read.is_full());
        read.push(found(60, 10_000));
        let message = read.pop().unwrap();
        let is_found = |result: &BatchResult| matches!(result.result, Some(ProtoResult::Get(_)));
        assert_eq!(message.results.iter().position(|result| !is_found(result)), Some(60));
        // There is still room on another connection.
        let mut other = Outgoing::new(Responses::new(&response_memory));
        other.push(found(0, 400_000));
        assert!(other.pop().unwrap().results.iter().all(is_found));
        drop((left, read, other));
        assert_eq!(response_memory.bytes(), 0);
    }

    fn large_answers(response: fn(u64, usize) -> BatchResult) {
        let mut outgoing = on_a_new_connection(usize::MAX);
        (0..40).for_each(|id| outgoing.push(response(id, 1 << 20)));
        assert!(outgoing.is_full());
        outgoing.push(written(40));
        let (mut ids, mut busy) = (Vec::new(), 0);
        while let Some(message) = outgoing.pop() {
            assert!(message.encoded_len() <= MESSAGE_BYTES, "{}", message.encoded_len());
            for result in message.results {
                ids.push(result.id);
                match result.result {
                    Some(ProtoResult::Error(error)) => {
                        assert!(matches!(error.kind, Some(Kind::Busy(_))), "{error:?}");
                        busy += 1;
                    }
                    told => assert!(told.is_some()),
                }
            }
        }
        assert!(ids.into_iter().eq(0..=40));
        // 31 responses of 1 MiB fit, with their overhead.
        assert_eq!(busy, 9);
        assert!(!outgoing.is_full());
    }
}
