//! Large clusters: few moves, and fast plans. `--nocapture` shows the figures.

use std::time::Duration;

use placement::{Duty, plan};
use raft::NodeId;
use rustix::time::{ClockId, clock_gettime};

use crate::model::{MIB, Model};

const ZONES: u64 = 4;
/// The most CPU time that a plan may take for each range.
const PER_RANGE: Duration = Duration::from_micros(10);

/// Returns the CPU time of this thread, which does not depend on what else the machine runs.
fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn zone(id: u64) -> String {
    format!("zone {}", id % ZONES)
}

/// Returns a cluster at rest, with ranges of 64 to 512 MiB on nodes that are drawn by chance.
fn at_rest(nodes: u64, ranges: u64) -> Model {
    let mut model = Model::new(0);
    (0..nodes).for_each(|id| model.add_node(id, &zone(id)));
    let mut state = 1_u64;
    let mut draw = |below: u64| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % below
    };
    for at in 0..ranges {
        model = model.with(1, &[0, 1, 2].map(|step| draw(nodes / ZONES) * ZONES + (at + step) % ZONES));
        model.range(at as usize).bytes = (64 + draw(449)) * MIB;
        model.range(at as usize).load = draw(20);
    }
    model.disks.extend((0..2 * nodes).map(|id| (NodeId(id), ranges * 4_000 * MIB / nodes)));
    model.cluster.transfers = 64;
    model.settle();
    model
}

/// Lets the cluster come to rest, and compares what it copies with the least that evens it out.
fn check(name: &str, model: &mut Model) {
    let total: u64 = model.cluster.ranges.iter().map(|range| 3 * range.bytes).sum();
    let serving = |model: &Model| -> Vec<u64> {
        let used = model.cluster.nodes.iter().zip(model.sums(|range| range.bytes));
        used.filter(|(node, _)| node.duty == Duty::Serves).map(|(_, used)| used).collect()
    };
    let before = serving(model);
    let share = total / before.len() as u64;
    // Every byte without a serving node has to be copied, and so has the share of each empty node.
    let homeless = total - before.iter().sum::<u64>();
    let minimum = homeless.max(before.iter().filter(|&&used| used == 0).count() as u64 * share);

    let (mut times, mut copied) = (Vec::new(), 0);
    model.copies = 0;
    loop {
        model.report_space();
        let start = cpu_time();
        let plan = plan(&model.cluster);
        times.push(cpu_time() - start);
        if plan.moves.is_empty() {
            assert_eq!((plan.moving, plan.blocked, plan.short_of_copies), (0, 0, 0));
            break;
        }
        assert!(times.len() < 200, "{name}: it does not come to rest");
        for next in plan.moves {
            let copies = model.copies;
            model.apply(next);
            let bytes = model.position(next.range).map_or(0, |at| model.cluster.ranges[at].bytes);
            copied += (model.copies - copies) as u64 * bytes;
        }
    }

    let least_moves = minimum / (total / 3 / model.cluster.ranges.len() as u64);
    let at_rest = times[times.len() - 1];
    times.sort_unstable();
    let (median, slowest) = (times[times.len() / 2], times[times.len() - 1]);
    println!(
        "{} ranges, {name}: {} moves for {least_moves}, {} % of the least bytes; {} plans, \
         median {median:.1?}, slowest {slowest:.1?}, at rest {at_rest:.1?}",
        model.cluster.ranges.len(),
        model.copies,
        copied * 100 / minimum,
        times.len(),
    );
    assert!(copied * 10 <= minimum * 11 && model.copies as u64 * 10 <= least_moves * 11);
    assert!(slowest < Duration::from_secs(1).max(PER_RANGE * model.cluster.ranges.len() as u32));
    let after = serving(model);
    assert_eq!(after.iter().sum::<u64>(), total);
    assert!(after.iter().all(|used| used.abs_diff(share) * 100 <= share * 6), "{name}: {after:?}");
}

fn grow_drain_and_lose(nodes: u64, ranges: u64) {
    let mut model = at_rest(nodes, ranges);
    let tenth = (nodes / 10).next_multiple_of(ZONES);
    (nodes..nodes + tenth).for_each(|id| model.add_node(id, &zone(id)));
    check("added nodes", &mut model);

    (0..tenth).for_each(|id| model.node(id).duty = Duty::Drains);
    check("drained nodes", &mut model);

    // All in one zone, so that every range keeps its majority.
    (0..tenth / ZONES).for_each(|step| model.lose(tenth + step * ZONES));
    check("lost nodes", &mut model);
}

#[test]
fn a_thousand_nodes() {
    grow_drain_and_lose(1_000, 100_000);
}

#[test]
fn dozens_of_nodes() {
    grow_drain_and_lose(56, 16_384);
}

#[test]
#[ignore = "takes minutes"]
fn as_large_as_the_store_gets() {
    grow_drain_and_lose(232, 250_000);
}
