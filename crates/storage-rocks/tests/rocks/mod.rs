//! Tests of the engine and the log on real files: the conformance suites of the store, and cases that
//! only real files have.

mod chunks;
mod compression;
mod conformance;
pub(crate) mod damage;
pub(crate) mod files;
mod filters;
pub(crate) mod full;
mod install;
mod kill;
mod manifest;
mod memtable;
mod moves;
mod parallel;
mod passing;
mod removals;
mod small;
mod staging;
