//! Tests of the planner's rules: individual rules in rare states, all rules under random events, and every rule against
//! the planted bug that breaks it.

#![expect(clippy::unwrap_used, reason = "clippy takes only the test functions themselves for tests")]

mod chance;
mod common;
mod conditions;
mod decommissions;
mod layout;
mod modes;
mod objects;
mod passes;
mod planted;
mod random;
mod ranges;
mod recovery;
mod regions;
mod replace;
mod roll;
mod size;
mod start;
mod tolerance;
mod trust;
mod volumes;
mod world;
mod zones;
