//! Exports the keyspace of an etcd or of a KvCluster, and imports it. The files have the rows of [`recovery::etcd`].

mod export;
mod import;

pub use export::export;
pub use import::{abandon, import};

use std::process::ExitCode;

use crate::failure::Failure;
use crate::output::{Format, Object, print};

fn report(format: Format, keys: u64, leases: u64, what: &str, revision: i64) -> Result<ExitCode, Failure> {
    let object = Object::default().with("keys", keys).with("leases", leases).with("revision", revision);
    print(format, object, || format!("{keys} keys and {leases} leases, {what} revision {revision}"))?;
    Ok(ExitCode::SUCCESS)
}
