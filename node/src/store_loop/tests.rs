//! The loop of a running node: what it publishes, and failures of its log.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use bytes::Bytes;
use raft::{ClusterId, NodeId};
use storage::log_store::{LogBatch, LogStore, LogStoreError};
use store::command::request::{Operation, Request, RequestError, Write};
use store::replica::{ExitCode, Settings, StoreFault};
use store::snapshot::ChunkRequest;
use store::snapshot_worker;
use store::store::{AdminRequest, NodeEnvelope};
use tempfile::TempDir;

use super::ballast::Ballast;
use super::start::start_on;
use super::{Fault, Handle, InboxLimits, Outbound, Parts, RequestSender, Running};
use storage_rocks::log_store::{DiskLogStore, LogSettings, SegmentReader, Upkeep};
use storage_rocks::{EngineSettings, RocksEngine};

const WELL: u8 = 0;
const FAILS: u8 = 1;
const PANICS: u8 = 2;

/// A real log that fails on demand.
struct FailingLog {
    log: DiskLogStore,
    mode: Arc<AtomicU8>,
}

impl LogStore for FailingLog {
    type Reader = SegmentReader;

    fn write(&mut self, batch: &LogBatch) -> Result<(), LogStoreError> {
        match self.mode.load(Ordering::Relaxed) {
            FAILS => Err(sync_error()),
            PANICS => panic!("requested by the test"),
            _ => self.log.write(batch),
        }
    }

    fn reader(&self) -> SegmentReader {
        self.log.reader()
    }
}

impl Upkeep for FailingLog {
    fn tidy(&mut self) -> Result<bool, LogStoreError> {
        self.log.tidy()
    }

    fn segment_bytes(&self) -> usize {
        self.log.segment_bytes()
    }
}

fn sync_error() -> LogStoreError {
    LogStoreError::Sync { detail: "requested by the test".into() }
}

struct Nowhere;

impl Outbound for Nowhere {
    fn send(&mut self, _: Vec<NodeEnvelope>) {}
    fn fetch(&mut self, _: NodeId, _: ChunkRequest) {}
}

fn start(data: &Path, mode: &Arc<AtomicU8>) -> (Handle, Running) {
    let parts = Parts {
        data: data.to_owned(),
        engine: EngineSettings::default(),
        log: LogSettings::default(),
        settings: Settings::default(),
        snapshot_worker: snapshot_worker::Settings::default(),
        inbox: InboxLimits::default(),
        threads: None,
        outbound: Box::new(Nowhere),
    };
    let log = DiskLogStore::open(&data.join("log"), &parts.log).unwrap();
    let engine = RocksEngine::open(&data.join("engine"), &parts.engine).unwrap();
    let ballast = Ballast::open(data, parts.snapshot_worker.reserve_bytes, 1.0, 0).unwrap();
    start_on(FailingLog { log, mode: Arc::clone(mode) }, engine, true, Arc::new([]), ballast, parts).unwrap()
}

async fn put(requests: &RequestSender) -> Result<(), RequestError> {
    let operations = vec![Operation::Put { key: Bytes::from("key"), value: Bytes::from("value") }];
    requests.call(Request::Write(Write { operations, ..Write::default() })).await.map(|_| ())
}

/// Starts a node, lets its log fail during a put, and returns the outcome.
fn put_while_the_log(mode_then: u8) -> (Result<(), RequestError>, Fault, Running) {
    let (data, mode) = (TempDir::new().unwrap(), Arc::new(AtomicU8::new(WELL)));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let test = async {
        let (handle, running) = start(data.path(), &mode);
        let (requests, responses) = handle.requests();
        tokio::spawn(responses);
        let voters = vec![(NodeId(1), handle.summary().borrow().identity.disk)];
        handle.admin(AdminRequest::Bootstrap { cluster: ClusterId(1), voters }).await.unwrap();
        handle.summary().wait_for(|summary| summary.serves_writes).await.unwrap();
        put(&requests).await.unwrap();
        mode.store(mode_then, Ordering::Relaxed);
        let response = put(&requests).await;
        assert_eq!(put(&requests).await, Err(RequestError::NoLeader), "new requests are refused");
        (response, running.fault().await, running)
    };
    runtime.block_on(async { tokio::time::timeout(Duration::from_secs(30), test).await.unwrap() })
}

#[test]
fn a_write_that_is_not_durable_is_not_acknowledged_and_stops_the_process() {
    let (response, fault, running) = put_while_the_log(FAILS);
    assert_eq!(response, Err(RequestError::OutcomeUnknown));
    assert_eq!(fault, Fault::Store(StoreFault::Log(sync_error())));
    assert_eq!(fault.exit_code(), ExitCode::Sync);
    assert_eq!(running.stop(), Err(fault));
}

#[test]
fn a_panic_of_a_thread_is_a_fault() {
    let (response, fault, running) = put_while_the_log(PANICS);
    assert_eq!(response, Err(RequestError::OutcomeUnknown));
    assert_eq!(fault, Fault::Panicked { thread: "log" });
    assert_eq!(running.stop(), Err(fault));
}

/// The installation of a snapshot can hold up the background thread for minutes.
#[test]
fn the_free_space_is_checked_while_the_background_thread_is_held_up() {
    let data = TempDir::new().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (handle, running) = start(data.path(), &Arc::new(AtomicU8::new(WELL)));
    // The background thread blocks on this guard when it first publishes its state.
    let guard = handle.snapshots.borrow();
    let free_bytes = async || handle.status().await.unwrap().free_bytes;
    let test = async {
        for name in ["first", "second"] {
            let before = free_bytes().await;
            std::fs::write(data.path().join(name), vec![1; 1 << 20]).unwrap();
            while free_bytes().await == before {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    };
    let checked = runtime.block_on(async { tokio::time::timeout(Duration::from_secs(30), test).await });
    drop(guard);
    running.stop().unwrap();
    checked.expect("the store learns that the free space has changed");
}

/// A script asks for the status until there is a leader, and then goes on with a call that reads the summary.
#[tokio::test]
async fn the_summary_is_no_older_than_a_status() {
    let data = TempDir::new().unwrap();
    let (handle, running) = start(data.path(), &Arc::new(AtomicU8::new(WELL)));
    let voters = vec![(NodeId(1), handle.summary().borrow().identity.disk)];
    handle.admin(AdminRequest::Bootstrap { cluster: ClusterId(1), voters }).await.unwrap();
    let (requests, responses) = handle.requests();
    tokio::spawn(responses);
    let mut summary = handle.summary();
    let serves = summary.wait_for(|summary| summary.serves_writes);
    drop(tokio::time::timeout(Duration::from_secs(30), serves).await.unwrap().unwrap());
    for _ in 0..10 {
        put(&requests).await.unwrap();
        let applied = handle.status().await.unwrap().first.unwrap().applied.timestamp;
        assert!(handle.summary().borrow().applied_timestamp >= applied);
    }
    running.stop().unwrap();
}
