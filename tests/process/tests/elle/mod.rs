//! Looks for anomalies in transactions on real nodes, by the method of Jepsen's Elle.

mod clients;

use elle::{Dependency, History, Kind, Outcome, check};
use process_tests::{Proxies, say};
use testing::{Cluster, NodeProcess, Options};

use crate::faults::alone;
use clients::{Clients, Mistake};

/// Commits during a fault, and between two faults.
const BETWEEN: u64 = 100;

#[derive(Clone, Copy)]
enum Fault {
    Kill,
    KillAll,
    Cut { from: bool, to: bool },
}

const FAULTS: [Fault; 5] = [
    Fault::Kill,
    Fault::Cut { from: true, to: true },
    Fault::Cut { from: true, to: false },
    Fault::Cut { from: false, to: true },
    Fault::KillAll,
];

/// Makes four ranges, of which each node leads at least one.
async fn spread(cluster: &Cluster) {
    for (node, key) in (1..).zip(["2", "5", "8"]) {
        cluster.split(key).await;
        cluster.lead_range(key, node).await;
    }
}

fn summary(history: &History) -> String {
    let writers = || history.values().filter(|of| !of.appends.is_empty());
    let [committed, aborted, unknown] = [Outcome::Committed, Outcome::Aborted, Outcome::Unknown]
        .map(|outcome| writers().filter(|of| of.outcome == outcome).count());
    let readers = history.len() - writers().count();
    format!("{committed} committed, {aborted} aborted, {unknown} unknown, {readers} read-only")
}

#[tokio::test]
#[ignore = "slow: make test-elle"]
async fn kills_and_partitions_cause_no_anomaly() {
    let faults = std::env::var("KVCLUSTER_ELLE_FAULTS")
        .map_or(FAULTS.len(), |text| text.parse().expect("a number of faults"));
    let _alone = alone().await;
    let mut cluster = Cluster::start(3, Options::default()).await;
    let proxies = Proxies::between(&mut cluster).await;
    let clients = Clients::start(&cluster, None);
    for (number, fault) in FAULTS.into_iter().cycle().take(faults).enumerate() {
        spread(&cluster).await;
        clients.more(BETWEEN).await;
        // Every other fault hits the node with the clock.
        let clock = cluster.leader().await.node;
        let node = if number % 2 == 1 { clock } else { clock % 3 + 1 };
        if number % 7 == 0 {
            cluster.split(rand::random_range(1..10).to_string()).await;
        }
        match fault {
            Fault::Kill => {
                cluster.node_mut(node).kill();
                clients.more(BETWEEN).await;
                cluster.node_mut(node).start();
            }
            Fault::KillAll => {
                cluster.nodes.iter_mut().for_each(NodeProcess::kill);
                cluster.nodes.iter_mut().for_each(NodeProcess::start);
            }
            Fault::Cut { from, to } => {
                proxies.cut_from(node, from);
                proxies.cut_to(node, to);
                clients.more(BETWEEN).await;
                proxies.cut_from(node, false);
                proxies.cut_to(node, false);
            }
        }
    }
    clients.more(BETWEEN).await;
    let history = clients.stop(&cluster).await;
    if let Err((kind, ids)) = check(&history) {
        let shown: String = ids.iter().map(|id| format!("\n{id}: {:?}", history[id])).collect();
        panic!("{kind:?}{shown}");
    }
    assert!(cluster.nodes.iter_mut().all(|node| node.ended().is_none()), "a node has exited");
    say(&format!("list appends, {faults} faults: no anomaly in {}", summary(&history)));
}

#[tokio::test]
#[ignore = "slow: make test-elle"]
async fn mistakes_of_clients_are_found() {
    let _alone = alone().await;
    for (mistake, dependency) in
        [(Mistake::UntestedReads, Dependency::ReadWrite), (Mistake::OldSnapshots, Dependency::RealTime)]
    {
        let cluster = Cluster::start(3, Options::default()).await;
        spread(&cluster).await;
        let clients = Clients::start(&cluster, Some(mistake));
        for _ in 0..5 {
            clients.more(BETWEEN).await;
        }
        let history = clients.stop(&cluster).await;
        let (kind, ids) = check(&history).expect_err("the mistake went unnoticed");
        assert_eq!(kind, Kind::Cycle(dependency), "{mistake:?}");
        say(&format!("list appends, {mistake:?}: {kind:?} of {ids:?} in {}", summary(&history)));
    }
}
