//! Random statements whose responses do not depend on the plan, so that they can be compared with PostgreSQL's.
//!
//! The order in which a server evaluates conditions is its own. So expressions over rows cannot fail, and have one
//! spelling for each value. Expressions that can fail have only constants.

mod grammar;
mod keys;
mod query;
mod session;
mod table;
mod write;

use std::fmt;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use crate::{Oracle, Protocol};
use grammar::Kind;

/// The statements of one seed, after those that create its tables.
const STATEMENTS: usize = 1000;

/// What has been compared.
#[derive(Debug, Default)]
pub struct Tally {
    /// All statements.
    pub statements: usize,
    /// Those that returned rows.
    pub with_rows: usize,
    /// Those that failed on both servers.
    pub failed: usize,
    /// Those that kv-sql refused as unsupported. Only expressions of constants may be.
    pub refused: usize,
    /// Those with different responses.
    pub differences: Vec<String>,
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { statements, with_rows, failed, refused, differences } = self;
        write!(f, "{statements} statements: {with_rows} returned rows, {failed} failed on both, ")?;
        write!(f, "{refused} were refused with 0A000, {} differed", differences.len())
    }
}

/// Runs the statements of a seed on empty databases. It stops once their data may differ.
pub async fn run(oracle: &Oracle, seed: u64, tally: &mut Tally) {
    let mut pair = oracle.fresh().await;
    let mut generator =
        Generator { random: StdRng::seed_from_u64(seed), scope: Vec::new(), aliases: 0, key_kind: "" };
    let mut script = generator.tables();
    script.extend(generator.keyed_table());
    script.push(generator.numbered_table());
    let end = script.len() + STATEMENTS;
    while script.len() < end {
        script.extend(generator.statements());
    }
    for sql in script {
        let protocol = generator.pick(&[Protocol::Simple, Protocol::Text, Protocol::Binary]);
        tally.statements += 1;
        match pair.compare(&sql, protocol).await {
            Ok(response) if response.failure.is_some() => {
                tally.failed += 1;
                // PostgreSQL stops at the row that fails, while kv-sql has numbered the later ones too.
                if sql.starts_with("INSERT INTO numbered (a) SELECT") {
                    let reset = pair.compare("SELECT setval('numbered_id_seq', 40)", protocol).await;
                    tally.differences.extend(reset.err());
                }
            }
            Ok(response) => tally.with_rows += usize::from(!response.rows.is_empty()),
            Err(_)
                if sql.ends_with(grammar::CONSTANT)
                    && pair.gateway.query(&sql).await.state() == Some("0A000") =>
            {
                tally.refused += 1;
            }
            Err(difference) => {
                tally.differences.push(format!("seed {seed}, {protocol:?}: {difference}"));
                if !sql.starts_with("SELECT") && !sql.starts_with("WITH") {
                    return;
                }
            }
        }
    }
}

struct Generator {
    random: StdRng,
    /// The columns that an expression can use.
    scope: Vec<(String, Kind)>,
    aliases: usize,
    /// The rule in constants.txt for the columns of the table `keyed`.
    key_kind: &'static str,
}

impl Generator {
    fn statements(&mut self) -> Vec<String> {
        (self.scope, self.aliases) = (Vec::new(), 0);
        match self.random.random_range(0..100) {
            0..38 => vec![self.constant_query()],
            38..75 => vec![self.query()],
            75..81 => vec![self.keyed_statement()],
            81..83 => vec![self.numbered_statement()],
            83..85 => self.prepared(),
            85 => self.cursor(),
            86..97 => vec![self.write()],
            97..99 => self.transaction(),
            _ => vec![self.index_change()],
        }
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices.choose(&mut self.random).unwrap().clone()
    }

    fn chance(&mut self, percent: u32) -> bool {
        self.random.random_ratio(percent, 100)
    }

    /// Returns from 1 to `most` results of `make`.
    fn several<T>(&mut self, most: usize, mut make: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..self.random.random_range(1..=most)).map(|_| make(self)).collect()
    }

    /// Returns the result of `make` with a space before it, or nothing.
    fn maybe(&mut self, percent: u32, make: impl FnOnce(&mut Self) -> String) -> String {
        if self.chance(percent) { format!(" {}", make(self)) } else { String::new() }
    }

    fn alias(&mut self) -> String {
        self.aliases += 1;
        format!("x{}", self.aliases)
    }
}
