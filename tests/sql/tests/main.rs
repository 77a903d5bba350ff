//! Tests of kv-sql as a process.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod builds;
mod commits;
mod copy;
mod databases;
mod dependencies;
mod drops;
mod explain;
mod faults;
mod full_disk;
mod interruptions;
mod large_commits;
mod limits;
mod loads;
mod logins;
mod manual;
mod operation;
mod oracle;
mod privileges;
mod protocol;
mod reads;
mod recovery;
mod rules;
mod sample;
mod schedules;
mod sequences;
mod simulation;
