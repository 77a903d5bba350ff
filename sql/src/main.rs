//! kv-sql, the gateway that speaks the protocol of PostgreSQL.
fn main() {}
