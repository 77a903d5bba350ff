//! Runs the commands of `docs/start.md` in one shell, as a reader would, and compares their output with the page.
//!
//! A `sh` block is one step that prints nothing. In a `console` block, each command begins with `$` and is followed by
//! its output, in which `…` stands for any words or, on a line of its own, for any lines.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;
use testing::{free_address, kv_node, wait_within};

const PAGE: &str = include_str!("../../../docs/start.md");
const WILDCARD: &str = "…";
/// The time for one step, which is ample even on a loaded machine.
const TIMEOUT: Duration = Duration::from_secs(90);

#[derive(Debug)]
struct Step {
    command: String,
    shown: Vec<String>,
}

impl Step {
    /// Returns whether the output depends on nodes catching up. A reader takes long enough to type such a command, but
    /// the test has to repeat it.
    fn may_be_early(&self) -> bool {
        self.command == "kvctl ranges"
            || ["kvctl status", "kvctl admin promote"].iter().any(|start| self.command.starts_with(start))
    }

    fn shows(&self, output: &str) -> bool {
        let shown: Vec<_> = self.shown.iter().map(String::as_str).collect();
        matches(&shown, &output.lines().collect::<Vec<_>>(), |shown, line| {
            let [shown, words] = [shown, line].map(|text| text.split_whitespace().collect::<Vec<_>>());
            matches(&shown, &words, |shown, word| shown == word)
        })
    }
}

/// Compares lines or words. A wildcard stands for any number of them.
fn matches(shown: &[&str], actual: &[&str], same: fn(&str, &str) -> bool) -> bool {
    match (shown, actual) {
        ([WILDCARD, rest @ ..], _) => (0..=actual.len()).any(|skip| matches(rest, &actual[skip..], same)),
        ([first, rest @ ..], [found, others @ ..]) => same(first, found) && matches(rest, others, same),
        _ => shown.is_empty() && actual.is_empty(),
    }
}

fn steps(page: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            ("sh", script) => steps.push(Step { command: script.to_owned(), shown: Vec::new() }),
            ("console", session) => steps.extend(format!("\n{session}").split("\n$ ").skip(1).map(step)),
            (language, _) => panic!("cannot run a block of {language:?}"),
        }
    }
    steps
}

/// Parses a command, which may have a here-document, and its output.
fn step(text: &str) -> Step {
    let lines: Vec<_> = text.lines().map(str::to_owned).collect();
    let last = lines.iter().position(|line| line == "END").unwrap_or(0);
    Step { command: lines[..=last].join("\n"), shown: lines[last + 1..].to_vec() }
}

/// Replaces the ports of the page, which are from 7400 to 7499, with free ones.
fn with_free_ports(page: &str) -> String {
    let mut ports = BTreeMap::new();
    let is_other = |c: char| !c.is_ascii_digit();
    let replace = |piece: &str| {
        let number = piece.trim_end_matches(is_other);
        match number.parse::<u16>() {
            Ok(port @ 7400..7500) => {
                let free = ports.entry(port).or_insert_with(|| free_address().port());
                piece.replace(number, &free.to_string())
            }
            _ => piece.to_owned(),
        }
    };
    page.split_inclusive(is_other).map(replace).collect()
}

/// A shell in a temporary folder. Its jobs end with it, even if the test is killed.
struct Shell {
    bash: Child,
    folder: TempDir,
}

impl Shell {
    fn start() -> Self {
        let folder = TempDir::new().unwrap();
        let programs = kv_node().parent().unwrap().to_owned();
        let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
        let bash = Command::new("bash")
            .current_dir(&folder)
            .env_clear()
            .env("PATH", path)
            .env("HOME", folder.path())
            .env("KV_NODE_MEMORY_BYTES", "256MiB")
            .env("KVCTL_TIMEOUT", "30s")
            .process_group(0)
            .stdin(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut shell = Self { bash, folder };
        shell.send("trap 'kill -KILL $(jobs -p); wait' EXIT");
        shell
    }

    fn send(&mut self, line: &str) {
        writeln!(self.bash.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    /// Runs a command, and returns its standard output and standard error.
    async fn run(&mut self, command: &str) -> String {
        self.send(&format!("{{ {command}\n}} </dev/null >~/running 2>&1; mv ~/running ~/output"));
        let file = self.folder.path().join("output");
        let output = wait_within(TIMEOUT, command, async || fs::read_to_string(&file).ok()).await;
        fs::remove_file(file).unwrap();
        // The shell reports a killed job during whichever command comes next.
        let is_notice = |line: &str| line.starts_with("bash: ") && line.contains(" Killed ");
        output.split_inclusive('\n').filter(|line| !is_notice(line)).collect()
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // This also ends a command that hangs. It fails only if the shell has already ended.
        let _ = kill_process_group(Pid::from_child(&self.bash), Signal::TERM);
        let _ = self.bash.wait();
    }
}

#[tokio::test]
async fn the_tutorial_prints_what_it_shows() {
    let steps = steps(&with_free_ports(PAGE));
    assert!(steps.iter().any(|step| !step.shown.is_empty()), "the page shows no output");
    let mut shell = Shell::start();
    for step in steps {
        let begun = Instant::now();
        let mut output = shell.run(&step.command).await;
        while !step.shows(&output) && step.may_be_early() && begun.elapsed() < TIMEOUT {
            output = shell.run(&step.command).await;
        }
        let Step { command, shown } = &step;
        assert!(step.shows(&output), "$ {command}\n{output}\nbut the page shows\n{}", shown.join("\n"));
    }
    assert_eq!(shell.run("jobs -r").await, "", "the tutorial leaves nodes running");
}

#[test]
fn only_wildcards_may_differ() {
    let step = step("kvctl status\ncluster … started\n…\nvoters:  3\n");
    assert!(step.shows("cluster 1f started\nvoters: 3"));
    assert!(step.shows("cluster 1f started\na\nb\nvoters: 3\n"));
    for output in ["", "cluster 1f started\nvoters: 2", "cluster 1f started\nvoters: 3\nan error"] {
        assert!(!step.shows(output), "{output:?}");
    }
}
