//! Starts a recovered cluster, without faults, and uses each of its ranges.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use keys::{LOWEST_KEY, Timestamp};
use proto::admin::v1::SurveyResponse;
use storage::log_store::LogStore;
use store::command::request::{
    Consistency, Operation, Query, Read, Request, RequestError, Response, Result as Answer, Token, Write,
    WriteOutcome,
};
use store::replica::{Now, Settings};
use store::store::{Alone, Start, Store};

use crate::drill::{Drill, failed};
use sim::kit::{Rng, Violation};
use sim::nodes::check::ensure;
use sim::nodes::host::{Disk, NodeStore};

/// How many heartbeats a request may take, including the first elections.
const TIMEOUT_HEARTBEATS: u64 = 2_000;

struct Cluster {
    nodes: BTreeMap<u64, (Disk, NodeStore)>,
    now: Now,
    heartbeat: Duration,
    tokens: u64,
}

/// Runs the cluster until it has resolved the intents that it began with, and stops it again.
pub(crate) fn resolve_intents(drill: &mut Drill, rng: &mut Rng) -> Result<(), Violation> {
    // Without maintenance nothing is swept, so the tombstones stay for the comparison.
    let settings = Settings { maintenance_interval: Duration::from_hours(1), ..drill.settings.clone() };
    let mut cluster = Cluster::start(drill, &settings, rng)?;
    for _ in 0..TIMEOUT_HEARTBEATS {
        if cluster
            .nodes
            .values()
            .flat_map(|(_, store)| store.states())
            .all(|state| state.holders().is_empty())
        {
            let disk = |survey: &SurveyResponse| cluster.nodes.remove(&survey.node).map(|(disk, _)| disk);
            drill.disks = drill.surveys.iter().filter_map(disk).collect();
            return Ok(());
        }
        cluster.beat()?;
    }
    Err(Violation::new("a recovered cluster resolves its intents", format!("{:?}", drill.plan)))
}

pub(crate) fn serve(mut drill: Drill, rng: &mut Rng) -> Result<(), Violation> {
    let settings = drill.settings.clone();
    let (mut cluster, plan) = (Cluster::start(&mut drill, &settings, rng)?, drill.plan);
    let opening = Timestamp(plan.opening);
    for range in plan.ranges {
        let key = range.start.max(Bytes::from_static(LOWEST_KEY));
        let operations = vec![Operation::Put { key: key.clone(), value: "new".into() }];
        let written = cluster.call(&Request::Write(Write { operations, ..Write::default() }))?;
        let is_later = matches!(written, Ok(Response::Write(WriteOutcome::Written { timestamp, .. })) if timestamp > opening);
        ensure(is_later, "a recovered range takes writes", || format!("{key:?}: {written:?}"))?;
        let consistency = Consistency::Snapshot(opening.previous());
        let read = cluster.call(&Request::Read(Read { query: Query::Get { key }, consistency }))?;
        let is_refused = matches!(read, Err(RequestError::TooOld { .. }));
        ensure(is_refused, "no read reaches behind the opening", || format!("{read:?}"))?;
    }
    Ok(())
}

impl Cluster {
    /// Starts the nodes, which take the disks of the drill.
    fn start(drill: &mut Drill, settings: &Settings, rng: &mut Rng) -> Result<Self, Violation> {
        let now = drill.now;
        let mut cluster =
            Cluster { nodes: BTreeMap::new(), now, heartbeat: settings.raft.heartbeat, tokens: 0 };
        for (mut disk, survey) in drill.disks.drain(..).zip(&drill.surveys) {
            let start =
                Start { now, disk: disk.id, nonce: rng.next(), seed: rng.next(), free_bytes: 1 << 40 };
            let store =
                Store::open(&mut disk.log, disk.engine.clone(), settings.clone(), start).map_err(failed)?;
            cluster.nodes.insert(survey.node, (disk, store));
        }
        Ok(cluster)
    }

    /// Sends a request to one node after the other, until it is served.
    fn call(&mut self, request: &Request) -> Result<Answer<Response>, Violation> {
        let first = Token(self.tokens + 1);
        for round in 0..TIMEOUT_HEARTBEATS {
            self.tokens += 1;
            let at = round as usize % self.nodes.len();
            if let Some((_, store)) = self.nodes.values_mut().nth(at) {
                store.request(self.now, Token(self.tokens), request.clone());
            }
            let is_served = |(token, answer): &(Token, Answer<Response>)| {
                *token >= first && matches!(answer, Ok(_) | Err(RequestError::TooOld { .. }))
            };
            if let Some((_, answer)) = self.beat()?.into_iter().find(is_served) {
                return Ok(answer);
            }
        }
        Err(Violation::new("a recovered cluster serves", format!("{request:?}")))
    }

    /// Lets a heartbeat pass, and does all work that follows at once. Returns the responses.
    fn beat(&mut self) -> Result<Vec<(Token, Answer<Response>)>, Violation> {
        self.now.time = self.now.time + self.heartbeat;
        let (now, mut responses) = (self.now, Vec::new());
        let mut due: VecDeque<_> = self.nodes.keys().map(|node| (*node, None)).collect();
        while let Some((node, envelope)) = due.pop_front() {
            let Some((disk, store)) = self.nodes.get_mut(&node) else { continue };
            match envelope {
                Some(envelope) => store.receive(now, envelope),
                None => store.tick(now),
            }
            while let Some(output) = store.poll_output(now, &mut Alone) {
                output.fault.map_or(Ok(()), Err).map_err(failed)?;
                due.extend(output.envelopes.into_iter().map(|of| (of.envelope.header.to.node.0, Some(of))));
                responses.extend(output.responses);
                if let Some((seq, batch)) = output.log {
                    disk.log.write(&batch).map_err(failed)?;
                    store.log_persisted(now, seq);
                }
            }
        }
        Ok(responses)
    }
}
