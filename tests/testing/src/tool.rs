//! Programs of other projects.

use std::path::PathBuf;
use std::process::Command;

/// Returns the folder with a program: the value of `variable`, or what `dev/tool` installs.
///
/// # Panics
/// Panics if it cannot be installed.
#[must_use]
pub fn tool_folder(program: &str, variable: &str) -> PathBuf {
    if let Some(folder) = std::env::var_os(variable) {
        return folder.into();
    }
    let here = std::env::current_dir().unwrap();
    let tool = here.ancestors().map(|folder| folder.join("dev/tool")).find(|tool| tool.exists());
    let output = Command::new(tool.expect("run this in a checkout")).arg(program).output().unwrap();
    let problem = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{problem}Set {variable} to the folder with {program}.");
    String::from_utf8(output.stdout).unwrap().trim_end().into()
}
