//! Estimates how much memory a message takes when it is decoded. An empty part is two bytes in the message, but
//! hundreds of bytes in memory.

use bytes::Bytes;
use etcd_proto::etcdserverpb::{Compare, RequestOp};
use proto::admin::v1::{FormerTokenIssuer, Founder, Grant, PlannedRange, SurveyedIntents};
use proto::backup::v1::Row;
use proto::peer::v1::NodeAddress;
use proto::v1::batch_item::Request;
use proto::v1::{BatchItem, Condition, Operation, StagedKey, StagedSpan};

/// A kind of message: how much memory it takes beyond its encoded bytes, and which of its fields contain further
/// messages that count.
#[derive(Debug)]
pub(crate) struct Shape {
    bytes: usize,
    parts: &'static [(u64, &'static Shape)],
}

const CONDITION: Shape = Shape { bytes: size_of::<Condition>(), parts: &[] };
const OPERATION: Shape = Shape { bytes: size_of::<Operation>(), parts: &[] };
const WRITE: Shape = Shape { bytes: 0, parts: &[(1, &CONDITION), (2, &OPERATION)] };
const STAGED_KEY: Shape = Shape { bytes: size_of::<StagedKey>(), parts: &[] };
const STAGED_SPAN: Shape = Shape { bytes: size_of::<StagedSpan>(), parts: &[] };
const STAGE: Shape = Shape { bytes: 0, parts: &[(5, &STAGED_KEY), (6, &STAGED_SPAN)] };
const LOCK_ROWS: Shape =
    Shape { bytes: 0, parts: &[(3, &Shape { bytes: size_of::<proto::v1::KeyToLock>(), parts: &[] })] };
const RENEW_LOCKS: Shape =
    Shape { bytes: 0, parts: &[(1, &Shape { bytes: size_of::<proto::v1::GrantedLock>(), parts: &[] })] };
const ITEM: Shape = Shape {
    bytes: size_of::<BatchItem>(),
    parts: &[(9, &WRITE), (22, &STAGE), (24, &LOCK_ROWS), (25, &RENEW_LOCKS)],
};
const BATCH: Shape = Shape { bytes: 0, parts: &[(1, &ITEM)] };
const NAME: Shape = Shape { bytes: size_of::<String>(), parts: &[] };
const FORWARDED: Shape = Shape { bytes: 0, parts: &[(1, &ITEM), (2, &NAME)] };
const GRANT: Shape = Shape { bytes: size_of::<Grant>(), parts: &[(2, &NAME), (3, &BYTES)] };
const ISSUER: Shape = Shape { bytes: size_of::<FormerTokenIssuer>(), parts: &[] };
const POLICY: Shape = Shape { bytes: 0, parts: &[(3, &GRANT), (6, &ISSUER)] };
const SET_POLICY: Shape = Shape { bytes: 0, parts: &[(1, &POLICY)] };
const BYTES: Shape = Shape { bytes: size_of::<Bytes>(), parts: &[] };
const ADDRESS: Shape = Shape { bytes: size_of::<NodeAddress>(), parts: &[] };
const HELLO: Shape = Shape { bytes: 0, parts: &[(8, &ADDRESS)] };
const FRAME: Shape = Shape { bytes: 0, parts: &[(1, &HELLO), (2, &BYTES), (3, &ADDRESS)] };
const ROW: Shape = Shape { bytes: size_of::<Row>(), parts: &[] };
const LOAD: Shape = Shape { bytes: 0, parts: &[(2, &ROW)] };
const IMPORT: Shape = Shape { bytes: 0, parts: &[(3, &Shape { bytes: 0, parts: &[(1, &ROW)] })] };
const FOUNDER: Shape = Shape { bytes: size_of::<Founder>(), parts: &[] };
const INTENTS: Shape = Shape { bytes: size_of::<SurveyedIntents>(), parts: &[] };
const PLANNED_RANGE: Shape = Shape { bytes: size_of::<PlannedRange>(), parts: &[(6, &INTENTS)] };
const PLAN: Shape = Shape { bytes: 0, parts: &[(3, &FOUNDER), (6, &PLANNED_RANGE)] };
const BEGIN_FOUNDING: Shape = Shape { bytes: 0, parts: &[(1, &PLAN)] };
const COMPARE: Shape = Shape { bytes: size_of::<Compare>(), parts: &[] };
static ETCD_OPERATION: Shape = Shape { bytes: size_of::<RequestOp>(), parts: &[(4, &ETCD_TXN)] };
static ETCD_TXN: Shape =
    Shape { bytes: 0, parts: &[(1, &COMPARE), (2, &ETCD_OPERATION), (3, &ETCD_OPERATION)] };
static ETCD_COMMAND: Shape = Shape { bytes: 0, parts: &[(1, &ETCD_TXN)] };
/// A message that is small, or has no repeated fields.
const PLAIN: Shape = Shape { bytes: 0, parts: &[] };

impl Shape {
    /// Returns the shape of the messages that are sent to the method at `path`.
    pub(crate) fn of(path: &str) -> &'static Self {
        match path {
            "/kvcluster.v1.Kv/Batch" => &BATCH,
            "/kvcluster.peer.v1.Forward/Batch" => &FORWARDED,
            "/kvcluster.admin.v1.Security/SetPolicy" => &SET_POLICY,
            "/kvcluster.admin.v1.Founding/Begin" => &BEGIN_FOUNDING,
            "/kvcluster.admin.v1.Founding/Load" | "/kvcluster.admin.v1.Founding/LoadEtcd" => &LOAD,
            "/kvcluster.admin.v1.EtcdData/ImportEtcd" => &IMPORT,
            "/kvcluster.v1.Kv/Write" => &WRITE,
            "/kvcluster.v1.Kv/Stage" => &STAGE,
            "/kvcluster.v1.Kv/LockRows" => &LOCK_ROWS,
            "/kvcluster.v1.Kv/RenewLocks" => &RENEW_LOCKS,
            "/kvcluster.peer.v1.Raft/Send" => &FRAME,
            "/etcdserverpb.KV/Txn" => &ETCD_TXN,
            _ => &PLAIN,
        }
    }
}

/// Returns how much memory `item` takes beyond its encoded bytes.
pub(crate) fn parts_of(item: &BatchItem) -> usize {
    let of_request = match &item.request {
        Some(Request::Write(write)) => {
            size_of_val(&write.conditions[..]) + size_of_val(&write.operations[..])
        }
        Some(Request::Stage(stage)) => size_of_val(&stage.keys[..]) + size_of_val(&stage.spans[..]),
        Some(Request::LockRows(asked)) => size_of_val(&asked.keys[..]),
        Some(Request::RenewLocks(asked)) => size_of_val(&asked.locks[..]),
        _ => 0,
    };
    size_of::<BatchItem>() + of_request
}

/// Returns how much memory an encoded command of etcd's API takes beyond its bytes, once it is decoded.
pub(crate) fn parts_of_etcd(command: &[u8]) -> usize {
    let mut unpacked = Unpacked::new(&ETCD_COMMAND);
    unpacked.read(command);
    unpacked.bytes()
}

/// Adds up the decoded size while the bytes of a message arrive, before anything is decoded.
#[derive(Debug)]
pub(crate) struct Unpacked {
    bytes: usize,
    /// The messages around the next field, from the outermost to the innermost, and where each of them ends.
    within: Vec<(&'static Shape, u64)>,
    at: u64,
    /// The number of bytes left in a field that is not examined.
    skip: u64,
    /// The part of a number that has arrived, and how many bits that is.
    number: (u64, u32),
    next: Next,
    /// The number of open groups. No known field is a group, so their contents are never decoded.
    groups: u32,
}

/// The meaning of the next number.
#[derive(Clone, Copy, Debug)]
enum Next {
    Key,
    Value,
    /// The length of this field.
    Length(u64),
}

impl Unpacked {
    pub(crate) fn new(shape: &'static Shape) -> Self {
        let within = vec![(shape, u64::MAX)];
        Self { bytes: 0, within, at: 0, skip: 0, number: (0, 0), next: Next::Key, groups: 0 }
    }

    /// Returns the decoded size so far.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Advances by `data`. The result is undefined for malformed messages, which are not decoded either.
    pub(crate) fn read(&mut self, mut data: &[u8]) {
        loop {
            let skipped = data.len().min(usize::try_from(self.skip).unwrap_or(usize::MAX));
            self.skip -= skipped as u64;
            self.at += skipped as u64;
            let Some((byte, rest)) = data[skipped..].split_first() else { return };
            data = rest;
            self.at += 1;
            let (number, bits) = self.number;
            let number = number | u64::from(byte & 0x7f).checked_shl(bits).unwrap_or(0);
            if byte & 0x80 == 0 {
                self.number = (0, 0);
                self.next = self.take(number);
            } else {
                self.number = (number, bits.saturating_add(7));
            }
        }
    }

    /// Takes a complete number, and returns the meaning of the next one.
    fn take(&mut self, number: u64) -> Next {
        match (self.next, number & 7) {
            (Next::Length(field), _) => self.enter(field, number),
            (Next::Key, 0) => return Next::Value,
            (Next::Key, 1) => self.skip = 8,
            (Next::Key, 2) => return Next::Length(number >> 3),
            (Next::Key, 3) => self.groups = self.groups.saturating_add(1),
            (Next::Key, 4) => self.groups = self.groups.saturating_sub(1),
            (Next::Key, 5) => self.skip = 4,
            (Next::Key | Next::Value, _) => {}
        }
        Next::Key
    }

    fn enter(&mut self, field: u64, length: u64) {
        while self.within.pop_if(|(_, end)| *end < self.at).is_some() {}
        let parts = self.within.last().map_or(&[][..], |(shape, _)| shape.parts);
        match parts.iter().find(|(part, _)| *part == field && self.groups == 0) {
            Some((_, part)) => {
                self.bytes += part.bytes;
                self.within.push((part, self.at.saturating_add(length)));
            }
            None => self.skip = length,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use prost::Message;
    use proto::peer::v1::{Hello, RaftFrame};
    use proto::v1::operation::Kind;
    use proto::v1::{Attempt, BatchRequest, GetRequest, PutOperation, WriteRequest};

    use super::*;

    const STREAM: &str = "/kvcluster.v1.Kv/Batch";

    /// Counts a message that arrives in pieces of `size` bytes.
    fn counted(path: &str, message: &[u8], size: usize) -> usize {
        let mut unpacked = Unpacked::new(Shape::of(path));
        message.chunks(size).for_each(|data| unpacked.read(data));
        unpacked.bytes()
    }

    /// Creates a write whose keys and values look like nested messages.
    fn write(conditions: usize, operations: usize) -> WriteRequest {
        let put = PutOperation { key: vec![0x12, 0].into(), value: vec![0x0a; 300].into() };
        WriteRequest {
            conditions: vec![Condition { key: vec![0x0a, 0].into(), test: None }; conditions],
            operations: vec![Operation { kind: Some(Kind::Put(put)) }; operations],
            attempt: Some(Attempt { session: u64::MAX, ..Attempt::default() }),
            priority: Some(proto::v1::Priority { age: 1, id: 0x0a0a }),
            claims_on_conflict: true,
            frees_space: true,
            keyspace: "\n\0".into(),
        }
    }

    #[test]
    fn repeated_fields_count_however_the_message_is_split() {
        let get = GetRequest { key: vec![0x4a, 2, 0x0a, 0].into(), ..GetRequest::default() };
        let requests = [Some(Request::Write(write(3, 5))), None, Some(Request::Get(get))];
        let item = |request| BatchItem { id: u64::MAX, deadline_millis: 300, request };
        let batch = BatchRequest { items: requests.into_iter().map(item).collect() };
        let (write, encoded) = (write(3, 5).encode_to_vec(), batch.encode_to_vec());
        let of_write = 3 * size_of::<Condition>() + 5 * size_of::<Operation>();
        for size in 1..encoded.len() {
            assert_eq!(counted(STREAM, &encoded, size), of_write + 3 * size_of::<BatchItem>(), "{size}");
            assert_eq!(counted("/kvcluster.v1.Kv/Write", &write, size), of_write, "{size}");
        }
        assert_eq!(counted("/kvcluster.v1.Kv/Put", &encoded, 100), 0);
    }

    #[test]
    fn frames_from_peers_are_counted() {
        let addresses = vec![NodeAddress::default(); 2];
        let hello = Some(Hello { to_node: 1, addresses: addresses.clone(), ..Hello::default() });
        let frame = RaftFrame { hello, envelopes: vec![Bytes::from_static(&[0x12, 0]); 5], addresses };
        let expected = 4 * size_of::<NodeAddress>() + 5 * size_of::<Bytes>();
        assert_eq!(counted("/kvcluster.peer.v1.Raft/Send", &frame.encode_to_vec(), 3), expected);
    }

    proptest! {
        #[test]
        fn the_estimate_covers_everything_that_is_decoded(
            message in prop::collection::vec(
                prop::sample::select(vec![0, 1, 2, 4, 8, 0x0a, 0x12, 0x13, 0x14, 0x4a, 0x80]),
                0..40,
            ),
        ) {
            if let Ok(batch) = BatchRequest::decode(&message[..]) {
                let least = batch.items.iter().map(parts_of).sum();
                prop_assert!(counted(STREAM, &message, 7) >= least);
            }
        }
    }
}
