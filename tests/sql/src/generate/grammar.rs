//! Expressions, from the rules in two text files.
//!
//! A line of those is `name: choice ¦ choice …`. In a choice, `‹name›` stands for any choice of that rule. The choices of
//! the rule `name value` are used where the expression must not grow.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::Generator;

/// The rule for a type in rows.txt.
pub(super) type Kind = &'static str;

pub(super) const KINDS: &[Kind] = &["int", "int", "int", "text", "text", "numeric", "float", "bool", "date"];

/// How a query of constants ends.
pub(super) const CONSTANT: &str = " AS constant";

type Rules = BTreeMap<&'static str, Vec<&'static str>>;

static ROWS: LazyLock<Rules> = LazyLock::new(|| rules(include_str!("rows.txt")));
static CONSTANTS: LazyLock<Rules> = LazyLock::new(|| rules(include_str!("constants.txt")));

fn rules(text: &'static str) -> Rules {
    let mut rules = Rules::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (name, choices) = line.split_once(": ").unwrap();
        rules.entry(name).or_default().extend(choices.split(" ¦ "));
    }
    rules
}

/// Replaces each `‹name›` in a choice.
fn fill(choice: &str, mut part: impl FnMut(&str) -> String) -> String {
    let mut pieces = choice.split('‹');
    let first = pieces.next().unwrap().to_owned();
    pieces
        .map(|piece| piece.split_once('›').unwrap())
        .fold(first, |text, (name, rest)| text + &part(name) + rest)
}

impl Generator {
    /// Returns a query of one expression, which may fail.
    pub(super) fn constant_query(&mut self) -> String {
        let depth = self.pick(&[2, 2, 2, 3, 3, 4]);
        format!("SELECT {}{CONSTANT}", self.constant("any", depth))
    }

    pub(super) fn constant(&mut self, name: &str, depth: u32) -> String {
        let values = CONSTANTS.get(&*format!("{name} value"));
        match (CONSTANTS.get(name), values) {
            (Some(choices), None) => {
                fill(self.pick(choices), |name| self.constant(name, depth.saturating_sub(1)))
            }
            (Some(choices), Some(_)) if depth > 0 => {
                let choice = self.pick(choices);
                format!("({})", fill(choice, |name| self.constant(name, depth - 1)))
            }
            (_, values) => fill(self.pick(values.expect(name)), |name| self.constant(name, 0)),
        }
    }

    /// Returns an expression over the columns in scope, which cannot fail.
    pub(super) fn expression(&mut self, kind: &str, depth: u32) -> String {
        let Some(choices) = ROWS.get(kind) else { return self.literal(kind) };
        if depth == 0 || self.chance(25) {
            return self.column(kind).filter(|_| self.chance(80)).unwrap_or_else(|| self.literal(kind));
        }
        let choice = self.pick(choices);
        format!("({})", fill(choice, |name| self.expression(name, depth - 1)))
    }

    pub(super) fn literal(&mut self, kind: &str) -> String {
        self.pick(&ROWS[&*format!("{kind} value")]).to_owned()
    }

    pub(super) fn column(&mut self, kind: &str) -> Option<String> {
        let columns = Vec::from_iter(self.scope.iter().filter(|(_, of)| *of == kind).cloned());
        (!columns.is_empty()).then(|| self.pick(&columns).0)
    }
}
