//! Nonsensical requests are answered like all others.

use bytes::Bytes;
use proto::v1::batch_item::Request as ProtoRequest;
use proto::v1::condition::Test;
use proto::v1::consistency::Level;
use proto::v1::operation::Kind as Operated;
use proto::v1::*;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::api::rig::{batches, get, one};

/// Generates requests of every kind, most of them invalid in some way.
struct Maker(StdRng);

impl Maker {
    fn one_in(&mut self, count: u32) -> bool {
        self.0.random_ratio(1, count)
    }

    /// Returns bytes that rarely exceed a limit.
    fn bytes(&mut self) -> Bytes {
        let length = match self.0.random_range(0..100) {
            0 => 4_097,
            1 => 4_096,
            length => length % 4,
        };
        (0..length).map(|_| *[0, 1, b'a', 0xff].get(self.0.random_range(0..4)).unwrap()).collect()
    }

    /// Returns a number that is often an edge case.
    fn number(&mut self) -> u64 {
        match self.0.random_range(0..6) {
            0 => 0,
            1 => u64::MAX,
            2 => 1 << 63,
            3 => self.0.random_range(0..4),
            _ => self.0.random(),
        }
    }

    fn keyspace(&mut self) -> String {
        if self.one_in(30) { "x".into() } else { String::new() }
    }

    fn consistency(&mut self) -> Option<Consistency> {
        let level = match self.0.random_range(0..5) {
            0 => return None,
            1 => None,
            2 => Some(Level::Linearizable(Linearizable {})),
            3 => Some(Level::SnapshotTimestamp(self.number())),
            _ => Some(Level::StaleWithinMillis(self.number())),
        };
        Some(Consistency { level })
    }

    fn attempt(&mut self) -> Option<Attempt> {
        let (session, number, acknowledged_below) = (self.number(), self.number(), self.number());
        self.one_in(4).then(|| Attempt { session, number, acknowledged_below, retry: self.one_in(2) })
    }

    fn priority(&mut self) -> Option<Priority> {
        self.one_in(2).then(|| Priority { age: self.number(), id: self.number() })
    }

    fn end(&mut self) -> Option<Bytes> {
        self.one_in(2).then(|| self.bytes())
    }

    fn condition(&mut self, key: Bytes) -> Condition {
        let test = match self.0.random_range(0..5) {
            0 => None,
            1 => Some(Test::Exists(self.one_in(2))),
            2 => Some(Test::Value(self.bytes())),
            3 => Some(Test::Unchanged(Unchanged { since: self.number(), end: self.end() })),
            _ => Some(Test::Version(self.number())),
        };
        Condition { key, test }
    }

    fn operation(&mut self) -> Operation {
        let kind = match self.0.random_range(0..10) {
            0 => None,
            1..6 => Some(Operated::Put(PutOperation { key: self.bytes(), value: self.bytes() })),
            6 | 7 => Some(Operated::Delete(DeleteOperation { key: self.bytes() })),
            _ => Some(Operated::DeleteRange(DeleteRangeOperation { start: self.bytes(), end: self.bytes() })),
        };
        Operation { kind }
    }

    fn write(&mut self) -> WriteRequest {
        let (conditions, operations) = (self.0.random_range(0..4), self.0.random_range(0..6));
        let conditions = (0..conditions).map(|_| {
            let key = self.bytes();
            self.condition(key)
        });
        let conditions = conditions.collect();
        let operations = (0..operations).map(|_| self.operation()).collect();
        WriteRequest {
            claims_on_conflict: self.one_in(4),
            frees_space: self.one_in(16),
            conditions,
            operations,
            attempt: self.attempt(),
            priority: self.priority(),
            keyspace: self.keyspace(),
        }
    }

    fn request(&mut self) -> Option<ProtoRequest> {
        let (key, value) = (self.bytes(), self.bytes());
        let (attempt, consistency, keyspace) = (self.attempt(), self.consistency(), self.keyspace());
        Some(match self.0.random_range(0..11) {
            0 => return None,
            1 => ProtoRequest::Get(GetRequest {
                omit_timestamp: key.len() % 2 == 1,
                key,
                consistency,
                keyspace,
            }),
            2 => ProtoRequest::Put(PutRequest { key, value, attempt, keyspace }),
            3 => {
                let own = if self.one_in(3) { self.bytes() } else { Bytes::new() };
                let condition = (!self.one_in(5)).then(|| self.condition(own));
                ProtoRequest::ConditionalPut(ConditionalPutRequest {
                    key,
                    value,
                    condition,
                    attempt,
                    keyspace,
                })
            }
            4 => ProtoRequest::Delete(DeleteRequest { key, attempt, keyspace }),
            5 => ProtoRequest::DeleteRange(DeleteRangeRequest { start: key, end: value, attempt, keyspace }),
            6 => {
                let (reverse, keys_only) = (self.one_in(2), self.one_in(2));
                let limit = u32::try_from(self.number()).unwrap_or(u32::MAX);
                let (start, end) = (key, value);
                ProtoRequest::Scan(ScanRequest {
                    start,
                    end,
                    reverse,
                    limit,
                    keys_only,
                    consistency,
                    keyspace,
                })
            }
            7 => ProtoRequest::Write(self.write()),
            8 => ProtoRequest::Begin(BeginRequest { keyspace }),
            9 => {
                ProtoRequest::ReleaseClaims(ReleaseClaimsRequest { priority: self.priority(), key, keyspace })
            }
            _ => ProtoRequest::OpenSession(OpenSessionRequest { keyspace }),
        })
    }
}

#[tokio::test]
async fn every_random_item_gets_one_answer_and_the_node_survives() {
    let (_cluster, mut kv) = one().await;
    for seed in 0..20 {
        let mut maker = Maker(StdRng::seed_from_u64(seed));
        let mut messages = Vec::new();
        let mut ids = 0..500;
        while !ids.is_empty() {
            let count = maker.0.random_range(0..100);
            let items = ids.by_ref().take(count).map(|id| {
                let deadline_millis = u32::try_from(maker.number()).unwrap_or(u32::MAX);
                BatchItem { id, deadline_millis, request: maker.request() }
            });
            messages.push(items.collect());
        }
        let (responses, _) = batches(&mut kv, messages).await;
        assert!(responses.keys().copied().eq(0..500), "seed {seed}");
    }
    // Claims come last, because writes would wait for each of them to expire.
    let mut maker = Maker(StdRng::seed_from_u64(0));
    let claims = (0..500).map(|id| {
        let (priority, key, end) = (maker.priority(), maker.bytes(), maker.end());
        let claim = ClaimRequest { priority, key, end, shared: maker.one_in(2), keyspace: maker.keyspace() };
        BatchItem { id, deadline_millis: 100, request: Some(ProtoRequest::Claim(claim)) }
    });
    assert_eq!(batches(&mut kv, vec![claims.collect()]).await.0.len(), 500);
    kv.get(get("key")).await.unwrap();
}
