//! Values of every type.

use std::sync::{Arc, LazyLock};

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use sql_types::datetime::{DAY, Date, Interval, Time, TimeZone, Timestamp};
use sql_types::{Context, Label, Names, NoNames, Oid, Result, Scalar, Type, Value, text};

pub const MOOD: Type = Type::of(Scalar::Enum(20_000));

/// A catalog with one enum.
pub struct Moods;

impl Names for Moods {
    fn labels(&self, _: Oid) -> &[Arc<Label>] {
        static LABELS: LazyLock<[Arc<Label>; 4]> = LazyLock::new(|| {
            [("sad", -1.0), ("calm", 0.0), ("glad", 1.5), ("elated", 2.0)]
                .map(|(name, order)| Arc::new(Label { name: name.to_owned(), order }))
        });
        &*LABELS
    }

    fn enum_name(&self, _: Oid) -> Option<&str> {
        Some("mood")
    }

    fn name_of(&self, _: Scalar, _: Oid) -> Option<String> {
        None
    }

    fn oid_of(&self, kind: Scalar, name: &str) -> Result<Oid> {
        NoNames.oid_of(kind, name)
    }
}

pub fn context() -> Context<'static> {
    static UTC: TimeZone = TimeZone::UTC;
    Context {
        names: &Moods,
        time_zone: &UTC,
        now: Timestamp(0),
        extra_float_digits: 1,
        has_iso_intervals: false,
    }
}

pub fn value(text: &str, ty: Type) -> Value {
    text::parse(text, ty, context()).unwrap()
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Returns the types that columns can have.
pub fn types() -> impl Strategy<Value = Type> {
    let scalars = Type::built_in().filter(|ty| ![Type::UNKNOWN, Type::RECORD, Type::VOID].contains(ty));
    select(scalars.chain([MOOD]).flat_map(|ty| [ty, ty.array()]).collect::<Vec<_>>())
}

/// Returns a type, and some of its values. They come from small sets, so that many are equal or nearly so.
pub fn typed_values() -> impl Strategy<Value = (Type, Vec<Value>)> {
    types().prop_flat_map(|ty| (Just(ty), vec(nullable(ty), 8)))
}

fn nullable(ty: Type) -> BoxedStrategy<Value> {
    prop_oneof![1 => Just(Value::Null), 9 => values(ty)].boxed()
}

fn values(ty: Type) -> BoxedStrategy<Value> {
    let parsed = |pattern: &'static str| pattern.prop_map(move |text| value(&text, ty)).boxed();
    let element = Type::of(ty.scalar);
    match ty.scalar {
        _ if ty.is_array => (-1..2, vec(nullable(element), 0..3))
            .prop_filter_map("too large", |(first, all)| {
                Value::try_array_from(first, all.into_iter().map(Ok)).ok()
            })
            .boxed(),
        Scalar::Bool => parsed("[tf]"),
        Scalar::Int2 => integers(16).prop_map(Value::Int).boxed(),
        Scalar::Int4 => integers(32).prop_map(Value::Int).boxed(),
        Scalar::Int8 => integers(64).prop_map(Value::Int).boxed(),
        Scalar::Float4 => (prop::num::f32::ANY).prop_map(|number| Value::Float(number.into())).boxed(),
        Scalar::Float8 => prop::num::f64::ANY.prop_map(Value::Float).boxed(),
        Scalar::Numeric => parsed("-?[019]{1,4}(\\.[019]{0,4})?(e-?[0-9]{1,3})?|-?[01]\\.0{0,2}|-?inf|nan"),
        Scalar::Text | Scalar::Varchar | Scalar::Bpchar | Scalar::Name => {
            parsed("[\x01\x02 a\"\\\\,{é]{0,3}|null")
        }
        Scalar::Char => any::<u8>().prop_map(Value::from_char).boxed(),
        Scalar::Bytea => parsed("\\\\x(00|01|02|ff){0,3}"),
        Scalar::Inet => parsed("(1?[0-9]\\.){3}[0-9](/[12]?[0-9])?|[01f]{1,4}::[01f](/[1-9][0-9]?)?"),
        Scalar::Cidr => parsed("1?[0-9]\\.[0-9]/(16|24|32)|[01f]{1,4}::/[2-9][0-9]"),
        Scalar::Uuid => parsed("(00|ff){16}"),
        Scalar::Date => integers(22).prop_map(|days| Value::Date(Date(days as i32))).boxed(),
        Scalar::Time => (0..=DAY).prop_map(|micros| Value::Time(Time(micros))).boxed(),
        Scalar::Timestamp | Scalar::TimestampTz => {
            let finite = integers(58).prop_map(|micros| Value::Timestamp(Timestamp(micros)));
            prop_oneof![4 => finite, 1 => parsed("-?infinity")].boxed()
        }
        Scalar::Interval => {
            let finite = (integers(32), integers(32), integers(60)).prop_map(|(months, days, micros)| {
                Value::Interval(Interval { months: months as i32, days: days as i32, micros })
            });
            prop_oneof![finite, parsed("-?(1 mon|30 days|720 hours|infinity)")].boxed()
        }
        Scalar::Json | Scalar::Jsonb => {
            parsed(r#"null|true|-?1(\.0)?|"a?"|\[(1|"a"|\[\]|1,2)?\]|\{("[ab]":[12](,"aa":\{\})?)?\}"#)
        }
        Scalar::Enum(_) => parsed("sad|calm|glad|elated"),
        Scalar::Int2Vector | Scalar::OidVector => parsed("([12] ){0,3}"),
        _ => any::<u32>().prop_map(|oid| Value::Int(oid.into())).boxed(),
    }
}

/// Returns integers of up to `bits` bits. Many are next to a power of two, where encodings change their length.
fn integers(bits: u32) -> impl Strategy<Value = i64> {
    let base = prop_oneof![any::<i64>(), Just(i64::MIN), Just(i64::MAX)];
    (base, 64 - bits..64, -1..=1_i64).prop_map(move |(base, shift, offset)| {
        (base >> shift).saturating_add(offset).clamp(i64::MIN >> (64 - bits), i64::MAX >> (64 - bits))
    })
}
