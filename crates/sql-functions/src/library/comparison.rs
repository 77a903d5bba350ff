//! The six comparisons, and the functions that work on values of any type.

use sql_types::{Result, Scalar, Type, Value, bail};

use crate::Slot::{self, Any, AnyArray, AnyEnum, Is};
use crate::{Call, Function};

/// Declares the comparisons of one pair of types.
const fn six(sides: &'static [Slot]) -> [Function; 6] {
    const BOOL: Slot = Is(Type::BOOL);
    [
        Function::scalar("=", sides, BOOL, |_, a| Ok(Value::Bool(a[0] == a[1]))),
        Function::scalar("<>", sides, BOOL, |_, a| Ok(Value::Bool(a[0] != a[1]))),
        Function::scalar("<", sides, BOOL, |_, a| Ok(Value::Bool(a[0] < a[1]))),
        Function::scalar("<=", sides, BOOL, |_, a| Ok(Value::Bool(a[0] <= a[1]))),
        Function::scalar(">", sides, BOOL, |_, a| Ok(Value::Bool(a[0] > a[1]))),
        Function::scalar(">=", sides, BOOL, |_, a| Ok(Value::Bool(a[0] >= a[1]))),
    ]
}

/// Declares the comparisons of each type on the left with each type in its brackets.
macro_rules! comparisons {
    ($($left:ident [$($right:ident)+])+) => {
        [$($(six(&[Is(Type::$left), Is(Type::$right)]),)+)+ six(&[AnyArray, AnyArray]), six(&[AnyEnum, AnyEnum])]
    };
}

/// Resolution casts both sides to one type where their values could not be compared otherwise.
pub(super) const OPERATORS: &[Function] = comparisons! {
    INT4 [INT4 INT8 INT2]
    INT8 [INT4 INT8 INT2]
    INT2 [INT4 INT8 INT2]
    TEXT [TEXT NAME]
    NAME [TEXT NAME]
    FLOAT4 [FLOAT4 FLOAT8]
    FLOAT8 [FLOAT4 FLOAT8]
    DATE [DATE TIMESTAMP TIMESTAMPTZ]
    TIMESTAMP [DATE TIMESTAMP TIMESTAMPTZ]
    TIMESTAMPTZ [DATE TIMESTAMP TIMESTAMPTZ]
    BOOL [BOOL]
    NUMERIC [NUMERIC]
    BPCHAR [BPCHAR]
    CHAR [CHAR]
    BYTEA [BYTEA]
    UUID [UUID]
    INET [INET]
    TIME [TIME]
    INTERVAL [INTERVAL]
    JSONB [JSONB]
    OID [OID]
    OIDVECTOR [OIDVECTOR]
    RECORD [RECORD]
}
.as_flattened();

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar("num_nulls", &[Any], Is(Type::INT4), |_, a| count(a, true)).variadic().called_on_null(),
    Function::scalar("num_nonnulls", &[Any], Is(Type::INT4), |_, a| count(a, false))
        .variadic()
        .called_on_null(),
    Function::scalar("enum_first", &[AnyEnum], AnyEnum, |call, _| end(call, labels(call).next()))
        .called_on_null()
        .stable(),
    Function::scalar("enum_last", &[AnyEnum], AnyEnum, |call, _| end(call, labels(call).last()))
        .called_on_null()
        .stable(),
    Function::scalar("enum_range", &[AnyEnum], AnyArray, |call, _| {
        enum_range(call, &[Value::Null, Value::Null])
    })
    .called_on_null()
    .stable(),
    Function::scalar("enum_range", &[AnyEnum, AnyEnum], AnyArray, enum_range).called_on_null().stable(),
];

fn count(arguments: &[Value], nulls: bool) -> Result<Value> {
    Ok(Value::Int(arguments.iter().filter(|argument| argument.is_null() == nulls).count() as i64))
}

/// Returns the values of the enum that the result is made of.
fn labels(call: Call<'_>) -> impl Iterator<Item = Value> {
    let labels = match call.result.scalar {
        Scalar::Enum(oid) => call.environment.context().names.labels(oid),
        _ => &[],
    };
    labels.iter().cloned().map(Value::Enum)
}

/// Fails for a label that the transaction has added.
fn usable(call: Call<'_>, value: Value) -> Result<Value> {
    match (&value, call.result.scalar) {
        (Value::Enum(label), Scalar::Enum(oid)) => call.environment.context().names.enum_value(oid, label),
        _ => Ok(value),
    }
}

fn end(call: Call<'_>, label: Option<Value>) -> Result<Value> {
    let Some(label) = label else { bail!(OBJECT_NOT_IN_PREREQUISITE_STATE, "enum contains no values") };
    usable(call, label)
}

/// A bound that is NULL is open. For the upper one that follows from the order of values.
fn enum_range(call: Call<'_>, bounds: &[Value]) -> Result<Value> {
    let labels =
        labels(call).filter(|label| (bounds[0].is_null() || *label >= bounds[0]) && *label <= bounds[1]);
    Value::try_array_from(1, labels.map(|label| usable(call, label)))
}
