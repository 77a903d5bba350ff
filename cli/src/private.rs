//! Keeps the data that kvctl stores from the other users of the machine.

use rustix::fs::Mode;

/// Makes all files and folders private to their owner that this process and its children create from now on. That
/// includes those which libraries create.
pub fn create_only_private_files() {
    let others = Mode::RWXG | Mode::RWXO;
    rustix::process::umask(rustix::process::umask(others) | others);
}
