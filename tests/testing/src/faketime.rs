//! Gives a process a wrong clock.

use crate::NodeProcess;

/// Returns the variables that load libfaketime for the wall clock. The caller adds those that set the time.
#[must_use]
pub fn faketime() -> Vec<(String, String)> {
    let folders = std::fs::read_dir("/usr/lib").unwrap().map(|entry| entry.unwrap().path());
    let mut paths =
        folders.chain(["/usr/lib".into()]).map(|folder| folder.join("faketime/libfaketimeMT.so.1"));
    let library = paths.find(|path| path.exists()).expect("libfaketime is missing: run dev/setup tests");
    [("LD_PRELOAD", library.to_str().unwrap()), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

impl NodeProcess {
    /// Restarts the node with a wall clock that these variables of libfaketime set.
    pub async fn restart_with_faketime(&mut self, variables: &[(&str, &str)]) {
        let variables = variables.iter().map(|&(name, value)| (name.to_owned(), value.to_owned()));
        self.options.environment = faketime().into_iter().chain(variables).collect();
        self.stop().await;
        self.start();
        self.wait_live().await;
    }
}
