//! Sets, removes and lists the rules that place keys in regions.

use std::time::Instant;

use admin_client::{Nodes, PAUSE};
use bytes::Bytes;
use clap::{Args as ClapArgs, Subcommand};
use proto::admin::v1::{Rule, SetRegionsRequest};
use tokio::time::sleep;

use crate::bytes::parse;
use crate::failure::Failure;
use crate::output::{Format, Object, print, table, tell};
use crate::placement::is_split;
use crate::rules::{self, Judged};
use crate::tolerance::JUDGING;
use crate::{regions, values};

const HELP: &str = "\
The longest prefix wins. `kvctl ranges layout` sets the regions of the members, and the system rule for all other keys. \
On Kubernetes, change the KvCluster instead.";

const SET_HELP: &str = "\
This replaces the rule with the same prefix, and is safe to repeat. The cluster splits itself at the bounds of the \
prefix, and the first split cannot be undone. For an SQL table, pass the result of kv_prefix('table') with --hex.";

/// How the prefix of SQL begins if it is pasted as digits, or as kvctl shows it.
const PASTED: [&str; 2] = ["ff73716c2f", r"\xff"];

#[derive(ClapArgs, Debug)]
#[command(after_help = HELP)]
pub struct Rules {
    #[command(subcommand)]
    command: Option<RuleCommand>,
}

#[derive(Subcommand, Debug)]
enum RuleCommand {
    /// List the rules, and how far the cluster follows them; this is the default. A member's certificate sees none
    List,
    /// Place the keys with a prefix in regions
    Set(Set),
    /// Remove the rule with a prefix
    Remove {
        /// The prefix
        #[arg(allow_negative_numbers = true)]
        prefix: String,
    },
}

#[derive(ClapArgs, Debug)]
#[command(after_help = SET_HELP)]
struct Set {
    /// The prefix
    #[arg(allow_negative_numbers = true)]
    prefix: String,
    /// The regions that share the voters, separated by commas. The first one leads
    #[arg(long, required = true)]
    regions: Vec<String>,
    /// Other regions, which each get a copy for stale reads
    #[arg(long, value_name = "REGIONS")]
    readers: Vec<String>,
    /// Let writes skip the trip to the cluster's leader. Writes to different keys may then appear out of order
    #[arg(long)]
    local: bool,
}

impl Rules {
    pub async fn run(self, nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
        match self.command.unwrap_or(RuleCommand::List) {
            RuleCommand::List => list(nodes, format).await,
            RuleCommand::Set(set) => set.run(nodes, format).await,
            RuleCommand::Remove { prefix: text } => remove(nodes, prefix(&text, format)?, format).await,
        }
    }
}

impl Set {
    async fn run(self, nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
        let rule = Rule {
            prefix: prefix(&self.prefix, format)?,
            regions: names("--regions", &self.regions)?,
            readers: names("--readers", &self.readers)?,
            local: self.local,
        };
        let before = nodes.leader().await?;
        change(nodes, &SetRegionsRequest { rules: vec![rule.clone()], ..Default::default() }).await?;
        let (earlier, name) = (rules::find(&before, &rule.prefix), rules::name(&rule.prefix, format.hex));
        let object = rules::object(&rule, format).with("changed", earlier != Some(&rule));
        print(format, object, || match (earlier, rules::text(&rule)) {
            (None, text) => format!("{name} is set: {text}"),
            (Some(earlier), text) if *earlier == rule => format!("{name} was set already: {text}"),
            (Some(earlier), text) => format!("{name} is replaced: {text} (before: {})", rules::text(earlier)),
        })?;
        if !is_split(&before) {
            tell("the cluster now makes its first split, which cannot be undone");
        }
        regions::warn_of_empty(&before.layout.unwrap_or_default(), &[rule]);
        Ok(())
    }
}

async fn remove(nodes: &Nodes<'_>, prefix: Bytes, format: Format) -> Result<(), Failure> {
    let found = rules::find(&nodes.leader().await?, &prefix).is_some();
    // The caller may not have been shown the rule, so the leader is asked in any case.
    change(nodes, &SetRegionsRequest { removed_rules: vec![prefix.clone()], ..Default::default() }).await?;
    let name = rules::name(&prefix, format.hex);
    print(format, Object::default().bytes("prefix", &prefix, format).with("found", found), || match found {
        true => format!("{name} is removed"),
        false => format!("{name} does not exist: see `kvctl ranges rule list`"),
    })?;
    Ok(())
}

async fn list(nodes: &Nodes<'_>, format: Format) -> Result<(), Failure> {
    let mut leader = nodes.leader().await?;
    let begun = Instant::now();
    while Judged::all(&leader).any(|rule| rule.is_pending()) && begun.elapsed() < JUDGING {
        sleep(PAUSE).await;
        leader = nodes.leader_status_if_prompt().await.unwrap_or(leader);
    }
    if format.json {
        Judged::all(&leader).try_for_each(|rule| print(format, rule.object(format), String::new))?;
    } else if rules::of(&leader).is_empty() {
        print(format, Object::default(), || "no rules".to_owned())?;
    } else {
        let mut rows = vec![Judged::HEAD.map(str::to_owned).to_vec()];
        rows.extend(Judged::all(&leader).map(|rule| rule.row(format.hex)));
        print(format, Object::default(), || table(&rows))?;
    }
    Ok(())
}

/// Changes regions or rules.
pub async fn change(nodes: &Nodes<'_>, request: &SetRegionsRequest) -> Result<(), Failure> {
    nodes
        .change(&mut None, async |mut node| node.set_regions(request.clone()).await)
        .await
        .map(drop)
        .map_err(Failure::from)
}

/// Parses the regions in a flag, which may be absent but not empty.
pub fn names(flag: &str, list: &[String]) -> Result<Vec<String>, Failure> {
    let names: Vec<_> = values::entries(list).map(str::to_owned).collect();
    if names.is_empty() && !list.is_empty() {
        // A shell variable may not be set.
        return Err(Failure::Usage(format!("{flag} is empty: name regions, as in {flag} eu,us")));
    }
    Ok(names)
}

fn prefix(text: &str, format: Format) -> Result<Bytes, Failure> {
    let wrong = if text.is_empty() {
        "the prefix is empty: for the system rule, use `kvctl ranges layout --system` or `--remove-system`"
    } else if !format.hex && PASTED.iter().any(|start| text.starts_with(start)) {
        "this prefix would be taken as text: for other bytes, pass hexadecimal digits and add --hex"
    } else {
        return parse(text, format.hex);
    };
    Err(Failure::Usage(wrong.to_owned()))
}
