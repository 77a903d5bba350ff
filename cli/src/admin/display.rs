//! Shows the progress of a member while a command waits for it.

use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressFinish};

use crate::output::{Format, progress, tell};

/// The interval between lines if there is no progress bar.
const LINE_PERIOD: Duration = Duration::from_secs(10);

/// What a member does while a command waits for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Task {
    /// Waits for a snapshot, whose size is not known yet.
    Wait,
    /// Copies the snapshot. This is measured in bytes.
    Copy,
    /// Receives the log, or what was written since the snapshot. This is measured in entries.
    Follow,
    /// Catches up with the ranges in which it votes. This is measured in ranges.
    Ranges,
    /// Takes the copies that ranges lack. This is measured in ranges, too.
    Repair,
    /// Gives up its ranges. This is measured in ranges, too.
    Leave,
}

/// How far a member is with its task.
#[derive(PartialEq, Eq, Debug)]
pub struct Progress {
    pub task: Task,
    pub done: u64,
    pub total: u64,
    pub text: String,
}

/// What the user sees: a progress bar on a terminal, and otherwise a line now and then. Programs see neither.
pub struct Display {
    node: u64,
    bar: ProgressBar,
    has_lines: bool,
    /// The last task, and when a line about it was last due.
    last: Option<(Task, Instant)>,
}

impl Display {
    pub fn new(node: u64, format: Format) -> Self {
        let bar = if format.json { ProgressBar::hidden() } else { progress("{prefix} {bar:30} {msg}") };
        let bar = bar.with_prefix(format!("node {node}")).with_finish(ProgressFinish::AndClear);
        Self { node, has_lines: !format.json && bar.is_hidden(), bar, last: None }
    }

    pub fn show(&mut self, progress: &Progress) {
        let Progress { task, done, total, text } = progress;
        self.bar.set_length(*total);
        self.bar.set_position(*done);
        let last_line = self.last.filter(|(last, _)| last == task).map(|(_, at)| at);
        if last_line.is_none() {
            // What was done before says nothing about the speed.
            self.bar.reset_eta();
        }
        // From the speed of about the last 15 s. It is 0 while that is unknown.
        let left = self.bar.eta();
        let text = match left.as_secs() {
            0 => text.clone(),
            _ => format!("{text}, {:#} left", HumanDuration(left)),
        };
        if last_line.is_none_or(|at| at.elapsed() >= LINE_PERIOD) {
            self.last = Some((*task, Instant::now()));
            if self.has_lines {
                tell(format!("node {}: {text}", self.node));
            }
        }
        self.bar.set_message(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_ignores_what_was_there_from_the_start() {
        let mut display = Display::new(4, Format { json: true, hex: false });
        let mut show = |done| {
            display.show(&Progress { task: Task::Copy, done, total: 1_000, text: "copied".to_owned() });
            display.bar.message()
        };
        assert_eq!(show(500), "copied");
        std::thread::sleep(Duration::from_millis(100));
        let text = show(501);
        assert!(text.starts_with("copied, ") && text.ends_with(" left"), "{text}");
    }
}
