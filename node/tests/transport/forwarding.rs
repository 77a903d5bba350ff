//! The forwarder, with leaders that are controlled by the tests.

use std::time::Duration;

use bytes::Bytes;
use node::net::MemoryBudget;
use node::transport::{AddressBook, Forwarder, Mine, PeerAddresses};
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Outcome;
use proto::v1::error_detail::Kind;
use proto::v1::{
    BatchItem, BatchResult, ChangesRequest, GetRequest, GetResponse, KeepAliveRequest, OpenSessionRequest,
    Operation, PutRequest, PutResponse, WriteRequest,
};
use raft::NodeId;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::{Instant, timeout};

use crate::store_loop::rig::block_on;
use crate::transport::leader::Leader;
use crate::transport::server::listen;

const LEADER: NodeId = NodeId(2);

struct Forwarding {
    forwarder: Forwarder,
    tell: UnboundedSender<BatchResult>,
    results: UnboundedReceiver<BatchResult>,
}

impl Forwarding {
    fn to(address: Option<String>) -> Self {
        Self::with_room(address, MemoryBudget::new(32 << 20))
    }

    fn with_room(address: Option<String>, room: MemoryBudget) -> Self {
        let book = AddressBook::new(Mine::default(), PeerAddresses::default());
        book.learn(LEADER, address, None);
        let (tell, results) = unbounded_channel();
        Self {
            forwarder: Forwarder::new(book, || raft::ClusterId(7), Duration::from_secs(20), room),
            tell,
            results,
        }
    }

    fn to_leader(leader: &Leader) -> Self {
        Self::to(Some(leader.server.address.to_string()))
    }

    fn ask(&self, id: u64, deadline_millis: u32, request: Request) {
        let tell = self.tell.clone();
        let item = BatchItem { id, deadline_millis, request: Some(request) };
        self.forwarder
            .forward(LEADER, &access::Caller::Anonymous, item, move |result| tell.send(result).unwrap());
    }

    async fn result(&mut self) -> BatchResult {
        self.results.recv().await.unwrap()
    }

    /// Returns the kinds of the next errors, by id.
    async fn refusals(&mut self, count: usize) -> Vec<(u64, Kind)> {
        let mut kinds = Vec::new();
        for _ in 0..count {
            match self.result().await {
                BatchResult { id, result: Some(Outcome::Error(error)) } => {
                    kinds.push((id, error.kind.unwrap()))
                }
                other => panic!("{other:?}"),
            }
        }
        kinds.sort_by_key(|(id, _)| *id);
        kinds
    }
}

fn get() -> Request {
    Request::Get(GetRequest::default())
}

fn put(bytes: usize) -> Request {
    Request::Put(PutRequest { value: Bytes::from(vec![7; bytes]), ..PutRequest::default() })
}

fn got(id: u64, timestamp: u64) -> BatchResult {
    BatchResult { id, result: Some(Outcome::Get(GetResponse { timestamp, ..GetResponse::default() })) }
}

fn done(id: u64, timestamp: u64) -> BatchResult {
    BatchResult { id, result: Some(Outcome::Put(PutResponse { timestamp })) }
}

#[test]
fn answers_reach_their_callers_in_any_order() {
    block_on(async {
        let mut leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        // Two clients use the same id for their requests.
        forwarding.ask(7, 0, put(1));
        forwarding.ask(7, 0, get());
        let mut session = leader.accept().await;
        let (first, second) = (session.next().await.unwrap(), session.next().await.unwrap());
        assert!(matches!((&first.request, &second.request), (Some(Request::Put(_)), Some(Request::Get(_)))));
        session.respond(vec![got(second.id, 20), done(first.id, 10)]);
        assert_eq!(forwarding.result().await, got(7, 20));
        assert_eq!(forwarding.result().await, done(7, 10));
        // A response to an unknown request, and a duplicate.
        session.respond(vec![got(second.id, 20), got(99, 1)]);
        forwarding.ask(8, 0, get());
        let third = session.next().await.unwrap();
        session.respond(vec![got(third.id, 30)]);
        assert_eq!(forwarding.result().await, got(8, 30));
    });
}

#[test]
fn writes_that_a_lost_leader_had_received_have_an_unknown_outcome() {
    block_on(async {
        let mut leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        forwarding.ask(1, 0, put(1));
        forwarding.ask(2, 0, get());
        forwarding.ask(3, 0, Request::OpenSession(OpenSessionRequest::default()));
        let mut session = leader.accept().await;
        for _ in 0..3 {
            session.next().await.unwrap();
        }
        drop(leader);
        let refusals = forwarding.refusals(3).await;
        assert!(
            matches!(
                refusals[..],
                [(1, Kind::OutcomeUnknown(_)), (2, Kind::NoLeader(_)), (3, Kind::OutcomeUnknown(_))]
            ),
            "{refusals:?}"
        );
    });
}

#[test]
fn a_request_is_never_sent_again_and_the_next_one_uses_a_new_stream() {
    block_on(async {
        let mut leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        forwarding.ask(1, 0, put(1));
        let mut session = leader.accept().await;
        session.next().await.unwrap();
        drop(session);
        assert!(matches!(forwarding.refusals(1).await[..], [(1, Kind::OutcomeUnknown(_))]));
        forwarding.ask(2, 0, put(2));
        let mut session = leader.accept().await;
        let item = session.next().await.unwrap();
        assert_eq!(item.request, Some(put(2)));
        session.respond(vec![done(item.id, 5)]);
        assert_eq!(forwarding.result().await, done(2, 5));
    });
}

/// Otherwise its connection would stay open for good, also after each idle minute.
#[test]
fn a_stream_that_is_given_up_is_ended() {
    block_on(async {
        let mut leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        forwarding.ask(1, 0, get());
        let mut session = leader.accept().await;
        session.next().await.unwrap();
        session.stop_answering();
        assert!(matches!(forwarding.refusals(1).await[..], [(1, Kind::NoLeader(_))]));
        assert_eq!(session.next().await, None);
    });
}

#[test]
fn requests_that_cannot_be_sent_are_not_executed() {
    block_on(async {
        let closed = listen().local_addr().unwrap().to_string();
        for address in [None, Some(closed), Some("not an address".to_owned())] {
            let mut forwarding = Forwarding::to(address);
            forwarding.ask(1, 0, put(1));
            forwarding.ask(2, 0, get());
            let refusals = forwarding.refusals(2).await;
            assert!(matches!(refusals[..], [(1, Kind::NoLeader(_)), (2, Kind::NoLeader(_))]), "{refusals:?}");
        }
    });
}

#[test]
fn a_deadline_ends_the_wait_and_late_answers_are_ignored() {
    block_on(async {
        let mut leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        forwarding.ask(0, 0, get());
        let mut session = leader.accept().await;
        session.next().await.unwrap();
        // On a busy machine, the put may reach its deadline before it is sent.
        let mut was_sent = false;
        while !was_sent {
            forwarding.ask(1, 50, put(1));
            assert!(matches!(forwarding.refusals(1).await[..], [(1, Kind::DeadlineExceeded(_))]));
            forwarding.ask(2, 0, get());
            let mut item = session.next().await.unwrap();
            was_sent = item.request == Some(put(1));
            if was_sent {
                session.respond(vec![done(item.id, 5)]);
                item = session.next().await.unwrap();
            }
            session.respond(vec![got(item.id, 6)]);
            assert_eq!(forwarding.result().await, got(2, 6));
        }
    });
}

#[test]
fn deadlines_also_apply_while_connecting() {
    block_on(async {
        // Connections wait in the backlog, because nobody accepts them.
        let silent = listen();
        let mut forwarding = Forwarding::to(Some(silent.local_addr().unwrap().to_string()));
        let begun = Instant::now();
        forwarding.ask(1, 100, put(1));
        assert!(matches!(forwarding.refusals(1).await[..], [(1, Kind::DeadlineExceeded(_))]));
        assert!(begun.elapsed() >= Duration::from_millis(100));
    });
}

#[test]
fn a_request_that_is_too_large_does_not_affect_others() {
    block_on(async {
        let mut leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        forwarding.ask(1, 0, put(1));
        let mut session = leader.accept().await;
        let first = session.next().await.unwrap();
        forwarding.ask(2, 0, put(16 << 20));
        assert!(matches!(forwarding.refusals(1).await[..], [(2, Kind::TooLarge(_))]));
        session.respond(vec![done(first.id, 5)]);
        assert_eq!(forwarding.result().await, done(1, 5));
    });
}

#[test]
fn requests_in_progress_are_limited() {
    block_on(async {
        let leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        for id in 0..8_193 {
            forwarding.ask(id, 0, get());
        }
        assert!(matches!(forwarding.refusals(1).await[..], [(8_192, Kind::Busy(_))]));
    });
}

#[test]
fn long_polls_leave_room_for_other_requests_and_those_for_keep_alives() {
    block_on(async {
        let leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        let poll = Request::Changes(ChangesRequest { wait_millis: 10_000, ..ChangesRequest::default() });
        (0..=4_096).for_each(|id| forwarding.ask(id, 0, poll.clone()));
        (4_097..=8_193).for_each(|id| forwarding.ask(id, 0, get()));
        forwarding.ask(8_194, 0, Request::KeepAlive(KeepAliveRequest::default()));
        let refused = forwarding.refusals(2).await;
        assert!(matches!(refused[..], [(4_096, Kind::Busy(_)), (8_193, Kind::Busy(_))]), "{refused:?}");
        assert!(forwarding.results.is_empty());
    });
}

#[test]
fn forwarders_share_their_memory() {
    block_on(async {
        let room = MemoryBudget::new(3 << 20);
        // Connections wait in the backlog, because nobody accepts them.
        let silent = listen();
        let address = Some(silent.local_addr().unwrap().to_string());
        let mut first = Forwarding::with_room(address.clone(), room.clone());
        let mut second = Forwarding::with_room(address, room.clone());
        first.ask(1, 100, put(1 << 20));
        // Much smaller when it is encoded.
        let operations = vec![Operation::default(); (1 << 20) / size_of::<Operation>()];
        first.ask(2, 100, Request::Write(WriteRequest { operations, ..WriteRequest::default() }));
        assert!(room.taken() > 2 << 20);
        second.ask(3, 100, put(1 << 20));
        assert!(matches!(second.refusals(1).await[..], [(3, Kind::Busy(_))]));
        first.refusals(2).await;
        assert_eq!(room.taken(), 0);
    });
}

#[test]
fn a_leader_that_does_not_read_takes_limited_memory_and_gets_nothing_stale() {
    block_on(async {
        let mut leader = Leader::start();
        let mut forwarding = Forwarding::to_leader(&leader);
        for round in 0..3 {
            for id in 0..40 {
                forwarding.ask(100 * round + id, 200, put(1 << 20));
            }
            let refusals = forwarding.refusals(40).await;
            let (late, busy): (Vec<_>, Vec<_>) =
                refusals.iter().partition(|(_, kind)| matches!(kind, Kind::DeadlineExceeded(_)));
            // The same in each round, because requests that have reached their deadline take no room.
            assert!((31..=32).contains(&late.len()), "{} waited", late.len());
            assert!(busy.iter().all(|(_, kind)| matches!(kind, Kind::Busy(_))));
        }
        forwarding.ask(1_000, 0, get());
        let mut session = leader.accept().await;
        let mut puts = 0;
        let last = loop {
            let item = timeout(Duration::from_secs(10), session.next()).await.unwrap().unwrap();
            if matches!(item.request, Some(Request::Get(_))) {
                break item;
            }
            puts += 1;
        };
        // Of the 93 requests, only those that had already left the queue.
        assert!(puts < 20, "{puts} were sent after their deadline");
        session.respond(vec![got(last.id, 1)]);
        assert_eq!(forwarding.result().await, got(1_000, 1));
    });
}
