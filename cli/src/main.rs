//! `kvctl`, the command-line client of KvCluster.

mod access;
mod admin;
mod args;
mod backup;
mod batch;
mod bytes;
mod certs;
mod cluster;
mod connection;
mod data;
mod destination;
mod etcd_keyspace;
mod failure;
mod keep_alive;
mod lock;
mod moment;
mod output;
mod placement;
mod private;
mod ranges;
mod recover;
mod recovery_group;
mod regions;
mod restore;
mod retry;
mod rules;
mod script;
mod settings;
mod signals;
mod tolerance;
mod transfer;
mod txn;
mod values;
mod watch;

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser};

use args::{Args, Command};
use failure::Failure;

fn main() -> ExitCode {
    if std::env::args_os().next().is_some_and(|name| name == lock::guard::NAME) {
        return block_on(lock::guard::run(Parser::parse()));
    }
    let args = match settings::apply(Args::command()) {
        Ok(command) => Args::from_arg_matches(&command.get_matches()).unwrap_or_else(|error| error.exit()),
        Err(failure) => return failure.report(),
    };
    block_on(run(args))
}

fn block_on(command: impl Future<Output = Result<ExitCode, Failure>>) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return Failure::local("starting", error).report(),
    };
    let result = runtime.block_on(command);
    // A thread may still be waiting for the reader of the output.
    runtime.shutdown_background();
    result.unwrap_or_else(|failure| failure.report())
}

async fn run(mut args: Args) -> Result<ExitCode, Failure> {
    args.read_endpoints()?;
    args.prefer_socket()?;
    let Args { connection, output, hex, command } = args;
    let format = output::Format { json: output == args::Output::Json, hex };
    match command {
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Args::command(), "kvctl", &mut script);
            output::raw(&script)?;
            Ok(ExitCode::SUCCESS)
        }
        Command::Certs(certs) => certs::make(&certs, format),
        Command::Admin(admin) => admin::run(admin, &connection.admin_dialer()?, format).await,
        Command::Access(access) => access::run(access, &connection.admin_dialer()?, format).await,
        Command::Ranges(ranges) => ranges::run(ranges, &connection.admin_dialer()?, format).await,
        Command::Backup(backup) => backup::run(backup, &connection, format).await,
        Command::Restore(restore) => restore::run(restore, &connection, format).await,
        Command::Recover(recover) => recover::run(recover, &connection.admin_dialer()?, format).await,
        Command::Get(get) => data::get(&connection, format, get).await,
        Command::Put(put) => data::put(&connection, format, put).await,
        Command::Cas(cas) => data::cas(&connection, format, cas).await,
        Command::Del { key } => data::delete(&connection, format, &key).await,
        Command::DelRange(span) => data::delete_range(&connection, format, span).await,
        Command::Scan(scan) => data::scan(&connection, format, scan).await,
        Command::Write { file } => data::write(&connection, format, file).await,
        Command::Txn(txn) => txn::run(&connection, format, txn).await,
        Command::Settle { write } => data::settle(&connection, format, write).await,
        Command::Watch(watch) => watch::run(&connection, format, watch).await,
        Command::KeepAlive(lease) => keep_alive::run(&connection, format, lease).await,
        Command::Lock(lock) => lock::run(&connection, format, lock).await,
        Command::Status(admin) => cluster::status(&connection, &admin.list, format).await,
        Command::Members => cluster::members(&connection, format).await,
        Command::Export { folder, etcd: false } => transfer::export(&connection, format, &folder).await,
        Command::Export { folder, etcd: true } => transfer::etcd::export(&connection, format, &folder).await,
        Command::Import { folder, etcd, endpoints, .. } => match folder {
            Some(folder) if etcd => {
                transfer::etcd::import(&connection, &endpoints.list, format, &folder).await
            }
            Some(folder) => transfer::import(&connection, format, &folder).await,
            None => transfer::etcd::abandon(&connection, &endpoints.list, format).await,
        },
    }
}
