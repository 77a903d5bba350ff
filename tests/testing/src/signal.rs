//! Signals for child processes.

use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

/// Sends a signal to a child process. After [`Signal::STOP`], it waits until the process has stopped: only one thread
/// takes the signal, and the others go on serving until that one gets to run.
///
/// # Panics
/// Panics if there is no such child.
pub fn signal(process: u32, signal: Signal) {
    let process = Pid::from_raw(process.cast_signed()).unwrap();
    kill_process(process, signal).unwrap();
    if signal == Signal::STOP {
        let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        retry_on_intr(|| waitid(WaitId::Pid(process), options)).unwrap();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stopped_process_has_stopped() {
        let mut child =
            std::process::Command::new("yes").stdout(std::process::Stdio::null()).spawn().unwrap();
        let stat = format!("/proc/{}/stat", child.id());
        let mut running = 0;
        for _ in 0..100 {
            signal(child.id(), Signal::STOP);
            running += usize::from(!std::fs::read_to_string(&stat).unwrap().contains(") T "));
            signal(child.id(), Signal::CONT);
        }
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(running, 0);
    }
}
