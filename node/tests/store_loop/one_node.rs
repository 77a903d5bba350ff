//! Clusters of one node.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::try_join_all;
use keys::Timestamp;
use node::store_loop::{AdminCallError, InboxLimits, RequestSender};
use raft::{ClusterId, NodeId};
use store::command::request::{Request, RequestError, Response, WriteOutcome};
use store::command::transaction::{Access, Keys, Priority};
use store::store::{AdminError, AdminRequest};
use store::types::ClusterVersion;
use tempfile::TempDir;
use tokio::task::{spawn_local, yield_now};

use crate::store_loop::rig::{Node, block_on, found, get, put};

pub(super) async fn one(data: &TempDir) -> Node {
    let node = Node::alone(data.path());
    node.bootstrap(vec![(NodeId(1), node.disk())]).await;
    node.until_it_leads().await;
    node
}

#[test]
fn acknowledged_writes_survive_a_restart() {
    let data = TempDir::new().unwrap();
    let boot = block_on(async {
        let node = one(&data).await;
        assert!(node.requests.call(put("a", "1")).await.is_ok());
        assert_eq!(found(node.requests.call(get("a")).await).as_deref(), Some("1"));
        assert_eq!(found(node.requests.call(get("b")).await), None);
        let boot = node.handle.summary().borrow().boot;
        node.stop();
        boot
    });
    block_on(async {
        let node = Node::alone(data.path());
        node.until_it_leads().await;
        assert_eq!(found(node.requests.call(get("a")).await).as_deref(), Some("1"));
        let summary = node.handle.summary().borrow().clone();
        assert_eq!(summary.identity.member, Some((ClusterId(7), NodeId(1))));
        assert_eq!(summary.boot.counter, boot.counter + 1);
        assert_eq!(summary.leader, Some(NodeId(1)));
        assert!(summary.caught_up == Some(true) && !summary.receiving_snapshot);
        node.stop();
    });
}

#[test]
fn an_empty_node_serves_no_requests_and_reports_its_disk() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let node = Node::alone(data.path());
        let status = node.handle.status().await.unwrap();
        assert_eq!((status.identity.member, status.first.is_some()), (None, false));
        assert!(status.free_bytes > 0);
        assert_eq!(node.requests.call(get("a")).await, Err(RequestError::NotLeader { leader: None }));
        let voters = vec![(NodeId(1), raft::DiskId(1))];
        let other_disk = AdminRequest::Bootstrap { cluster: ClusterId(7), voters };
        let refused = node.handle.admin(other_disk).await;
        assert!(matches!(refused, Err(AdminCallError::Refused(AdminError::Voters { .. }))));
        node.stop();
    });
}

#[test]
fn concurrent_callers_get_their_own_answers() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let node = one(&data).await;
        let tasks: Vec<_> = (0..200)
            .map(|task| {
                let requests = node.requests.clone();
                spawn_local(async move {
                    for round in 0..20 {
                        let (key, value) = (format!("key {task}"), format!("{task} in {round}"));
                        assert!(requests.call(put(&key, &value)).await.is_ok());
                        assert_eq!(found(requests.call(get(&key)).await), Some(value));
                    }
                })
            })
            .collect();
        for task in tasks {
            task.await.unwrap();
        }
        let counters = node.handle.counters();
        let (requests, syncs) = (counters.requests.get(), counters.log_syncs.get());
        assert_eq!(requests, 200 * 20 * 2);
        assert!(syncs * 4 < requests, "{syncs} syncs for {} writes, which should share them", requests / 2);
        assert!(counters.log_batches.get() >= syncs);
        node.stop();
    });
}

#[test]
fn threads_share_the_ranges_while_these_are_split() {
    const WRITERS: usize = 32;
    let data = TempDir::new().unwrap();
    let key = |writer: usize| format!("key {writer:02}");
    // Large values make the steps long enough to be shared.
    let value = |round: usize| format!("{round:08}").repeat(4_000);
    let rounds = block_on(async {
        let node = one(&data).await;
        node.until(|summary| summary.cluster_version == Some(ClusterVersion::NEWEST)).await;
        let is_over = Rc::new(Cell::new(false));
        let writers: Vec<_> = (0..WRITERS)
            .map(|writer| {
                let (requests, is_over) = (node.requests.clone(), Rc::clone(&is_over));
                spawn_local(async move {
                    let (mut round, mut last) = (0, Timestamp::ZERO);
                    while round == 0 || !is_over.get() {
                        round += 1;
                        let written = patiently(&requests, put(&key(writer), &value(round))).await;
                        let Response::Write(WriteOutcome::Written { timestamp, .. }) = written else {
                            panic!("{written:?}")
                        };
                        assert!(std::mem::replace(&mut last, timestamp) < timestamp);
                        assert!(
                            found(Ok(patiently(&requests, get(&key(writer))).await)) == Some(value(round))
                        );
                    }
                    round
                })
            })
            .collect();
        for writer in (2..WRITERS).step_by(2) {
            patiently(&node.requests, Request::Split { key: key(writer).into() }).await;
        }
        while node.handle.counters().shared_steps.get() < 50 {
            patiently(&node.requests, get("key")).await;
        }
        is_over.set(true);
        let rounds = try_join_all(writers).await.unwrap();
        node.stop();
        rounds
    });
    block_on(async {
        let node = Node::alone(data.path());
        node.until(|summary| summary.ranges.led == WRITERS / 2).await;
        for (writer, round) in rounds.into_iter().enumerate() {
            assert!(found(Ok(patiently(&node.requests, get(&key(writer))).await)) == Some(value(round)));
        }
        node.stop();
    });
}

/// Repeats a request while its range is being split or has no leader.
async fn patiently(requests: &RequestSender, request: Request) -> Response {
    loop {
        match requests.call(request.clone()).await {
            Err(RequestError::Busy { .. } | RequestError::NoLeader | RequestError::NotLeader { .. }) => {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            response => return response.unwrap(),
        }
    }
}

#[test]
fn answers_arrive_on_the_runtime_of_the_caller() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let node = one(&data).await;
        let handle = node.handle.clone();
        let other = std::thread::spawn(move || {
            let here = std::thread::current().id();
            let (told, tell) = std::sync::mpsc::channel();
            block_on(async {
                let (requests, responses) = handle.requests();
                spawn_local(responses);
                let then = move |_| told.send(std::thread::current().id()).unwrap();
                requests.send(put("other", "1"), then);
                // This write is answered after the first one.
                requests.call(put("other", "2")).await.unwrap();
            });
            assert_eq!(tell.try_recv(), Ok(here));
        });
        assert!(node.requests.call(put("this", "1")).await.is_ok());
        other.join().unwrap();
        assert_eq!(found(node.requests.call(get("other")).await).as_deref(), Some("2"));
        node.stop();
    });
}

#[test]
fn stopping_answers_all_callers_and_refuses_new_ones() {
    let data = TempDir::new().unwrap();
    let done: Arc<Mutex<Vec<usize>>> = Arc::default();
    block_on(async {
        let Node { handle, running, requests } = one(&data).await;
        let unknown: Arc<Mutex<usize>> = Arc::default();
        for number in 0..2_000 {
            let (done, unknown) = (Arc::clone(&done), Arc::clone(&unknown));
            let then = move |response| match response {
                Ok(_) => done.lock().unwrap().push(number),
                Err(RequestError::OutcomeUnknown | RequestError::NoLeader) => *unknown.lock().unwrap() += 1,
                Err(error) => panic!("{error:?}"),
            };
            requests.send(put(&format!("key {number}"), "1"), then);
        }
        while done.lock().unwrap().is_empty() {
            yield_now().await;
        }
        running.stop().unwrap();
        while done.lock().unwrap().len() + *unknown.lock().unwrap() < 2_000 {
            yield_now().await;
        }
        assert_eq!(requests.call(get("a")).await, Err(RequestError::NoLeader));
        assert_eq!(handle.status().await, None);
        let transfer = AdminRequest::Transfer { range: storage::FIRST_RANGE, to: NodeId(1) };
        assert_eq!(handle.admin(transfer).await, Err(AdminCallError::Stopping));
        // A sender that is created too late gets no responses.
        let (_, responses) = handle.requests();
        responses.await;
    });
    block_on(async {
        let node = Node::alone(data.path());
        node.until_it_leads().await;
        let done = done.lock().unwrap().clone();
        for number in done {
            let response = node.requests.call(get(&format!("key {number}"))).await;
            assert_eq!(found(response).as_deref(), Some("1"), "it was acknowledged");
        }
        node.stop();
    });
}

#[test]
fn a_full_inbox_refuses_at_once() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let limits = InboxLimits { foreground_requests: 0, ..InboxLimits::default() };
        let node = Node::alone_with(data.path(), limits);
        let (replied, response) = std::sync::mpsc::channel();
        node.requests.send(get("a"), move |response| replied.send(response).unwrap());
        assert!(matches!(response.try_recv(), Ok(Err(RequestError::Busy { .. }))));
        assert_eq!(node.handle.counters().refused_requests.get(), 1);
        node.stop();
    });
}

#[test]
fn a_flood_of_writes_is_executed_in_part_and_refused_in_part() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let node = one(&data).await;
        let (executed, refused) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        for number in 0..10_000 {
            let (executed, refused) = (Arc::clone(&executed), Arc::clone(&refused));
            node.requests.send(put(&format!("key {number}"), "1"), move |response| match response {
                Ok(_) => {
                    executed.fetch_add(1, Ordering::Relaxed);
                }
                Err(RequestError::Busy { delay_millis, .. }) => {
                    assert!(delay_millis >= 50);
                    refused.fetch_add(1, Ordering::Relaxed);
                }
                Err(error) => panic!("{error:?}"),
            });
        }
        // Refusals arrive before `send` returns.
        let refused = refused.load(Ordering::Relaxed);
        assert!(refused > 0);
        assert!(node.requests.call(get("key 0")).await.is_ok(), "reads are still admitted");
        while executed.load(Ordering::Relaxed) + refused < 10_000 {
            yield_now().await;
        }
        node.stop();
    });
}

#[test]
fn writes_that_wait_for_a_transaction_leave_room_for_others() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let node = one(&data).await;
        let counters = node.handle.counters();
        let priority = Priority { age: Timestamp(1), id: 1 };
        let access = Access { keys: Keys { start: "hot".into(), end: None }, is_exclusive: true };
        node.requests.call(Request::Claim { priority, access }).await.unwrap();
        let (limit, (replied, responses)) = (counters.writes_limit.get(), std::sync::mpsc::channel());
        let taken = counters.requests.get();
        for replied in vec![replied; limit as usize] {
            node.requests.send(put("hot", "waits"), move |response| replied.send(response).unwrap());
        }
        while counters.requests.get() < taken + limit || counters.writes_under_way.get() > 0 {
            yield_now().await;
        }
        node.requests.call(put("cold", "passes")).await.unwrap();
        assert!(responses.try_recv().is_err(), "the writes have counted until the claim expired");

        node.requests.call(Request::ReleaseClaims { priority, key: "hot".into() }).await.unwrap();
        node.requests.call(put("hot", "last")).await.unwrap();
        assert_eq!(responses.try_iter().flatten().count() as u64, limit);
        node.stop();
    });
}

#[test]
fn an_idle_node_does_little() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let node = one(&data).await;
        let before = node.handle.counters().turns.get();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let turns = node.handle.counters().turns.get() - before;
        assert!(turns <= 150, "{turns} turns in a second with nothing to do");
        node.stop();
    });
}

#[test]
fn a_healthy_node_reports_no_fault() {
    let data = TempDir::new().unwrap();
    block_on(async {
        let node = one(&data).await;
        let told = Rc::new(Cell::new(false));
        let (fault, tell) = (node.running.fault(), Rc::clone(&told));
        let watcher = spawn_local(async move {
            let _ = fault.await;
            tell.set(true);
        });
        node.stop();
        yield_now().await;
        assert!(!told.get());
        watcher.abort();
    });
}
