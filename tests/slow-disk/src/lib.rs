//! Delays the syncs or reads of a process, as a slow disk would, and leaves all its other system calls alone.
//!
//! A seccomp filter hands each such call to this process, which lets it go on after the delay. That works
//! for any language, and needs Linux 5.8 but no privileges. strace would also stop the threads that never sync.

use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use libc::{BPF_ABS, BPF_JEQ, BPF_JMP, BPF_K, BPF_LD, BPF_RET, BPF_W, c_long, sock_filter};

/// The system calls that are delayed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Calls {
    /// `fsync` and `fdatasync`.
    Syncs,
    /// `pread64` and `preadv`, even if the kernel has the data in its cache.
    Reads,
}

/// Calls `spawn` on a thread of its own. These `calls` take `delay` longer in the processes that it starts.
///
/// # Errors
/// Fails if the kernel does not accept the filter.
pub fn spawn_with<T: Send>(calls: Calls, delay: Duration, spawn: impl FnOnce() -> T + Send) -> io::Result<T> {
    // A filter cannot be removed, but only concerns the thread that installs it, and what that thread starts.
    let filtered = || Ok::<_, io::Error>((install_filter(calls)?, spawn()));
    let joined = thread::scope(|threads| threads.spawn(filtered).join());
    let (listener, spawned) = joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    let (listener, (delayed, due)) = (Arc::new(listener), mpsc::channel::<(Instant, u64)>());
    let answering = Arc::clone(&listener);
    thread::spawn(move || {
        while let Some(call) = next_call(&listener) {
            let _ = delayed.send((Instant::now() + delay, call));
        }
    });
    thread::spawn(move || {
        for (due, call) in due {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            resume(&answering, call);
        }
    });
    Ok(spawned)
}

/// Returns the file from which the calls that the filter has stopped are read.
fn install_filter(calls: Calls) -> io::Result<OwnedFd> {
    let (first, second) = match calls {
        Calls::Syncs => (libc::SYS_fsync, libc::SYS_fdatasync),
        Calls::Reads => (libc::SYS_pread64, libc::SYS_preadv),
    };
    let statement = |code: u32, k| sock_filter { code: code as u16, jt: 0, jf: 0, k };
    let skip_if = |call: c_long, jt| sock_filter { jt, ..statement(BPF_JMP | BPF_JEQ | BPF_K, call as u32) };
    let mut filter = [
        // Loads the number of the call.
        statement(BPF_LD | BPF_W | BPF_ABS, 0),
        skip_if(first, 2),
        skip_if(second, 1),
        statement(BPF_RET | BPF_K, libc::SECCOMP_RET_ALLOW),
        statement(BPF_RET | BPF_K, libc::SECCOMP_RET_USER_NOTIF),
    ];
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // Without the second flag, some kernels slow the process down to protect it from speculation.
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // SAFETY: the first call takes no pointers, and the second only reads `program`, which outlives it.
    let listener = unsafe {
        libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1_u64, 0_u64, 0_u64, 0_u64);
        libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program)
    };
    if listener < 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the kernel has just opened this file, and nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(listener as RawFd) })
}

/// Waits for a call, and returns its id. Returns `None` once all processes have ended.
fn next_call(listener: &OwnedFd) -> Option<u64> {
    loop {
        let mut file = libc::pollfd { fd: listener.as_raw_fd(), events: libc::POLLIN, revents: 0 };
        // SAFETY: `file` is one valid element.
        unsafe { libc::poll(&raw mut file, 1, -1) };
        if file.revents & libc::POLLHUP != 0 {
            return None;
        }
        // SAFETY: the structure consists of integers, and the kernel requires that they are zero.
        let mut call: libc::seccomp_notif = unsafe { std::mem::zeroed() };
        // SAFETY: this request fills in a `seccomp_notif`. It fails if a signal has interrupted the call meanwhile.
        if unsafe { libc::ioctl(file.fd, libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut call) } == 0 {
            return Some(call.id);
        }
    }
}

/// Lets a call go on. This does nothing if it was interrupted, or its process has ended.
fn resume(listener: &OwnedFd, id: u64) {
    let flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32;
    let mut answer = libc::seccomp_notif_resp { id, val: 0, error: 0, flags };
    // SAFETY: this request reads a `seccomp_notif_resp`.
    unsafe { libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut answer) };
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;
    use std::process::Command;

    use super::*;

    /// Returns how long `dd` takes to write a byte with these flags.
    fn write(delay: Duration, flags: &str) -> Duration {
        let (folder, start) = (tempfile::tempdir().unwrap(), Instant::now());
        let mut dd = Command::new("dd");
        dd.args(["if=/dev/zero", "of=file", "bs=1", "count=1", "status=none", flags]).current_dir(&folder);
        assert!(spawn_with(Calls::Syncs, delay, || dd.spawn()).unwrap().unwrap().wait().unwrap().success());
        start.elapsed()
    }

    #[test]
    fn only_syncs_are_delayed() {
        let (short, long) = (Duration::from_millis(200), Duration::from_secs(60));
        assert!(write(short, "conv=fsync") >= short);
        assert!(write(short, "conv=fdatasync") >= short);
        assert!(write(long, "conv=notrunc") < long);
    }

    #[test]
    fn reads_are_delayed() {
        let (file, delay) = (tempfile::tempfile().unwrap(), Duration::from_millis(200));
        let read = move || {
            let start = Instant::now();
            file.read_at(&mut [0], 0).map(|_| start.elapsed())
        };
        let reader = spawn_with(Calls::Reads, delay, || thread::spawn(read)).unwrap();
        assert!(reader.join().unwrap().unwrap() >= delay);
    }
}
