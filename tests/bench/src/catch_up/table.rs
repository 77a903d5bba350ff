//! A table to which runs are added one by one, so that each can be printed when it ends.

use crate::measure::Spread;

/// The head of a column and a figure in it.
pub type Column = (&'static str, f64);

/// Width of the column for sides.
const SIDE: usize = 12;
/// Minimum width of all other columns.
const WIDTH: usize = 6;

/// A table of runs, in Markdown. The sides take turns, and the first one is compared with the others.
#[derive(Default, Debug)]
pub struct Table {
    heads: Vec<&'static str>,
    sides: Vec<Side>,
}

#[derive(Debug)]
struct Side {
    name: &'static str,
    /// The figures of each run.
    runs: Vec<Vec<f64>>,
}

impl Table {
    /// Adds a run. Returns its line, and the head of the table before the first one.
    pub fn add(&mut self, side: &'static str, columns: &[Column]) -> String {
        let mut text = String::new();
        if self.heads.is_empty() {
            self.heads = columns.iter().map(|(head, _)| *head).collect();
            text = self.line("side", "run", self.heads.iter().map(|head| (*head).to_owned()));
            let dashes = |width| "-".repeat(width);
            text +=
                &self.line(&dashes(SIDE), &dashes(WIDTH), self.heads.iter().map(|head| dashes(width(head))));
        }
        let figures: Vec<_> = columns.iter().map(|(_, figure)| *figure).collect();
        let index = self.sides.iter().position(|known| known.name == side).unwrap_or_else(|| {
            self.sides.push(Side { name: side, runs: Vec::new() });
            self.sides.len() - 1
        });
        let runs = &mut self.sides[index].runs;
        runs.push(figures.clone());
        let number = runs.len().to_string();
        text + &self.line(side, &number, figures.into_iter().map(short))
    }

    /// Returns the lines that summarize all runs: medians, if there are several runs of a side, and ratios between the
    /// first side and each other one.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut text = String::new();
        let Some((first, others)) = self.sides.split_first() else { return text };
        let columns = || 0..self.heads.len();
        for side in self.sides.iter().filter(|side| side.runs.len() > 1) {
            let median = |column| Spread::of(side.runs.iter().map(|run| run[column])).median;
            text += &self.line(side.name, "median", columns().map(median).map(short));
        }
        for other in others {
            // Compares runs of the same round, because the speed of a machine may change between rounds.
            let ratio = |column: usize| {
                let pairs = first.runs.iter().zip(&other.runs);
                Spread::of(pairs.map(|(ours, theirs)| ours[column] / theirs[column])).median
            };
            let name = format!("{} / {}", first.name, other.name);
            text += &self.line(&name, "ratio", columns().map(ratio).map(short));
        }
        text
    }

    fn line(&self, side: &str, run: &str, cells: impl Iterator<Item = String>) -> String {
        let cells = self.heads.iter().zip(cells).map(|(head, cell)| format!(" {cell:>0$} |", width(head)));
        format!("| {side:<SIDE$} | {run:<WIDTH$} |{}\n", cells.collect::<String>())
    }
}

fn width(head: &str) -> usize {
    head.len().max(WIDTH)
}

/// Formats a figure with at least three digits, unless it is a whole number. The ratio to nothing is a dash.
fn short(figure: f64) -> String {
    match figure.abs() {
        size if !size.is_finite() => "-".to_owned(),
        size if size.fract() == 0.0 => format!("{figure:.0}"),
        size if size < 9.995 => format!("{figure:.2}"),
        size if size < 99.95 => format!("{figure:.1}"),
        _ => format!("{figure:.0}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_run_needs_no_summary() {
        let mut table = Table::default();
        let expected = "\
| side         | run    |      s | p99.9 ms |
| ------------ | ------ | ------ | -------- |
| ours         | 1      |   12.3 |      250 |
";
        assert_eq!(table.add("ours", &[("s", 12.345), ("p99.9 ms", 250.4)]), expected);
        assert_eq!(table.summary(), "");
    }

    #[test]
    fn the_summary_has_medians_and_ratios_of_rounds() {
        let mut table = Table::default();
        for (ours, other) in [(1.0, 2.0), (4.0, 40.0), (3.0, 9.0)] {
            table.add("ours", &[("s", ours), ("extra", ours)]);
            table.add("other", &[("s", other), ("extra", 0.0)]);
        }
        let expected = "\
| ours         | median |      3 |      3 |
| other        | median |      9 |      0 |
| ours / other | ratio  |   0.33 |      - |
";
        assert_eq!(table.summary(), expected);
    }

    #[test]
    fn figures_have_three_digits() {
        let figures = [0.0, 0.004, 9.994, 9.996, 99.94, 99.96, 1234.6, f64::NAN].map(short);
        assert_eq!(figures, ["0", "0.00", "9.99", "10.0", "99.9", "100", "1235", "-"]);
    }
}
