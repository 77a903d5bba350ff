//! `kv-node`: runs a KvCluster node, or three of them for development.

use std::fmt::Display;
use std::io::Write;
use std::process::ExitCode;

use node::command::command_line::{self, Invocation, Refused};
use node::command::{dev, run};
use node::config::reference;
use node::process::{Termination, create_private_files, start_log};

/// Requests are allocated on one thread and freed on another, which is slow with the allocator of the C library. This
/// one also replaces `malloc` and `new`, for RocksDB.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    create_private_files();
    let environment = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    match command_line::read(std::env::args_os(), environment) {
        Ok(Invocation::Run(effective)) => {
            start_log(&effective.config);
            end(run::run(effective.config))
        }
        Ok(Invocation::Dev { data, ports, tls, common }) => {
            start_log(&common.config);
            end(dev::run(&data, ports, tls, &common.config))
        }
        Ok(Invocation::PrintConfig(effective)) => show(&effective),
        Ok(Invocation::Reference) => show(&reference()),
        Err(refused) => refuse(refused),
    }
}

/// Prints to standard output, which may be closed.
fn show(text: &impl Display) -> ExitCode {
    let _ = write!(std::io::stdout(), "{text}");
    ExitCode::SUCCESS
}

fn end(ended: Result<(), Termination>) -> ! {
    run::exit(ended.map_or_else(|termination| termination.exit_code.into(), |()| 0))
}

fn refuse(refused: Refused) -> ExitCode {
    if refused.is_help() {
        if let Refused::CommandLine(help) = refused {
            // Standard output may be closed.
            let _ = help.print();
        }
        return ExitCode::SUCCESS;
    }
    let (message, path) = match refused {
        Refused::CommandLine(error) => (error.to_string(), None),
        Refused::Configuration { error, termination_log } => (error.to_string(), termination_log),
    };
    let _ = writeln!(std::io::stderr(), "kv-node: {}", message.trim_end());
    let termination = Termination::new(store::replica::ExitCode::Configuration, message, None);
    termination.write(path.as_deref());
    ExitCode::from(termination.exit_code)
}
