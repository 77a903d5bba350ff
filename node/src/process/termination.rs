//! Records why a process exits: an exit code, and a JSON file where Kubernetes and the operator look for it.

use std::fs;
use std::path::{Path, PathBuf};

use raft::DiskId;
use serde::{Deserialize, Serialize};
use storage::engine::EngineError;
use storage::log_store::LogStoreError;
use store::command::effects::DecodeError;
use store::range::{ApplyFault, StateError};
use store::replica::{ExitCode, StoreFault};
use store::snapshot::InstallError;

use crate::hex;
use crate::store_loop::Fault;
use storage_rocks::disk::replace;

/// The default path in Kubernetes.
const DEFAULT_LOG: &str = "/dev/termination-log";
/// The maximum length of a message in bytes. Kubernetes reads 4096 bytes of the file.
const MAX_MESSAGE: usize = 2048;

/// Why a process exits, as stored in its termination log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Termination {
    /// `configuration`, `corruption`, `sync_error`, `lost_disk` or `newer_format`.
    pub reason: String,
    /// The exit code that belongs to the reason.
    pub exit_code: u8,
    /// A description for people.
    pub message: String,
    /// The node id, if the node has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<u64>,
    /// The id of the disk, as 32 hexadecimal digits. Only set if its data is damaged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<String>,
    /// The cluster that has replaced that of the node in a recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded_by: Option<String>,
    /// The version of the program.
    pub version: String,
}

/// Returns the reason that belongs to an exit code.
#[must_use]
pub fn reason(code: ExitCode) -> &'static str {
    match code {
        ExitCode::Configuration => "configuration",
        ExitCode::Corruption => "corruption",
        ExitCode::Sync => "sync_error",
        ExitCode::LostDisk => "lost_disk",
        ExitCode::NewerFormat => "newer_format",
    }
}

/// Returns the exit code as a number.
#[must_use]
pub fn number(code: ExitCode) -> u8 {
    match code {
        ExitCode::Configuration => 64,
        ExitCode::Corruption => 70,
        ExitCode::Sync => 71,
        ExitCode::LostDisk => 72,
        ExitCode::NewerFormat => 73,
    }
}

impl Termination {
    /// Creates a termination with this exit code.
    #[must_use]
    pub fn new(code: ExitCode, message: impl std::fmt::Display, node: Option<u64>) -> Self {
        let mut message = message.to_string();
        let mut end = message.len().min(MAX_MESSAGE);
        while !message.is_char_boundary(end) {
            end -= 1;
        }
        message.truncate(end);
        let (reason, exit_code) = (reason(code).to_owned(), number(code));
        Self {
            reason,
            exit_code,
            message,
            node,
            disk: None,
            superseded_by: None,
            version: env!("CARGO_PKG_VERSION").to_owned(),
        }
    }

    /// Creates the termination that a fault of the store requires.
    #[must_use]
    pub fn of(fault: &Fault, node: Option<u64>) -> Self {
        Self::new(fault.exit_code(), fault, node)
    }

    /// Writes the termination log to `path`, or to the default path if that file exists. A failure is only logged:
    /// the exit code conveys the most important part.
    pub fn write(&self, path: Option<&Path>) {
        let default = Path::new(DEFAULT_LOG);
        let Some(path) = path.or_else(|| default.exists().then_some(default)) else { return };
        let written = serde_json::to_vec(self).map_err(std::io::Error::from);
        if let Err(error) = written.and_then(|text| fs::write(path, text)) {
            tracing::error!(path = %path.display(), %error, "the termination log could not be written");
        }
    }
}

/// The file in the data folder which tells later starts that the data is damaged or lost and must not be opened.
#[derive(Clone, Debug)]
pub struct DamageMark {
    path: PathBuf,
    /// Keeps the id of the disk for when it can no longer be read from the data.
    disk: PathBuf,
}

impl DamageMark {
    /// Returns the mark of a data folder, whether or not it is set.
    #[must_use]
    pub fn of(data_dir: &Path) -> Self {
        Self { path: data_dir.join("damaged.json"), disk: data_dir.join("disk") }
    }

    /// Stores the id of the disk, which is only needed for the status of a damaged node.
    pub fn remember(&self, disk: DiskId) {
        let disk = hex::write(disk.0);
        if self.disk().as_ref() != Some(&disk)
            && let Err(error) = replace(&self.disk, disk.as_bytes())
        {
            tracing::warn!(path = %self.disk.display(), %error, "the id of the disk could not be stored");
        }
    }

    fn disk(&self) -> Option<String> {
        fs::read_to_string(&self.disk).ok().filter(|disk| hex::read(disk).is_some())
    }

    /// Explains why this node stays out of the cluster, and when a person may delete the file.
    #[must_use]
    pub fn advice(&self) -> String {
        format!(
            "{} keeps this node out; delete it only if the data in this folder were restored in full since, for \
             example by completing a copy",
            self.path.display()
        )
    }

    /// Reads the mark, if it is set. A mark that cannot be read still counts.
    #[must_use]
    pub fn read(&self) -> Option<Termination> {
        let text = match fs::read(&self.path) {
            Ok(text) => text,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return None,
            Err(_) => Vec::new(),
        };
        let unreadable = |_| {
            let message = format!("{} marks the data as damaged, but cannot be read", self.path.display());
            Termination { disk: self.disk(), ..Termination::new(ExitCode::Corruption, message, None) }
        };
        Some(serde_json::from_slice(&text).unwrap_or_else(unreadable))
    }

    /// Sets the mark durably, if the data must not be opened again after this fault.
    pub fn leave(&self, fault: &Fault, termination: &Termination) {
        if !is_damage(fault) {
            return;
        }
        let termination = Termination { disk: self.disk(), ..termination.clone() };
        if let Err(error) = self.write(&termination) {
            // The next start finds the damage again.
            tracing::error!(path = %self.path.display(), %error, "the damage could not be recorded");
        }
    }

    /// Returns the termination for a fault at the start, after setting the mark if that is needed.
    pub(crate) fn end(&self, fault: &Fault) -> Termination {
        let termination = Termination::of(fault, None);
        self.leave(fault, &termination);
        termination
    }

    /// Sets the mark durably, because a recovery has replaced the cluster of the node with `successor`.
    pub(crate) fn supersede(&self, node: Option<u64>, successor: String) -> std::io::Result<()> {
        let message = format!(
            "a recovery took this node for lost, and replaced its cluster with {successor}. This data folder may \
             have writes that the new cluster lacks: keep it if they are needed, and add an empty node instead"
        );
        let termination = Termination::new(ExitCode::LostDisk, message, node);
        self.write(&Termination { disk: self.disk(), superseded_by: Some(successor), ..termination })
    }

    fn write(&self, termination: &Termination) -> std::io::Result<()> {
        replace(&self.path, &serde_json::to_vec(termination)?)
    }
}

/// Returns whether the data is damaged. A bug has the same exit code, but the next version may open the data.
fn is_damage(fault: &Fault) -> bool {
    let Fault::Store(fault) = fault else { return false };
    let may_open = match fault {
        // The data may be complete at the next start, with the right folder in place.
        StoreFault::LostDisk { .. } => true,
        StoreFault::Log(error) => matches!(error, LogStoreError::Refused { .. }),
        StoreFault::Engine(error)
        | StoreFault::State(StateError::Engine(error))
        | StoreFault::Install(InstallError::State(StateError::Engine(error))) => {
            matches!(error, EngineError::Refused { .. })
        }
        // An entry that is unchanged since it was proposed is the same on every member, so the disk is not at fault.
        StoreFault::Apply(error) => !matches!(error.fault, ApplyFault::Undecodable(DecodeError::Damaged(_))),
        _ => false,
    };
    !may_open && fault.exit_code() == ExitCode::Corruption
}

#[cfg(test)]
mod tests {
    use keys::Timestamp;
    use raft::{LogIndex, LogPosition, Term};
    use store::command::effects::Damaged;
    use store::range::ApplyError;
    use store::types::codec::Malformed;

    use super::*;

    fn corruption() -> Fault {
        LogStoreError::Corruption { detail: "x".into() }.into()
    }

    #[test]
    fn the_termination_log_is_json_that_kubernetes_reads_in_full() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let long = Termination::new(ExitCode::Sync, "ä".repeat(10_000), None);
        long.write(Some(&path));
        let text = fs::read(&path).unwrap();
        assert!(text.len() < 4096);
        assert_eq!(serde_json::from_slice::<Termination>(&text).unwrap(), long);
        assert_eq!((long.reason.as_str(), long.exit_code), ("sync_error", 71));
    }

    #[test]
    fn only_damage_sets_the_mark() {
        let folder = tempfile::tempdir().unwrap();
        let mark = DamageMark::of(folder.path());
        let refused = EngineError::Refused { detail: "x".into() };
        let others: [Fault; 5] = [
            LogStoreError::NoSpace.into(),
            LogStoreError::Refused { detail: "x".into() }.into(),
            refused.clone().into(),
            StoreFault::State(refused.clone().into()).into(),
            StoreFault::Install(refused.into()).into(),
        ];
        for fault in others {
            mark.leave(&fault, &Termination::of(&fault, None));
        }
        mark.leave(&Fault::Panicked { thread: "store" }, &Termination::new(ExitCode::Corruption, "x", None));
        assert_eq!(mark.read(), None);
        let termination = Termination::of(&corruption(), Some(3));
        mark.leave(&corruption(), &termination);
        assert_eq!(mark.read(), Some(termination.clone()));
        mark.remember(DiskId(0xab));
        mark.leave(&corruption(), &termination);
        assert_eq!(mark.read(), Some(Termination { disk: Some(format!("{:032x}", 0xab)), ..termination }));
    }

    /// Every member has the entry. If it counted as damage, all members would be replaced, with none left to copy
    /// from.
    #[test]
    fn an_entry_that_should_not_have_been_proposed_is_not_damage() {
        let not_applied = |fault| {
            let error = ApplyError { at: LogPosition::new(LogIndex(7), Term(2)), fault };
            Fault::from(StoreFault::from(error))
        };
        let moment = Timestamp(5);
        let bugs = [
            ApplyFault::WrongEpoch { found: 2, epoch: 1 },
            ApplyFault::TimestampBack { found: moment, applied: moment },
            ApplyFault::NoSession { session: moment },
            ApplyFault::Undecodable(Malformed::Truncated.into()),
        ];
        for fault in bugs.map(not_applied) {
            assert_eq!((fault.exit_code(), is_damage(&fault)), (ExitCode::Corruption, false), "{fault}");
        }
        let damaged = DecodeError::from(Damaged { bytes: 9 });
        assert!(is_damage(&not_applied(ApplyFault::Undecodable(damaged))));
    }

    #[test]
    fn a_torn_mark_still_counts() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("damaged.json"), "{\"rea").unwrap();
        let mark = DamageMark::of(folder.path());
        mark.remember(DiskId(1));
        let end = mark.read().unwrap();
        assert_eq!((end.exit_code, end.disk), (70, Some(format!("{:032x}", 1))));
    }
}
