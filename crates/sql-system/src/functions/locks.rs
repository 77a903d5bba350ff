//! The functions on advisory locks, and those that tell who waits for whom.

use sql_functions::{AdvisoryCall, Body, Call, Function, Slot};
use sql_types::{Result, Type, Value};

use super::{BOOL, INT4, INT8};

const VOID: Slot = Slot::Is(Type::VOID);
const INT4_ARRAY: Slot = Slot::Is(Type::INT4.array());

const fn lock(is_shared: bool, waits: bool, outlasts: bool) -> AdvisoryCall {
    AdvisoryCall::Lock { is_shared, waits, outlasts }
}

const fn advisory(name: &'static str, parameters: &'static [Slot], call: AdvisoryCall) -> Function {
    let is_void = matches!(call, AdvisoryCall::Lock { waits: true, .. } | AdvisoryCall::UnlockAll);
    Function::new(name, parameters, if is_void { VOID } else { BOOL }, Body::Advisory(call)).volatile()
}

/// Returns the functions that name a lock by these parameters.
const fn named_by(key: &'static [Slot]) -> [Function; 10] {
    [
        advisory("pg_advisory_lock", key, lock(false, true, true)),
        advisory("pg_advisory_lock_shared", key, lock(true, true, true)),
        advisory("pg_try_advisory_lock", key, lock(false, false, true)),
        advisory("pg_try_advisory_lock_shared", key, lock(true, false, true)),
        advisory("pg_advisory_xact_lock", key, lock(false, true, false)),
        advisory("pg_advisory_xact_lock_shared", key, lock(true, true, false)),
        advisory("pg_try_advisory_xact_lock", key, lock(false, false, false)),
        advisory("pg_try_advisory_xact_lock_shared", key, lock(true, false, false)),
        advisory("pg_advisory_unlock", key, AdvisoryCall::Unlock { is_shared: false }),
        advisory("pg_advisory_unlock_shared", key, AdvisoryCall::Unlock { is_shared: true }),
    ]
}

pub(super) static BY_BIGINT: &[Function] = &named_by(&[INT8]);
pub(super) static BY_PAIR: &[Function] = &named_by(&[INT4, INT4]);

pub(super) static FUNCTIONS: &[Function] = &[
    advisory("pg_advisory_unlock_all", &[], AdvisoryCall::UnlockAll),
    Function::new(
        "pg_blocking_pids",
        &[INT4],
        INT4_ARRAY,
        Body::Asking(|call, a| Box::pin(blocking_pids(call, a))),
    )
    .volatile(),
    Function::new(
        "pg_isolation_test_session_is_blocked",
        &[INT4, INT4_ARRAY],
        BOOL,
        Body::Asking(|call, a| Box::pin(is_blocked_by_any(call, a))),
    )
    .volatile(),
];

async fn blockers(call: Call<'_>, process_id: &Value) -> Result<impl Iterator<Item = Value> + use<>> {
    let blockers = call.environment.blockers(process_id.as_int()? as i32).await?;
    Ok(blockers.into_iter().map(|blocker| Value::Int(blocker.into())))
}

async fn blocking_pids(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    Value::try_array(blockers(call, &arguments[0]).await?.map(Ok))
}

async fn is_blocked_by_any(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    let is_meant =
        |blocker: Value| matches!(&arguments[1], Value::Array(meant) if meant.elements.contains(&blocker));
    Ok(Value::Bool(blockers(call, &arguments[0]).await?.any(is_meant)))
}
