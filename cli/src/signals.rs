//! The signals that ask `kvctl` to stop.

use std::future::poll_fn;
use std::task::Poll;

use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use crate::failure::Failure;

/// Catches SIGINT, SIGTERM and SIGHUP from its creation on.
pub struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    pub fn catch() -> Result<Self, Failure> {
        let hangup = (!is_ignored(Signal::HUP)).then_some(Signal::HUP);
        let catch = |signal: Signal| match unix::signal(SignalKind::from_raw(signal.as_raw())) {
            Ok(stream) => Ok((signal, stream)),
            Err(error) => Err(Failure::local("catching signals", error)),
        };
        [Signal::INT, Signal::TERM].into_iter().chain(hangup).map(catch).collect::<Result<_, _>>().map(Self)
    }

    pub async fn next(&mut self) -> Signal {
        poll_fn(|context| {
            let caught = self
                .0
                .iter_mut()
                .find_map(|(signal, stream)| stream.poll_recv(context).is_ready().then_some(*signal));
            caught.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// Returns true if this process ignores a signal, as under `nohup`. Only Linux tells.
fn is_ignored(signal: Signal) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask =
        status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask & (1 << (signal.as_raw() - 1)) != 0)
}
