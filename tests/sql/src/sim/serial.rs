//! Checks what the clients saw against a serial execution, by one gateway without faults.
//!
//! The transactions that have committed run in that order. Each other one must fit between two of them, at some moment
//! between its first request and its last response.

use std::collections::{BTreeMap, BTreeSet};

use super::client::{Client, Response, start_gateway};
use super::store::Cluster;
use super::workload::{SET_TICKET, SETUP, TICKET};

/// A transaction as its client saw it.
#[derive(Debug)]
pub struct Observed {
    /// Tells the sessions apart, each of which has temporary objects of its own.
    pub session: usize,
    pub statements: Vec<String>,
    /// They end early after a fault, or if the gateway has died.
    pub responses: Vec<Response>,
    /// The latest timestamp at its first request, and at its last response.
    pub began: u64,
    pub ended: u64,
}

impl Observed {
    /// Returns the responses before any fault.
    fn certain(&self) -> &[Response] {
        let faults = self.responses.last().is_some_and(Response::is_fault);
        &self.responses[..self.responses.len() - usize::from(faults)]
    }

    /// Returns whether the client must reckon with a commit.
    fn may_have_committed(&self) -> bool {
        match &self.responses[..] {
            responses if responses.len() + 1 == self.statements.len() => {
                !responses.last().is_some_and(Response::is_fault)
            }
            responses if responses.len() != self.statements.len() => false,
            [.., Response::Failed(state)] => state == "08007",
            _ => true,
        }
    }

    fn is_serial(&self) -> bool {
        let uses_sequence =
            |statement: &str| statement.starts_with(TICKET) || statement.starts_with(SET_TICKET);
        !self.statements.iter().any(|statement| uses_sequence(statement))
    }
}

/// Checks a history. `commits` are positions in it, with their timestamps.
pub fn check(history: &[Observed], commits: &[(usize, u64)]) -> Result<(), String> {
    // As in PostgreSQL, a column keeps its type while a view uses it.
    let is_refused = |(sql, response): (&String, &Response)| {
        *response == Response::Failed("0A000".into()) && !sql.contains("items ALTER code TYPE")
    };
    if let Some(refused) = history.iter().find(|it| it.statements.iter().zip(&it.responses).any(is_refused)) {
        return Err(format!("a statement is not supported: {refused:?}"));
    }
    let mut committed = BTreeSet::new();
    if let Some((twice, _)) = commits.iter().find(|(position, _)| !committed.insert(*position)) {
        return Err(format!("a transaction has committed twice: {:?}", history[*twice]));
    }
    let others = history.iter().enumerate().filter(|(position, _)| !committed.contains(position));
    let others = others.map(|(_, observed)| observed).filter(|observed| observed.is_serial()).collect();
    let commits = commits.iter().map(|(position, timestamp)| (&history[*position], *timestamp));
    let cluster = Cluster::new(0);
    cluster.clock.run(execute(&cluster, commits.collect(), others))
}

async fn execute(
    cluster: &Cluster,
    commits: Vec<(&Observed, u64)>,
    mut others: Vec<&Observed>,
) -> Result<(), String> {
    let (gateway, mut sessions) = (start_gateway(cluster, 1).1, BTreeMap::new());
    let connect = || Client::connect(cluster, &gateway);
    let mut client = connect();
    for statement in SETUP {
        client.run(statement, None).await;
    }
    for done in 0..=commits.len() {
        let next = commits.get(done).map_or(u64::MAX, |(_, timestamp)| *timestamp);
        cluster.state().refuses_commits = true;
        for observed in std::mem::take(&mut others) {
            if observed.began >= next {
                others.push(observed);
                continue;
            }
            let client = sessions.entry(observed.session).or_insert_with(connect);
            let responses = responses(client, &observed.statements[..observed.certain().len()]).await;
            if responses == observed.certain() {
                continue;
            }
            if observed.ended < next {
                return Err(format!("no state fits {observed:?}; the last one gives {responses:?}"));
            }
            others.push(observed);
        }
        cluster.state().refuses_commits = false;

        let Some((observed, _)) = commits.get(done).filter(|(observed, _)| observed.is_serial()) else {
            continue;
        };
        if !observed.may_have_committed() {
            return Err(format!("a transaction has committed although it failed: {observed:?}"));
        }
        let responses =
            responses(sessions.entry(observed.session).or_insert_with(connect), &observed.statements).await;
        let is_late = observed.certain().len() == responses.len() && observed.ended < next;
        if !responses.starts_with(observed.certain())
            || matches!(responses.last(), Some(Response::Failed(_)))
            || is_late
        {
            return Err(format!("commit {done} is {observed:?}, but in that order it gives {responses:?}"));
        }
    }
    Ok(())
}

/// Runs statements, and rolls back what they leave open.
async fn responses(client: &mut Client, statements: &[String]) -> Vec<Response> {
    let mut responses = Vec::new();
    for statement in statements {
        responses.push(client.run(statement, Some(0)).await);
    }
    client.run("ROLLBACK", None).await;
    responses
}
