//! Shows the difference between two texts.

use std::fmt::Write as _;

/// Merges the lines of both texts: `-` marks lines that are only expected, `+` those that are only in the
/// output.
pub(super) fn unified(expected: &[String], actual: &[String]) -> String {
    let common = common_lengths(expected, actual);
    let (mut left, mut right) = (0, 0);
    let mut text = String::new();
    while left < expected.len() || right < actual.len() {
        let (sign, line) = match (expected.get(left), actual.get(right)) {
            (Some(old), Some(new)) if old == new => {
                (left, right) = (left + 1, right + 1);
                (' ', old)
            }
            (Some(old), new) if new.is_none() || common[left + 1][right] >= common[left][right + 1] => {
                left += 1;
                ('-', old)
            }
            (_, Some(new)) => {
                right += 1;
                ('+', new)
            }
            (_, None) => break,
        };
        let _ = writeln!(text, "  {sign} {line}");
    }
    text
}

/// Returns a table whose entry `[i][j]` is the length of the longest common subsequence of `expected[i..]`
/// and `actual[j..]`.
fn common_lengths(expected: &[String], actual: &[String]) -> Vec<Vec<usize>> {
    let mut lengths = vec![vec![0; actual.len() + 2]; expected.len() + 2];
    for left in (0..expected.len()).rev() {
        for right in (0..actual.len()).rev() {
            lengths[left][right] = if expected[left] == actual[right] {
                lengths[left + 1][right + 1] + 1
            } else {
                lengths[left + 1][right].max(lengths[left][right + 1])
            };
        }
    }
    lengths
}
