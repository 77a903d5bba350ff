//! The table of results and their targets.

use serde::Serialize;

/// One figure.
#[derive(Debug, Serialize)]
pub struct Line {
    name: String,
    ours: f64,
    etcd: Option<f64>,
    target: Option<Target>,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    AtMost(f64),
    AtLeast(f64),
}

impl Line {
    /// Creates a line whose `name` ends with the unit.
    pub fn new(name: impl Into<String>, ours: f64) -> Self {
        Line { name: name.into(), ours, etcd: None, target: None }
    }

    pub fn beside(self, etcd: f64) -> Self {
        Line { etcd: Some(etcd), ..self }
    }

    pub fn target(self, target: Target) -> Self {
        Line { target: Some(target), ..self }
    }
}

pub fn print(lines: &[Line]) {
    say!("\n| measurement | KvCluster | etcd | target | met |\n|---|--:|--:|---|---|");
    for Line { name, ours, etcd, target } in lines {
        let verdict = |is_met| if is_met { "yes" } else { "NO" };
        let (target, verdict) = match *target {
            Some(Target::AtMost(most)) => (format!("at most {}", figure(most)), verdict(*ours <= most)),
            Some(Target::AtLeast(least)) => (format!("at least {}", figure(least)), verdict(*ours >= least)),
            None => (String::new(), ""),
        };
        let etcd = etcd.map(figure).unwrap_or_default();
        say!("| {name} | {} | {etcd} | {target} | {verdict} |", figure(*ours));
    }
}

fn figure(value: f64) -> String {
    let decimals = if value >= 100.0 || value.fract() == 0.0 { 0 } else { 2 };
    format!("{value:.decimals$}")
}
