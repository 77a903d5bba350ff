//! Checks a history for strict serializability, without using the timestamps of the cluster. A list shows the order of
//! all writes to its key. That tells which transactions depend on each other, and those must not form a cycle.

use std::collections::{BTreeMap, BTreeSet};

use petgraph::algo::{astar, kosaraju_scc};
use petgraph::graph::DiGraph;

use crate::history::{History, Id, Outcome};

/// Why one transaction comes before another.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dependency {
    /// The other appends after it. A cycle of these is Adya's G0.
    WriteWrite,
    /// The other reads its element (G1c).
    WriteRead,
    /// It does not see the element of the other (G2).
    ReadWrite,
    /// It ended before the other began.
    RealTime,
}

/// What is wrong with a history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// Neither of two lists of a key begins with the other.
    Diverged,
    /// A list has an element twice, or one that nobody appended to it.
    Garbage,
    /// A list has the element of an aborted transaction (G1a).
    AbortedRead,
    /// A list lacks the element of a committed transaction.
    Lost,
    /// A cycle of this kind of dependency and the kinds before it.
    Cycle(Dependency),
}

/// What is wrong, and the transactions that show it.
pub type Anomaly = (Kind, Vec<Id>);

/// The longest list of each key, and who read it.
type Orders<'a> = BTreeMap<&'a String, (&'a [Id], Id)>;

/// Returns the first anomaly. The history must end with a transaction that reads all keys.
pub fn check(history: &History) -> Result<(), Anomaly> {
    let orders = orders(history)?;
    let writers = writers(history, &orders)?;
    let mut graph = DiGraph::new();
    let nodes: BTreeMap<_, _> = history.keys().map(|id| (*id, graph.add_node(Some(*id)))).collect();
    for (dependency, edges) in dependencies(history, &orders) {
        graph.extend_with_edges(edges.iter().map(|(from, to)| (nodes[from], nodes[to])));
        acyclic(&graph, dependency)?;
    }

    // A chain of moments avoids an edge for each pair of transactions.
    let times: BTreeSet<_> = history.values().flat_map(|of| [of.began, of.ended]).collect();
    let moments: BTreeMap<_, _> = times.into_iter().map(|time| (time, graph.add_node(None))).collect();
    graph.extend_with_edges(moments.values().copied().zip(moments.values().copied().skip(1)));
    for (id, transaction) in history {
        graph.add_edge(moments[&transaction.began], nodes[id], ());
        // It may have committed after its client gave up.
        if !(transaction.outcome == Outcome::Unknown && writers.contains(id)) {
            graph.add_edge(nodes[id], moments[&transaction.ended], ());
        }
    }
    acyclic(&graph, Dependency::RealTime)
}

/// Includes the reads of aborted transactions: they have to be as consistent as those of one that only reads.
fn reads(history: &History) -> impl Iterator<Item = (Id, &String, &Vec<Id>)> {
    history.iter().flat_map(|(id, of)| of.reads.iter().map(|(key, list)| (*id, key, list)))
}

fn orders(history: &History) -> Result<Orders<'_>, Anomaly> {
    let mut orders = Orders::new();
    for (id, key, list) in reads(history) {
        let (longest, reader) = orders.get(key).copied().unwrap_or_default();
        if list.starts_with(longest) {
            orders.insert(key, (list, id));
        } else if !longest.starts_with(list) {
            return Err((Kind::Diverged, vec![reader, id]));
        }
    }
    Ok(orders)
}

/// Returns the transactions whose appends took effect, and checks that all of their appends did.
fn writers(history: &History, orders: &Orders) -> Result<BTreeSet<Id>, Anomaly> {
    let mut seen = BTreeSet::new();
    for (&key, &(list, reader)) in orders {
        for id in list {
            let is_appended = history.get(id).is_some_and(|writer| writer.appends.contains(key));
            if !is_appended || !seen.insert((*id, key)) {
                return Err((Kind::Garbage, vec![reader]));
            }
            if history[id].outcome == Outcome::Aborted {
                return Err((Kind::AbortedRead, vec![*id, reader]));
            }
        }
    }
    let writers: BTreeSet<_> = seen.iter().map(|(id, _)| *id).collect();
    for (id, transaction) in history {
        let is_committed = transaction.outcome == Outcome::Committed || writers.contains(id);
        if is_committed && transaction.appends.iter().any(|key| !seen.contains(&(*id, key))) {
            return Err((Kind::Lost, vec![*id]));
        }
    }
    Ok(writers)
}

fn dependencies(history: &History, orders: &Orders) -> [(Dependency, Vec<(Id, Id)>); 3] {
    let appended = orders.values().flat_map(|(list, _)| list.windows(2)).map(|pair| (pair[0], pair[1]));
    let seen = reads(history).filter_map(|(id, _, list)| Some((*list.last()?, id)));
    let missed = reads(history).filter_map(|(id, key, list)| Some((id, *orders[key].0.get(list.len())?)));
    [
        (Dependency::WriteWrite, appended.collect()),
        (Dependency::WriteRead, seen.collect()),
        (Dependency::ReadWrite, missed.filter(|(reader, writer)| reader != writer).collect()),
    ]
}

/// Fails with a short cycle if there is any.
fn acyclic(graph: &DiGraph<Option<Id>, ()>, added: Dependency) -> Result<(), Anomaly> {
    let tangles = kosaraju_scc(graph).into_iter().filter(|nodes| nodes.len() > 1);
    let Some(tangle) = tangles.min_by_key(Vec::len) else { return Ok(()) };
    let (_, cycle) =
        astar(graph, tangle[0], |node| graph.contains_edge(node, tangle[0]), |_| 1, |_| 0).unwrap();
    Err((Kind::Cycle(added), cycle.into_iter().filter_map(|node| graph[node]).collect()))
}
