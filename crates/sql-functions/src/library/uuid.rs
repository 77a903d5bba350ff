//! Functions that make UUIDs and take them apart.

use sql_types::datetime::Timestamp;
use sql_types::{Error, Result, Value};

use super::slots::{INT2, UUID};
use crate::{Call, Function};

pub(super) const FUNCTIONS: &[Function] = &[
    Function::scalar("gen_random_uuid", &[], UUID, version_4).volatile(),
    Function::scalar("uuidv4", &[], UUID, version_4).volatile(),
    Function::scalar("uuidv7", &[], UUID, version_7).volatile(),
    Function::scalar("uuid_extract_version", &[UUID], INT2, extract_version),
];

/// Returns a UUID whose second half is random.
fn uuid(call: Call<'_>, first_half: u64, version: u8) -> Value {
    let mut bytes = ((u128::from(first_half) << 64) | u128::from(call.environment.random())).to_be_bytes();
    bytes[6] = (bytes[6] & 0x0f) | (version << 4);
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    Value::Uuid(bytes)
}

fn version_4(call: Call<'_>, _: &[Value]) -> Result<Value> {
    Ok(uuid(call, call.environment.random(), 4))
}

/// Begins with the milliseconds since 1970. The twelve bits after the version are a fraction of a millisecond.
fn version_7(call: Call<'_>, _: &[Value]) -> Result<Value> {
    let micros = call.environment.clock_time().0.abs_diff(Timestamp::UNIX_EPOCH.0);
    Ok(uuid(call, ((micros / 1000) << 16) | (micros % 1000 * 4096 / 1000), 7))
}

fn extract_version(_: Call<'_>, arguments: &[Value]) -> Result<Value> {
    match arguments[0] {
        Value::Uuid(bytes) if bytes[8] >> 6 == 0b10 => Ok(Value::Int((bytes[6] >> 4).into())),
        Value::Uuid(_) => Ok(Value::Null),
        _ => Err(Error::internal("a value is not a UUID")),
    }
}
