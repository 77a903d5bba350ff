//! A process that is suspended without noticing.

use std::time::Duration;

use process_tests::{Load, verify};
use rustix::process::Signal;
use tokio::time::sleep;

use crate::faults::{alone, three};

/// Longer than the leader's lease, but shorter than the time limit of clients that only read.
const STOPPED: Duration = Duration::from_secs(4);

#[tokio::test]
async fn a_resumed_leader_serves_no_stale_reads() {
    let _alone = alone().await;
    let mut cluster = three().await;
    let load = Load::start(&cluster, 0);
    for _ in 0..2 {
        load.more(200).await;
        let leader = cluster.leader().await.node;
        cluster.node(leader).signal(Signal::STOP);
        // The suspended leader misses these writes.
        load.more(100).await;
        sleep(STOPPED).await;
        cluster.node(leader).signal(Signal::CONT);
        load.more(200).await;
    }
    verify("leader suspended for 4 s", &mut cluster, &[1, 2, 3], load.stop().await).await;
}
