//! Keys and rows. Clusters hold these bytes, so the expected ones here must never change.

use proptest::collection::vec;
use proptest::prelude::*;
use sql_types::key::{self, Direction};
use sql_types::row::Stub;
use sql_types::{Result, SqlState, Type, Value, packed, row};

use crate::samples::{MOOD, Moods, hex, typed_values, types, value};

/// A value, its key, and its cell in a row.
const GOLDEN: &[(Type, &str, &str, &str)] = &[
    (Type::BOOL, "f", "10", "01"),
    (Type::BOOL, "t", "11", "0201"),
    (Type::INT8, "-9223372036854775808", "088000000000000000", "098000000000000000"),
    (Type::INT4, "-257", "0efeff", "03feff"),
    (Type::INT4, "-1", "0fff", "02ff"),
    (Type::INT2, "10", "1a", "020a"),
    (Type::INT4, "223", "ef", "0300df"),
    (Type::INT4, "224", "f0e0", "0300e0"),
    (Type::INT8, "9223372036854775807", "f77fffffffffffffff", "097fffffffffffffff"),
    (Type::FLOAT8, "-2.75", "013ff9ffffffffffff", "03c006"),
    (Type::FLOAT8, "-0", "018000000000000000", "0280"),
    (Type::FLOAT4, "2.75", "01c006000000000000", "034006"),
    (Type::FLOAT8, "NaN", "01fff8000000000000", "037ff8"),
    (Type::NUMERIC, "-Infinity", "01", "04fdff03"),
    (Type::NUMERIC, "-1.50", "02effc9b", "0402ff6a"),
    (Type::NUMERIC, "0.0", "03", "030100"),
    (Type::NUMERIC, "0.001", "040ffe14", "030301"),
    (Type::NUMERIC, "12300", "0412032e", "0400300c"),
    (Type::NUMERIC, "Infinity", "05", "04feff03"),
    (Type::NUMERIC, "NaN", "06", "04ffff03"),
    (Type::TEXT, "", "0100", "01"),
    (Type::VARCHAR, "é ", "01c3a92000", "04c3a920"),
    (Type::BPCHAR, "a ", "016100", "036120"),
    (Type::BYTEA, "\\x000102ff", "010101010202ff00", "05000102ff"),
    (
        Type::UUID,
        "00112233-4455-6677-8899-aabbccddeeff",
        "0100112233445566778899aabbccddeeff",
        "1100112233445566778899aabbccddeeff",
    ),
    (Type::DATE, "1999-12-31", "0fff", "02ff"),
    (Type::TIME, "00:00:01", "f20f4240", "040f4240"),
    (Type::TIMESTAMPTZ, "2000-01-01 01:00:01+01", "f20f4240", "040f4240"),
    (Type::INTERVAL, "1 mon 2 days 1 s", "30f20f4240", "0902010202040f4240"),
    (Type::JSONB, "[1,true]", "0106000000020304100205", "0a5b312c20747275655d"),
    (MOOD, "glad", "01bff8000000000000", "033ff8"),
    (Type::INT4.array(), "{}", "010011", "030201"),
    (Type::INT4.array(), "[2:3]={7,NULL}", "0117ff0012", "060202020700"),
];

fn key_of(value: &Value, direction: Direction) -> Vec<u8> {
    let mut key = Vec::new();
    key::write(value, direction, &mut key);
    key
}

fn decode(row: &[u8], ty: Type) -> Result<Vec<(u16, Value)>> {
    let mut columns = Vec::new();
    row::columns(row, |id, cell| cell.decode(ty, &Moods).map(|value| columns.push((id, value))))?;
    Ok(columns)
}

fn directions() -> impl Strategy<Value = Direction> {
    any::<(bool, bool)>().prop_map(|(descending, nulls_first)| Direction { descending, nulls_first })
}

#[test]
fn values_keep_their_bytes() {
    for &(ty, text, key, cell) in GOLDEN {
        let value = value(text, ty);
        assert_eq!(hex(&key_of(&value, Direction::default())), key, "the key of {text}");
        assert_eq!(hex(&row::encode([(5, &value)])), format!("0105{cell}"), "the row of {text}");
    }
}

#[test]
fn nulls_and_directions_keep_their_bytes() {
    let descending = Direction { descending: true, nulls_first: true };
    assert_eq!(key_of(&Value::Null, Direction::default()), [0xff]);
    assert_eq!(key_of(&Value::Null, descending), [0]);
    assert_eq!(hex(&key_of(&Value::text("a"), descending)), "fe9eff");
    assert_eq!(hex(&row::encode([(300, &Value::Null), (1, &Value::Int(0))])), "01ac02000101");
}

#[test]
fn a_long_cell_has_a_longer_length() {
    let long = Value::text("x".repeat(127));
    let row = row::encode([(1, &long), (2, &long)]);
    assert_eq!(hex(&row[..5]), "0101800178");
    assert_eq!(decode(&row, Type::TEXT), Ok(vec![(1, long.clone()), (2, long)]));
}

#[test]
fn a_row_of_another_format_is_refused() {
    assert_eq!(decode(&[2, 1, 0], Type::INT4).unwrap_err().state, SqlState::DATA_CORRUPTED);
}

#[test]
fn a_stub_keeps_its_bytes() {
    let long = Value::text("x".repeat(200));
    let whole = row::encode([(1, &Value::Int(10)), (2, &long), (3, &Value::text("a"))]);
    let (stub, values) = Stub::split(&whole.clone().into(), 100).unwrap();
    let stored = stub.encode();
    assert_eq!(hex(&stored), "00020102c80141f27fa4b0ad47675bc00d81795d31250101020a0200030261");
    // This is all that a gateway of version 0.2.0 makes of it.
    assert_eq!(decode(&stored, Type::TEXT).unwrap_err().state, SqlState::DATA_CORRUPTED);

    let stub = Stub::decode(&stored).unwrap();
    let (mut joined, places) = stub.with_room_for(&stub.pointers).unwrap();
    let [(pointer, start)] = places[..] else { panic!("{places:?}") };
    assert!(pointer.matches(&values[0]) && !pointer.matches(&[b'y'; 200]));
    joined[start..start + pointer.length].copy_from_slice(&values[0]);
    assert_eq!(joined, whole);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn keys_sort_as_values_do((_, values) in typed_values(), direction in directions()) {
        let keys: Vec<_> = values.iter().map(|value| key_of(value, direction)).collect();
        for (a, a_key) in values.iter().zip(&keys) {
            for (b, b_key) in values.iter().zip(&keys) {
                let is_reversed = if a.is_null() || b.is_null() { direction.nulls_first } else { direction.descending };
                prop_assert_eq!(a_key.cmp(b_key), if is_reversed { b.cmp(a) } else { a.cmp(b) });
                prop_assert_eq!(a_key.starts_with(b_key), a == b);
            }
        }
    }

    #[test]
    fn keys_give_back_equal_values((ty, values) in typed_values(), direction in directions()) {
        let key: Vec<_> = values.iter().flat_map(|value| key_of(value, direction)).collect();
        let mut rest = key.as_slice();
        for value in values {
            prop_assert_eq!(key::read(&mut rest, ty, direction, &Moods), Ok(value));
        }
        prop_assert!(rest.is_empty());
    }

    #[test]
    fn rows_give_back_identical_values((ty, values) in typed_values()) {
        let columns = decode(&row::encode((125..).zip(&values)), ty)?;
        prop_assert_eq!(columns.len(), values.len());
        for ((id, read), (expected_id, written)) in columns.iter().zip((125..).zip(&values)) {
            prop_assert!(*id == expected_id && read.is_identical(written), "{read:?} is not {written:?}");
        }
    }

    #[test]
    fn packed_values_come_back_identical((_, values) in typed_values()) {
        let mut bytes = Vec::new();
        packed::write_all(&values, &mut bytes);
        let read = packed::read_all(&bytes)?;
        prop_assert_eq!(read.len(), values.len());
        prop_assert!(read.iter().zip(&values).all(|(read, written)| read.is_identical(written)), "{read:?}");
    }

    #[test]
    fn damage_is_reported_without_a_panic(
        (own, values) in typed_values(),
        other in types(),
        direction in directions(),
        changes in vec(any::<(usize, u8)>(), 0..4),
    ) {
        let damage = |mut bytes: Vec<u8>| {
            let length = bytes.len();
            changes.iter().for_each(|&(position, byte)| bytes[position % length] = byte);
            bytes
        };
        let key = damage(values.iter().flat_map(|value| key_of(value, direction)).collect());
        let row = damage(row::encode((1..).zip(&values)));
        for ty in [own, other] {
            let errors = [key::read(&mut &key[..], ty, direction, &Moods).err(), decode(&row, ty).err()];
            prop_assert!(errors.iter().flatten().all(|error| error.state == SqlState::DATA_CORRUPTED));
        }
    }
}
