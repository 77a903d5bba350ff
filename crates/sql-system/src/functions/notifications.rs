//! The functions for `LISTEN` and `NOTIFY`.

use sql_functions::{Body, Call, Function, Rows, Slot};
use sql_types::{Result, Type, Value};

use super::TEXT;

pub(super) static FUNCTIONS: &[Function] = &[
    Function::scalar("pg_notify", &[TEXT, TEXT], Slot::Is(Type::VOID), notify).volatile().called_on_null(),
    Function::new("pg_listening_channels", &[], TEXT, Body::Set(channels)).stable(),
    Function::scalar("pg_notification_queue_usage", &[], Slot::Is(Type::FLOAT8), usage).volatile(),
];

fn notify(call: Call<'_>, arguments: &[Value]) -> Result<Value> {
    // NULL counts as an empty text.
    let text = |at: usize| arguments[at].as_text().unwrap_or_default();
    call.environment.notify(text(0), text(1)).map(|()| Value::text(""))
}

fn channels(call: Call<'_>, _: &[Value]) -> Result<Rows> {
    Ok(Box::new(call.environment.channels().into_iter().map(|channel| Ok(Value::text(channel)))))
}

fn usage(call: Call<'_>, _: &[Value]) -> Result<Value> {
    Ok(Value::Float(call.environment.notification_queue_usage()))
}
