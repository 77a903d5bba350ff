//! The memory of watches whose readers are stuck, and their start under a local rule.

use std::collections::BTreeMap;

use keys::{Bounds, KeyPosition};
use store::command::request::{Content, Limits, RequestError, Token};
use store::mutant::Mutant;
use store::watch::{LocalKeys, Response, Settings, WatchError, WatchId, Watches};

use crate::cluster::ranges::bytes;
use crate::cluster::staging::{numbers, puts};
use crate::cluster::timestamps::{FAR, with_local_rule};
use crate::cluster::world::World;
use crate::cluster::{catches, put, written};

const TOTAL_BYTES: usize = 2_000;

struct Watching {
    world: World,
    watches: Watches,
    /// The requests of the watches, by the token that the store sees.
    sent: BTreeMap<Token, Token>,
}

impl Watching {
    fn new() -> Self {
        let watches = Watches::new(Settings { total_bytes: TOTAL_BYTES, ..Settings::default() });
        Self { world: World::split_at(["z"]), watches, sent: BTreeMap::new() }
    }

    fn step(&mut self) {
        let Self { world, watches, sent } = self;
        for (token, request) in watches.poll_requests(world.time) {
            let at = match request.position() {
                Some(KeyPosition::At(key)) => world.leader_with(&String::from_utf8_lossy(key)),
                _ => world.leader().unwrap(),
            };
            sent.insert(world.request(at, request), token);
        }
        world.pass_millis(1);
        sent.retain(|sent, token| {
            world.response(*sent).map(|of| watches.answered(world.time, *token, of)).is_none()
        });
    }

    fn read(&mut self, id: WatchId) -> Result<Response, WatchError> {
        let response = (0..1_000).find_map(|_| {
            self.step();
            self.watches.poll_response(self.world.time, id, usize::MAX)
        });
        response.expect("a response")
    }

    /// Opens a watch for each key, and writes the keys while nobody reads.
    fn fill(&mut self, keys: usize, value: &str) -> Vec<WatchId> {
        let keys: Vec<_> = (0..keys).map(|key| format!("{key:03}")).collect();
        let mut ids = Vec::new();
        for key in &keys {
            let span = Bounds { start: bytes(key), end: bytes(&format!("{key}/")) };
            let id = self.watches.open(&span, None).unwrap();
            assert_eq!(self.read(id).unwrap().events, []);
            ids.push(id);
        }
        for key in &keys {
            self.world.routed(put(key, value)).unwrap();
            (0..60).for_each(|_| self.step());
            assert!(self.watches.status(self.world.time).buffered_bytes <= TOTAL_BYTES);
        }
        ids
    }
}

#[test]
fn stuck_watches_give_up_their_values_and_read_them_again() {
    let (mut watching, value) = (Watching::new(), "v".repeat(500));
    for id in watching.fill(6, &value) {
        let events = watching.read(id).unwrap().events;
        assert_eq!(events[0].content, Content::Value { value: bytes(&value), ttl: None });
    }
}

#[test]
fn stuck_watches_end_if_not_even_their_keys_fit() {
    let mut watching = Watching::new();
    let ids = watching.fill(30, "v");
    let is_ended =
        |id: &WatchId| matches!(watching.read(*id), Err(WatchError::Refused(RequestError::Busy { .. })));
    assert!((1..30).contains(&ids.iter().copied().filter(is_ended).count()));
}

#[test]
fn a_watch_gets_the_local_write_after_its_first_response() {
    catches(Mutant::WatchStartsOpen, || {
        let mut watching = Watching { world: with_local_rule(), ..Watching::new() };
        let mut local = LocalKeys::default();
        local.add(watching.world.nodes[0].store.as_ref().unwrap().layout().unwrap());
        watching.watches.set_local_keys(local);
        // The first page comes from the range before the local one. New prefetched timestamps are slow to arrive.
        watching.world.distances.insert((0, FAR), 60_000);
        let id = watching.watches.open(&Bounds { start: bytes("b"), end: bytes("d") }, None).unwrap();
        let start = watching.read(id).unwrap().checkpoint;
        assert!(written(watching.world.answer(FAR, put("c", "v")).unwrap()) > start);
    });
}

#[test]
fn a_staged_commit_that_does_not_fit_into_memory_is_sent_page_by_page() {
    catches(Mutant::LargeCommitBuffered, || {
        let limits = Limits { batch_operations: 4, delete_range_keys: 4, page_keys: 4, ..Limits::default() };
        let settings = Settings { limits, buffer_bytes: 500, total_bytes: 5_000, ..Settings::default() };
        let world = World::split_with(["h", "p"], |settings| settings.limits.page_keys = 4);
        let mut watching = Watching { world, watches: Watches::new(settings), sent: BTreeMap::new() };
        let id = watching.watches.open(&Bounds { start: bytes("a"), end: bytes("p") }, None).unwrap();
        watching.read(id).unwrap();

        let (keys, owner) = ([numbers("a", 100), numbers("k", 100)].concat(), watching.world.open_owner("r"));
        watching.world.stage(puts(&owner, &keys, "new")).unwrap();
        let before = written(watching.world.routed(put("m", "before")).unwrap());
        assert_eq!(watching.read(id).unwrap().events[0].version, before, "an open owner holds up no watch");
        let decided = watching.world.decide(&owner, 1);
        let after = written(watching.world.routed(put("b", "after")).unwrap());

        let (mut events, mut checkpoint) = (Vec::new(), before);
        while checkpoint < after {
            let response = watching.read(id).unwrap();
            assert!(watching.watches.status(watching.world.time).buffered_bytes <= 2_000);
            assert!(response.events.iter().all(|event| event.version > checkpoint));
            events.extend(response.events.into_iter().map(|event| (event.version, event.key)));
            checkpoint = response.checkpoint;
        }
        let expected = keys.iter().map(|key| (decided, bytes(key))).chain([(after, bytes("b"))]);
        assert_eq!(events, expected.collect::<Vec<_>>());
    });
}
