//! Simulated gateways behave, and the simulation notices when they do not.

use sql_tests::sim::{self, Bug, Tally};

const SEEDS: u64 = 64;
/// A planted bug has to show within this many seeds.
const MAX_SEEDS: usize = 1000;
/// The seeds that have caught the bugs before. They spare the search for as long as they still do.
const RECORDED: &str = include_str!("../../sim/seeds/sql.txt");

#[test]
fn gateways_are_strictly_serializable_under_faults() {
    let mut tally = Tally::default();
    for seed in 0..SEEDS {
        sim::run(seed, None, &mut tally).unwrap_or_else(|failure| panic!("seed {seed}: {failure}"));
    }
    assert!(tally.commits > tally.transactions / 5, "{tally}");
    assert!(tally.conflicts > 0 && tally.unknown > 0 && tally.deaths > 0 && tally.build_steps > 0, "{tally}");
    assert!(
        tally.staged_commits > 0
            && tally.aborted > 0
            && tally.takeovers > 0
            && tally.loads > 0
            && tally.spilled > 0,
        "{tally}"
    );
}

#[test]
fn seed_decides_everything() {
    let tally = || {
        let mut tally = Tally::default();
        (0..8).try_for_each(|seed| sim::run(seed, None, &mut tally)).map(|()| tally)
    };
    assert_eq!(tally(), tally());
}

#[test]
fn every_planted_bug_is_caught() {
    for bug in Bug::all() {
        let recorded =
            RECORDED.lines().filter_map(|line| line.strip_prefix(&format!("{bug} "))?.parse().ok());
        let seed = recorded
            .chain(sim::seeds_for(bug).take(MAX_SEEDS))
            .find(|seed| sim::run(*seed, Some(bug), &mut Tally::default()).is_err());
        let seed = seed.unwrap_or_else(|| panic!("{bug} is not caught"));
        println!("{bug} {seed}");
        assert_eq!(sim::run(seed, None, &mut Tally::default()), Ok(()), "seed {seed} fails without {bug}");
    }
}
