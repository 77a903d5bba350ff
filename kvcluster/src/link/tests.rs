//! Tests of the state that callers and streams share, without a network.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use bytes::Bytes;
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Response;
use proto::v1::{BatchItem, BatchResponse, BatchResult, PutRequest, PutResponse};
use tokio_stream::Stream;

use super::shared::{Outbound, Over, Shared};
use super::stall::Stall;
use crate::backoff::Backoff;
use crate::error::Error;
use crate::timeout::{Farthest, Timeout};
use crate::verdict::End;

const BACKOFF: Backoff = Backoff { first: Duration::from_secs(1), max: Duration::from_secs(1) };

fn shared() -> Arc<Shared> {
    let stall = Stall::new(Timeout::Set(Duration::from_secs(1)), Farthest::default(), Arc::default());
    let shared = Arc::new(Shared::new("a:1".into(), 8, stall));
    // Takes all permits, as if calls held them.
    shared.capacity.try_acquire_many(8).unwrap().forget();
    shared
}

fn put(bytes: usize) -> Request {
    Request::Put(PutRequest { key: "k".into(), value: Bytes::from(vec![0; bytes]), ..PutRequest::default() })
}

/// Returns the requests in the next message, or `None` if there is nothing to send or the stream has ended.
fn sent(outbound: &mut Outbound) -> Option<Vec<BatchItem>> {
    match pin!(outbound).poll_next(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(Some(request)) => Some(request.items),
        Poll::Ready(None) | Poll::Pending => None,
    }
}

fn done(id: u64) -> BatchResult {
    BatchResult { id, result: Some(Response::Put(PutResponse { timestamp: id })) }
}

#[test]
fn queued_requests_are_sent_together_up_to_a_size() {
    let (shared, now) = (shared(), Instant::now());
    let mut outbound = shared.outbound();
    assert_eq!(sent(&mut outbound), None);
    let until = now + Duration::from_millis(70);
    let _small: Vec<_> = (0..3).map(|_| shared.push(put(10), now, until).unwrap()).collect();
    let items = sent(&mut outbound).unwrap();
    assert_eq!(items.iter().map(|item| item.deadline_millis).collect::<Vec<_>>(), [70, 70, 70]);
    // A request that is larger than a message is sent alone.
    let sizes = [400_000, 400_000, 400_000, 2_000_000, 10];
    let _large: Vec<_> = sizes.iter().map(|&size| shared.push(put(size), now, until).unwrap()).collect();
    let counts: Vec<_> = std::iter::from_fn(|| sent(&mut outbound)).map(|items| items.len()).collect();
    assert_eq!(counts, [2, 1, 1, 1]);
}

#[tokio::test]
async fn answers_reach_their_callers_and_return_the_permits() {
    let (shared, now) = (shared(), Instant::now());
    let mut outbound = shared.outbound();
    let until = now + Duration::from_secs(1);
    let (first, second) =
        (shared.push(put(1), now, until).unwrap(), shared.push(put(1), now, until).unwrap());
    let ids: Vec<_> = sent(&mut outbound).unwrap().iter().map(|item| item.id).collect();
    // Answers may come in any order, and unknown ones are ignored.
    shared.deliver(BatchResponse { results: vec![done(ids[1]), done(99), done(ids[0]), done(ids[0])] });
    for (receiver, id) in [(first, ids[0]), (second, ids[1])] {
        assert_eq!(receiver.await.unwrap(), End::Answered(Response::Put(PutResponse { timestamp: id })));
    }
    assert_eq!(shared.capacity.available_permits(), 2);
}

#[tokio::test]
async fn unsent_requests_are_distinguished_from_lost_ones() {
    let (shared, now) = (shared(), Instant::now());
    let mut outbound = shared.outbound();
    let until = now + Duration::from_secs(1);
    let left = shared.push(put(1), now, until).unwrap();
    sent(&mut outbound).unwrap();
    let queued = shared.push(put(1), now, until).unwrap();
    shared.broken("reset".to_owned().into(), now, BACKOFF);
    let error = Error::Unavailable { address: "a:1".into(), message: "reset".into() };
    assert_eq!(left.await.unwrap(), End::Lost(error.clone()));
    assert_eq!(queued.await.unwrap(), End::NotSent(error.clone()));
    assert_eq!(shared.capacity.available_permits(), 2);
    // Requests fail until the backoff is over, and are then sent on a new stream only.
    let refused = |at| shared.push(put(1), at, until).err();
    assert_eq!((shared.usable(now), refused(now)), (false, Some(error)));
    let later = now + Duration::from_secs(1);
    assert_eq!((shared.usable(later), refused(later)), (true, None));
    assert_eq!(sent(&mut outbound), None);
    assert_eq!(sent(&mut shared.outbound()).unwrap().len(), 1);
}

#[tokio::test]
async fn attempts_without_an_answer_time_out() {
    let (shared, now) = (shared(), Instant::now());
    let mut outbound = shared.outbound();
    let (soon, late) = (now + Duration::from_millis(10), now + Duration::from_secs(9));
    let left = shared.push(put(1), now, soon).unwrap();
    let patient = shared.push(put(1), now, late).unwrap();
    let ids: Vec<_> = sent(&mut outbound).unwrap().iter().map(|item| item.id).collect();
    let queued = shared.push(put(1), now, soon).unwrap();
    shared.sweep(now);
    shared.sweep(soon);
    assert_eq!(left.await.unwrap(), End::TimedOut);
    assert!(matches!(queued.await.unwrap(), End::NotSent(_)));
    assert_eq!(sent(&mut outbound), None);
    // A late response is ignored.
    shared.deliver(BatchResponse { results: vec![done(ids[0]), done(ids[1])] });
    assert!(matches!(patient.await.unwrap(), End::Answered(_)));
    assert!(shared.park());
}

#[test]
fn a_refused_token_says_nothing_about_the_stream_before() {
    let (shared, now) = (shared(), Instant::now());
    let mut receivers = Vec::new();
    for _token in ["old", "new"] {
        receivers.push(shared.push(put(1), now, now + Duration::from_secs(1)).unwrap());
        sent(&mut shared.outbound()).unwrap();
    }
    shared.broken(Over { message: String::new(), refused: true, denied: true }, now, BACKOFF);
    assert!(matches!(receivers[0].try_recv(), Ok(End::Lost(_))));
    assert!(matches!(receivers[1].try_recv(), Ok(End::NotSent(Error::Denied { .. }))));
}
