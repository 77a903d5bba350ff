//! Tests of whole clusters of real processes, and of the manual.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test may fail")]

mod elle;
mod etcd;
mod faults;
mod manual;
mod regions;
mod relay;
mod samples;
mod security;
mod tutorial;
