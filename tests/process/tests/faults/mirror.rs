//! The Go program `mirror` follows a prefix through faults. At each checkpoint, its copy must equal a scan.

use std::cell::Cell;
use std::fs::{self, File};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use process_tests::{Proxies, say};
use proto::v1::consistency::Level;
use proto::v1::kv_client::KvClient;
use proto::v1::operation::Kind;
use proto::v1::{
    Consistency, DeleteOperation, Operation, PutOperation, PutWithTtlOperation, Row, ScanRequest,
    WriteRequest,
};
use rand::seq::index::sample;
use rand::{random, random_range};
use tempfile::TempDir;
use testing::{Cluster, wait_until};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;

use crate::faults::{alone, three};

const PREFIX: &str = "mirrored/";
const PREFIX_END: &str = "mirrored0";
const KEYS: usize = 100;
/// The pause between two writes of a writer. It leaves few enough checkpoints to check them all.
const PACE: Duration = Duration::from_millis(50);
/// The number of writes between two faults.
const BETWEEN: usize = 20;

/// The program, and what it prints.
struct Mirror {
    _process: Child,
    folder: TempDir,
}

impl Mirror {
    /// Builds the program into a new folder.
    async fn build() -> TempDir {
        let folder = TempDir::new().unwrap();
        let mut go = Command::new("go");
        // With -trimpath, it shares the compiled packages with dev/clients.
        go.args(["-C", "../../clients/go", "build", "-trimpath", "-buildvcs=false", "-o"]);
        go.arg(folder.path().join("mirror")).arg("./examples/mirror");
        let built = go.output().await.expect("Go is missing: run dev/setup go");
        assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
        folder
    }

    fn start(folder: TempDir, cluster: &Cluster) -> Self {
        let mut command = Command::new(folder.path().join("mirror"));
        command.arg(PREFIX).args(cluster.nodes.iter().map(|node| node.client_address().to_string()));
        command.stdout(File::create(folder.path().join("output")).unwrap()).kill_on_drop(true);
        Self { _process: command.spawn().unwrap(), folder }
    }

    /// Returns each checkpoint so far, with the summary of the copy.
    fn checkpoints(&self) -> Vec<(u64, String)> {
        let output = fs::read_to_string(self.folder.path().join("output")).unwrap();
        let parse = |line: &str| {
            let (checkpoint, summary) = line.strip_prefix("checkpoint ").unwrap().split_once(": ").unwrap();
            (checkpoint.parse().unwrap(), summary.to_owned())
        };
        // The last line may be incomplete.
        output.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')).map(parse).collect()
    }

    /// Waits until the copy has caught up with the writers, and with some more of their writes.
    async fn catches_up(&self, writers: &Writers) {
        writers.more().await;
        let newest = writers.newest.get();
        let look = async || self.checkpoints().pop().filter(|(checkpoint, _)| *checkpoint >= newest);
        wait_until("the mirror catches up", look).await;
    }
}

/// What the writers have been told.
#[derive(Default)]
struct Writers {
    written: Cell<usize>,
    newest: Cell<u64>,
}

impl Writers {
    /// Writes through one node for ever. A failure does no harm, because the scans show what was done.
    async fn write(&self, mut kv: KvClient<Channel>) {
        loop {
            let keys = sample(&mut rand::rng(), KEYS, random_range(1..=4));
            let operations = keys.into_iter().map(operation).collect();
            let write = kv.write(WriteRequest { operations, ..WriteRequest::default() });
            if let Ok(Ok(written)) = timeout(Duration::from_secs(1), write).await {
                self.written.update(|count| count + 1);
                self.newest.update(|newest| newest.max(written.get_ref().timestamp));
            }
            sleep(PACE).await;
        }
    }

    async fn more(&self) {
        let enough = self.written.get() + BETWEEN;
        wait_until("writes go on", async || (self.written.get() >= enough).then_some(())).await;
    }
}

/// Returns a random change to a key. A few of the keys are just outside the prefix.
fn operation(number: usize) -> Operation {
    let prefix = if number < KEYS - 5 { PREFIX } else { PREFIX_END };
    let (key, value) = (format!("{prefix}{number:02}").into(), random::<u32>().to_string().into());
    let kind = match random_range(0..4) {
        0 => Kind::Delete(DeleteOperation { key }),
        1 => Kind::PutWithTtl(PutWithTtlOperation { key, value, ttl_millis: 2_000 }),
        _ => Kind::Put(PutOperation { key, value }),
    };
    Operation { kind: Some(kind) }
}

async fn scan(kv: &KvClient<Channel>, timestamp: u64) -> Vec<Row> {
    let (mut rows, mut next) = (Vec::new(), Some(Bytes::from(PREFIX)));
    while let Some(start) = next {
        let consistency = Some(Consistency { level: Some(Level::SnapshotTimestamp(timestamp)) });
        let request = ScanRequest { start, end: PREFIX_END.into(), consistency, ..ScanRequest::default() };
        let page =
            wait_until("a scan", async || kv.clone().scan(request.clone()).await.ok()).await.into_inner();
        rows.extend(page.rows);
        next = page.resume;
    }
    rows
}

/// Returns what the program prints for these rows. The digest is FNV-1a.
fn summary(rows: &[Row]) -> String {
    let lines = rows.iter().map(|row| format!("{:x} {:x} {}\n", row.key, row.value, row.version));
    let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    let digest = lines.flat_map(String::into_bytes).fold(0xcbf2_9ce4_8422_2325, mix);
    format!("{} keys, digest {digest:016x}", rows.len())
}

#[tokio::test]
async fn a_mirror_equals_a_scan_at_each_checkpoint_despite_kills_cuts_and_splits() {
    let _alone = alone().await;
    let program = Mirror::build().await;
    let mut cluster = three().await;
    let proxies = Proxies::between(&mut cluster).await;
    cluster.split(format!("{PREFIX}50")).await;
    let writers = Writers::default();
    let clients: Vec<_> = cluster.nodes.iter().map(|node| writers.write(node.kv())).collect();
    let faults = async {
        // So the first scan finds keys, and runs while they change.
        writers.more().await;
        let mirror = Mirror::start(program, &cluster);
        // Each node has its turn, so the faults hit the leaders as well as the node that serves the watch.
        for (node, split) in [(1, 25), (2, 75), (3, 10)] {
            mirror.catches_up(&writers).await;
            cluster.node_mut(node).kill();
            cluster.split(format!("{PREFIX}{split}")).await;
            mirror.catches_up(&writers).await;
            cluster.node_mut(node).start();
            let is_ready = async || cluster.node(node).status().await.filter(|status| status.ready);
            wait_until("the node is ready", is_ready).await;
            for cut in [true, false] {
                proxies.cut_from(node % 3 + 1, cut);
                proxies.cut_to(node % 3 + 1, cut);
                writers.more().await;
            }
        }
        mirror.catches_up(&writers).await;
        mirror.checkpoints()
    };
    let checkpoints = tokio::select! {
        checkpoints = faults => checkpoints,
        _ = join_all(clients) => unreachable!("the writers never stop"),
    };

    assert!(checkpoints.len() > BETWEEN, "{checkpoints:?}");
    assert!(checkpoints.is_sorted_by(|one, next| one.0 < next.0), "{checkpoints:?}");
    let kv = cluster.node(cluster.leader().await.node).kv();
    for (checkpoint, copy) in &checkpoints {
        let rows = scan(&kv, *checkpoint).await;
        assert_eq!(*copy, summary(&rows), "at {checkpoint}: {rows:?}");
    }
    say(&format!("mirror: {} writes, {} checkpoints checked", writers.written.get(), checkpoints.len()));
}
