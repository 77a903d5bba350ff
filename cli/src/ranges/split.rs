//! Splits ranges at any number of keys.

use std::collections::{BTreeSet, VecDeque};
use std::path::PathBuf;

use admin_client::Nodes;
use bytes::Bytes;
use clap::{ArgGroup, Args as ClapArgs};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use indicatif::{ProgressBar, ProgressFinish};
use proto::admin::v1::SplitRangeRequest;

use super::list::fetch;
use crate::bytes::{parse, quoted};
use crate::data::text;
use crate::failure::Failure;
use crate::output::{Format, Object, print, progress, tell};

/// The number of concurrent splits.
const CONCURRENCY: usize = 32;

const HELP: &str = "\
Reads and writes work across a split, but a write with keys on both sides takes two rounds of replication instead of \
one. The split stays until `kvctl ranges unpin` allows a merge.

The keys need not exist. The command is safe to repeat, and --timeout applies to each key.";

#[derive(ClapArgs, Debug)]
#[command(after_help = HELP, group(ArgGroup::new("given").required(true).args(["keys", "file"])))]
pub struct Split {
    /// The first key of each new range
    #[arg(value_name = "KEY", allow_negative_numbers = true)]
    keys: Vec<String>,
    /// Read the keys from this file, one per line; `-` reads standard input
    #[arg(long)]
    file: Option<PathBuf>,
}

impl Split {
    pub async fn run(self, nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
        let mut keys = self.keys(format)?;
        // A range that the cluster has cut at one of the keys still has to be pinned.
        let pinned = fetch(nodes).await?.into_iter().filter(|range| range.pinned);
        let existing = pinned.filter(|range| keys.remove(&range.start)).count();
        let keys = Vec::from_iter(keys);
        let progress = progress("{bar:30} {human_pos} of {human_len} splits, {eta} left");
        let progress = progress.with_finish(ProgressFinish::AndClear);
        progress.set_length(keys.len() as u64);
        let result = bisect(nodes, &keys, &progress).await;
        let made = progress.position();
        progress.finish_and_clear();
        if let Err((key, failure)) = result {
            tell(format!("the split at {:.100} failed", quoted(key, format.hex)));
            return Err(match made {
                0 => failure,
                _ => Failure::Unknown(format!(
                    "{failure}; {made} of {} splits were made: repeating the command skips them",
                    keys.len()
                )),
            });
        }
        print(format, Object::default().with("made", made).with("existing", existing), || {
            format!("splits: {made} made, {existing} existed already")
        })?;
        Ok(())
    }

    fn keys(self, format: Format) -> Result<BTreeSet<Bytes>, Failure> {
        let key = |text: &str| split_key(text, format);
        match &self.file {
            Some(file) => lines(&text(file)?).map(key).collect(),
            None => self.keys.iter().map(String::as_str).map(key).collect(),
        }
    }
}

/// Returns the lines that are not blank. Spaces around a key are part of it.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.split(['\n', '\r']).filter(|line| !line.trim().is_empty())
}

/// Parses a key at which one range can end and another begin.
pub fn split_key(text: &str, format: Format) -> Result<Bytes, Failure> {
    match parse(text, format.hex)? {
        key if matches!(*key, [] | [0]) => Err(Failure::Usage(format!(
            "there can be no split at {}: no key is below it",
            quoted(&key, false)
        ))),
        key => Ok(key),
    }
}

/// Splits at sorted keys. A range makes one split at a time, so this begins with the key in the middle, and then works
/// on both halves at once. After a failure, it only awaits the splits that are under way.
#[expect(clippy::result_large_err, reason = "a copy costs nothing next to a call to a node")]
async fn bisect<'k>(
    nodes: &Nodes<'_>,
    keys: &'k [Bytes],
    progress: &ProgressBar,
) -> Result<(), (&'k Bytes, Failure)> {
    // Both halves most likely have the leader that made the split.
    let mut parts = VecDeque::from([(keys, None)]);
    let (mut under_way, mut result) = (FuturesUnordered::new(), Ok(()));
    loop {
        while result.is_ok()
            && under_way.len() < CONCURRENCY
            && let Some((keys, mut leader)) = parts.pop_front()
        {
            let (below, [key, above @ ..]) = keys.split_at(keys.len() / 2) else { continue };
            under_way.push(async move {
                let request = SplitRangeRequest { key: key.clone() };
                match nodes
                    .change(&mut leader, async |mut node| node.split_range(request.clone()).await)
                    .await
                {
                    Ok(_) => Ok([(below, leader.clone()), (above, leader)]),
                    Err(error) => Err((key, Failure::from(error))),
                }
            });
        }
        match under_way.next().await {
            Some(Ok(halves)) => {
                progress.inc(1);
                parts.extend(halves);
            }
            Some(Err(failed)) => result = result.and(Err(failed)),
            None => return result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_lines_and_line_ends_are_no_keys() {
        assert_eq!(Vec::from_iter(lines("a\r\n \t\r\nb c \rd\r")), ["a", "b c ", "d"]);
    }
}
