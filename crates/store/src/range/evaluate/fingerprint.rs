//! Fingerprints, which distinguish requests with the same number. They are part of the format, because the next leader
//! may run another version.

use crc32fast::Hasher;

use crate::command::effects::Fingerprint;
use crate::command::request::{Condition, Operation, Test};

/// Returns the fingerprint of the conditions and operations of a write. It does not depend on their order, because some
/// clients build the request anew for each attempt from an unordered map.
pub(super) fn fingerprint(conditions: &[Condition], operations: &[Operation]) -> Fingerprint {
    let conditions = conditions.iter().map(|condition| match &condition.test {
        Test::Exists => part(0, &condition.key, &[]),
        Test::Absent => part(1, &condition.key, &[]),
        Test::ValueIs(value) => part(2, &condition.key, value),
        Test::VersionIs(version) => part(3, &condition.key, &version.0.to_le_bytes()),
        Test::BarrierAtMost(barrier) => part(10, &condition.key, &barrier.to_le_bytes()),
        Test::Held(held) => part(11, &condition.key, &held.grant.0.to_le_bytes()),
        Test::Unchanged { since, end: None } => part(7, &condition.key, &since.0.to_le_bytes()),
        Test::Unchanged { since, end: Some(end) } => {
            part(8, &condition.key, &[&since.0.to_le_bytes(), &end[..]].concat())
        }
    });
    let operations = operations.iter().map(|operation| match operation {
        Operation::Put { key, value } => part(4, key, value),
        Operation::PutWithTtl { key, value, ttl } => {
            part(9, key, &[&ttl.millis().to_le_bytes(), &value[..]].concat())
        }
        Operation::Delete { key } => part(5, key, &[]),
        Operation::DeleteRange { start, end } => part(6, start, end),
    });
    let mut parts: Vec<u32> = conditions.chain(operations).collect();
    parts.sort_unstable();
    let mut hasher = Hasher::new();
    parts.iter().for_each(|part| hasher.update(&part.to_le_bytes()));
    Fingerprint(hasher.finalize())
}

fn part(kind: u8, key: &[u8], value: &[u8]) -> u32 {
    let mut hasher = Hasher::new();
    hasher.update(&[kind]);
    hasher.update(&(key.len() as u64).to_le_bytes());
    hasher.update(key);
    hasher.update(value);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use keys::Timestamp;

    use super::*;

    fn put(key: &'static str, value: &'static str) -> Operation {
        Operation::Put { key: key.into(), value: value.into() }
    }

    #[test]
    fn the_fingerprint_covers_everything_but_the_order() {
        let key = || Bytes::from_static(b"k");
        let tests = [
            Test::Exists,
            Test::Absent,
            Test::ValueIs(Bytes::new()),
            Test::ValueIs(key()),
            Test::VersionIs(Timestamp::ZERO),
        ];
        let of_condition = |test| fingerprint(&[Condition { key: key(), test }], &[]);
        let mut found = tests.map(of_condition).to_vec();
        let writes = [
            vec![],
            vec![put("k", "")],
            vec![put("", "k")],
            vec![Operation::Delete { key: key() }],
            vec![Operation::DeleteRange { start: key(), end: Bytes::new() }],
            vec![put("a", "1"), put("b", "2")],
            vec![put("a", "2"), put("b", "1")],
        ];
        found.extend(writes.map(|operations| fingerprint(&[], &operations)));
        for (at, one) in found.iter().enumerate() {
            assert!(!found[..at].contains(one), "{at}: {found:?}");
        }
        let turned = fingerprint(&[], &[put("b", "2"), put("a", "1")]);
        assert_eq!(turned, found[found.len() - 2]);
        // This value is stored by running clusters.
        assert_eq!(fingerprint(&[], &[put("k", "v")]), Fingerprint(0xd401_6d04));
    }
}
