//! Replaces small files atomically.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use super::folders::{parent, sync_folder};

/// Replaces the content of a file durably. After a crash or a loss of power, the file has either the old content or
/// the new one.
pub fn replace(file: &Path, content: &[u8]) -> io::Result<()> {
    let beside = file.with_extension("new");
    let mut new = File::create(&beside)?;
    new.write_all(content)?;
    // Synced before the rename, or a crash could leave the name without the content.
    new.sync_all()?;
    fs::rename(&beside, file)?;
    sync_folder(parent(file))
}

#[cfg(test)]
mod tests {
    use std::env;
    use std::process::Command;

    use super::*;

    const FILE: &str = "KV_STORAGE_TEST_REPLACED_FILE";

    #[test]
    fn leftovers_of_a_crash_are_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("a.json");
        fs::write(folder.path().join("a.new"), "a longer leftover").unwrap();
        for content in ["first", "second"] {
            replace(&file, content.as_bytes()).unwrap();
            assert_eq!(fs::read_to_string(&file).unwrap(), content);
        }
    }

    /// Run by the test below, which traces its system calls.
    #[test]
    #[ignore = "started by the test below"]
    fn replaces() {
        replace(Path::new(&env::var_os(FILE).unwrap()), b"content").unwrap();
    }

    #[test]
    fn the_content_is_synced_before_the_rename_and_the_folder_after_it() {
        let folder = tempfile::tempdir().unwrap();
        let calls = folder.path().join("calls");
        let traced = Command::new("strace")
            .args(["-f", "-y", "-qq", "-e", "trace=fsync,?rename,?renameat,?renameat2", "-o"])
            .arg(&calls)
            .arg(env::current_exe().unwrap())
            .args(["--exact", "disk::replaced_file::tests::replaces", "--ignored"])
            .current_dir(folder.path())
            .env(FILE, "a.json")
            .output()
            .unwrap_or_else(|error| panic!("strace: {error}; run dev/setup"));
        assert!(traced.status.success(), "{traced:?}");
        let calls = fs::read_to_string(calls).unwrap();
        let kinds: Vec<bool> = calls.lines().map(|call| call.contains("fsync(")).collect();
        assert_eq!(kinds, [true, false, true], "{calls}");
    }
}
