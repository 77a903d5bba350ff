//! The text and the binary format of the protocol.

use proptest::collection::vec;
use proptest::prelude::*;
use sql_types::{SqlState, Type, Value, binary, text};

use crate::samples::{context, hex, typed_values, types, value};

fn binary_of(value: &Value, ty: Type) -> Vec<u8> {
    let mut bytes = Vec::new();
    binary::write(value, ty, context(), &mut bytes).unwrap();
    bytes
}

/// The expected bytes are those of PostgreSQL's `numeric_send` and its like.
#[test]
fn values_have_the_bytes_of_postgresql() {
    for (ty, text, bytes) in [
        (Type::NUMERIC, "0.00", "0000000000000002"),
        (Type::NUMERIC, "-12345.678", "0003000140000003000109291a7c"),
        (Type::NUMERIC, "0.00001", "0001fffe0000000503e8"),
        (Type::NUMERIC, "1e8", "00010002000000000001"),
        (Type::NUMERIC, "NaN", "00000000c0000000"),
        (Type::INTERVAL, "1 mon 2 days 3 us", "00000000000000030000000200000001"),
        (Type::JSONB, "[]", "015b5d"),
        (Type::CHAR, "\\377", "ff"),
        (Type::INT2.array(), "{}", "000000000000000000000015"),
        (Type::INT2.array(), "{7,NULL}", "0000000100000001000000150000000200000001000000020007ffffffff"),
        (Type::INT2VECTOR, "", "0000000100000000000000150000000000000000"),
    ] {
        assert_eq!(hex(&binary_of(&value(text, ty), ty)), bytes, "{text}");
    }
}

#[test]
fn wrong_bytes_are_refused() {
    let two_dimensions = [0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 23];
    for (ty, bytes, state) in [
        (Type::INT4, &[0, 1][..], SqlState::PROTOCOL_VIOLATION),
        (Type::INT2, &[0, 0, 1], SqlState::INVALID_BINARY_REPRESENTATION),
        (Type::TEXT, b"a\0", SqlState::CHARACTER_NOT_IN_REPERTOIRE),
        (Type::TEXT, b"\xc3(", SqlState::CHARACTER_NOT_IN_REPERTOIRE),
        (Type::NUMERIC, &[0, 1, 0, 0, 0, 0, 0, 0, 0x27, 0x10], SqlState::INVALID_BINARY_REPRESENTATION),
        (Type::INT4.array(), &two_dimensions, SqlState::FEATURE_NOT_SUPPORTED),
        (Type::INT8.array(), &two_dimensions, SqlState::DATATYPE_MISMATCH),
    ] {
        assert_eq!(binary::parse(bytes, ty, context()).unwrap_err().state, state, "{bytes:?}");
    }
}

#[test]
fn a_short_text_cannot_make_a_huge_array() {
    let text = format!("{{{}1}}", "1,".repeat(Value::max_bytes() / size_of::<Value>()));
    let error = text::parse(&text, Type::BOOL.array(), context()).unwrap_err();
    assert_eq!(error.state, SqlState::PROGRAM_LIMIT_EXCEEDED);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn both_formats_give_back_identical_values((ty, values) in typed_values()) {
        for value in values.iter().filter(|value| !value.is_null()) {
            let text = text::format(value, ty, context())?;
            prop_assert!(text::parse(&text, ty, context())?.is_identical(value), "{text}");
            prop_assert!(binary::parse(&binary_of(value, ty), ty, context())?.is_identical(value), "{text}");
        }
    }

    #[test]
    fn any_text_is_read_without_a_panic(ty in types(), text in "([-+_.eExob019é{}\\[\\]:=,\"\\\\ ]|9{19}){0,12}") {
        let error = text::parse(&text, ty, context()).err();
        prop_assert!(error.is_none_or(|error| error.state != SqlState::INTERNAL_ERROR));
    }

    #[test]
    fn damaged_bytes_give_an_error_or_a_value_with_a_text(
        (ty, values) in typed_values(),
        changes in vec(any::<(usize, u8)>(), 1..3),
    ) {
        for mut bytes in values.iter().map(|value| binary_of(value, ty)).filter(|bytes| !bytes.is_empty()) {
            let length = bytes.len();
            changes.iter().for_each(|&(position, byte)| bytes[position % length] = byte);
            if let Ok(value) = binary::parse(&bytes, ty, context()) {
                prop_assert!(text::format(&value, ty, context()).is_ok());
            }
        }
    }
}
