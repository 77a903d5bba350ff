//! `kv-operator`: manages KvClusters on Kubernetes.

use std::io::{self, ErrorKind, Write};
use std::process::ExitCode;

use clap::Parser;
use operator::helm_test::{self, HelmTestOptions};
use operator::options::{Command, CrdOptions, Options, RunOptions};
use operator::{crd, logging, run};

fn main() -> ExitCode {
    match Options::parse().command {
        Command::Run(options) => run(options),
        Command::Crd(options) => print_crd(options),
        Command::HelmTest(options) => helm_test(options),
    }
}

fn run(options: RunOptions) -> ExitCode {
    if let Err(error) = logging::start(&options.log_level, options.log_format) {
        return refused(&format!("--log-level {}: {error}", options.log_level));
    }
    // The second thread renews the lease while the first one is busy.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => return refused(&format!("cannot start the runtime: {error}")),
    };
    let ended = runtime.block_on(run::run(options));
    // Remaining tasks are not awaited: without the lease they cannot change anything.
    runtime.shutdown_background();
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(%error, "ended");
            ExitCode::FAILURE
        }
    }
}

fn print_crd(options: CrdOptions) -> ExitCode {
    let text = if options.reference { Ok(crd::reference(options.kind)) } else { crd::yaml(options.kind) };
    match text.map(|text| io::stdout().write_all(text.as_bytes())) {
        Err(error) => refused(&error.to_string()),
        // A reader such as "head" may leave early.
        Ok(Err(error)) if error.kind() != ErrorKind::BrokenPipe => {
            refused(&format!("cannot write the output: {error}"))
        }
        Ok(_) => ExitCode::SUCCESS,
    }
}

fn helm_test(options: HelmTestOptions) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return refused(&format!("cannot start the runtime: {error}")),
    };
    // The verdict is the last line of the output, and also the exit code.
    match runtime.block_on(helm_test::run(options)) {
        Ok(()) => {
            helm_test::say(format_args!("PASSED"));
            ExitCode::SUCCESS
        }
        Err(failure) => {
            helm_test::say(format_args!("FAILED: {failure}"));
            ExitCode::FAILURE
        }
    }
}

fn refused(why: &str) -> ExitCode {
    // If that fails, only the exit code is left.
    let _ = writeln!(io::stderr(), "kv-operator: {why}");
    ExitCode::FAILURE
}
