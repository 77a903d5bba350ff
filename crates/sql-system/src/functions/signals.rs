//! The functions that wait, and those that stop sessions.

use sql_functions::{Body, Call, Function, Signal, Slot};
use sql_types::{Result, Type, Value, bail};

use super::{BOOL, INT4};

pub(super) static FUNCTIONS: &[Function] = &[
    Function::new("pg_sleep", &[Slot::Is(Type::FLOAT8)], Slot::Is(Type::VOID), Body::Sleep).volatile(),
    Function::new(
        "pg_cancel_backend",
        &[INT4],
        BOOL,
        Body::Asking(|call, a| Box::pin(send(call, a, Signal::Cancel))),
    )
    .volatile(),
    Function::new(
        "pg_terminate_backend",
        &[INT4],
        BOOL,
        Body::Asking(|call, a| Box::pin(send(call, a, Signal::Terminate))),
    )
    .volatile(),
];

async fn send(call: Call<'_>, arguments: &[Value], signal: Signal) -> Result<Value> {
    let process_id = arguments[0].as_int()? as i32;
    // A session only looks at its signals when it waits, and this statement may end before that.
    match signal {
        _ if process_id != call.environment.process_id() => {
            call.environment.signal(process_id, signal).await.map(Value::Bool)
        }
        Signal::Cancel => bail!(QUERY_CANCELED, "canceling statement due to user request"),
        Signal::Terminate => bail!(ADMIN_SHUTDOWN, "terminating connection due to administrator command"),
    }
}
