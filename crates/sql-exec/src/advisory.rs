//! The functions on advisory locks.

use sql_catalog::{IfLocked, RowMode, keys};
use sql_functions::AdvisoryCall;
use sql_types::{Error, Notice, Result, Severity, SqlState, Value};

use crate::context::Context;

/// Calls one with its arguments, none of which is NULL.
pub(crate) async fn call(function: AdvisoryCall, arguments: &[Value], cx: &mut Context<'_>) -> Result<Value> {
    let database = cx.transaction.catalog().current_database().map_or(0, |database| database.id);
    let key = || {
        let bits = match arguments {
            [one] => one.as_int()?.cast_unsigned(),
            [high, low] => high.as_int()?.cast_unsigned() << 32 | u64::from(low.as_int()? as u32),
            _ => return Err(Error::internal("an advisory lock has no key")),
        };
        Ok(keys::advisory_lock(database, arguments.len() as u8, bits))
    };
    let mode = |is_shared| if is_shared { RowMode::Share } else { RowMode::Update };
    // A `void` is not NULL, and its text is empty.
    let void = || Value::text("");
    Ok(match function {
        AdvisoryCall::Lock { is_shared, waits, outlasts } => {
            let if_locked = if waits { IfLocked::Wait } else { IfLocked::Fail };
            let is_taken = cx.transaction.lock_advisory(key()?, mode(is_shared), if_locked, outlasts).await?;
            if waits { void() } else { Value::Bool(is_taken) }
        }
        AdvisoryCall::Unlock { is_shared } => {
            let was_held = cx.transaction.session_locks().unlock_for_session(key()?, mode(is_shared));
            if !was_held {
                let message = format!(
                    "you don't own a lock of type {}Lock",
                    if is_shared { "Share" } else { "Exclusive" }
                );
                cx.environment.warn(Notice::new(Severity::Warning, SqlState("01000"), message));
            }
            Value::Bool(was_held)
        }
        AdvisoryCall::UnlockAll => {
            cx.transaction.session_locks().unlock_all_for_session();
            void()
        }
    })
}
