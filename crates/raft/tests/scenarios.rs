//! Runs every scenario in `tests/scenarios`. Its `README.md` says how to read and write them.

use crate::scenarios_runner;

#[test]
fn every_scenario_plays_out_as_written() {
    if let Err(failures) = scenarios_runner::run_all() {
        panic!("{failures}");
    }
}

#[test]
fn malformed_scenarios_are_refused_with_the_line() {
    for (text, error) in scenarios_runner::REFUSED {
        assert_eq!(scenarios_runner::refusal(text).as_deref(), Some(error), "for:\n{text}");
    }
}
