//! Chooses the accounts of transfers.

use clap::ValueEnum;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

/// How popular the accounts are.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Choice {
    /// All accounts are equally likely.
    Uniform,
    /// Zipf's law with an exponent of 0.99. The popular accounts are scattered.
    Skewed,
}

/// For each account, the sum of the weights up to and including its own.
#[derive(Debug)]
pub struct Chooser(Vec<f64>);

impl Chooser {
    /// Needs at least two accounts.
    pub fn new(choice: Choice, accounts: usize, seed: u64) -> Self {
        let exponent = if choice == Choice::Skewed { 0.99 } else { 0.0 };
        let mut sums: Vec<_> = (1..=accounts).map(|rank| (rank as f64).powf(-exponent)).collect();
        sums.shuffle(&mut SmallRng::seed_from_u64(seed));
        for account in 1..accounts {
            sums[account] += sums[account - 1];
        }
        Chooser(sums)
    }

    /// Returns the number of an account.
    pub fn one(&self, random: &mut SmallRng) -> usize {
        let point = random.random::<f64>() * self.0.last().unwrap_or(&0.0);
        self.0.partition_point(|sum| *sum < point)
    }

    /// Returns the numbers of two different accounts.
    pub fn two(&self, random: &mut SmallRng) -> [usize; 2] {
        loop {
            let pair = [self.one(random), self.one(random)];
            if pair[0] != pair[1] {
                return pair;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_popular_account_gets_its_share() {
        for (choice, expected) in [(Choice::Uniform, 100..160), (Choice::Skewed, 12_400..13_400)] {
            let (chooser, mut random) = (Chooser::new(choice, 1000, 1), SmallRng::seed_from_u64(2));
            let mut counts = [0; 1000];
            (0..100_000).for_each(|_| counts[chooser.one(&mut random)] += 1);
            let most = counts.iter().max().unwrap();
            assert!(expected.contains(most), "{choice:?}: {most}");
            assert!((0..1000).map(|_| chooser.two(&mut random)).all(|[from, to]| from != to));
        }
    }
}
