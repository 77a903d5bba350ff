//! Streams with large revisions, with history that goes away under them, and without a leader.

use std::time::Duration;

use store::command::etcd::{Command, Import, KeyRange, MAX_REQUEST_BYTES, Operation, Txn};
use store::command::request::RequestError;
use store::mutant::Mutant;
use store::range::RangeError;
use store::range::etcd::Event;
use store::watch::WatchError;
use store::watch::etcd::{Create, News, Request, Response, Settings, StreamId, Streams};

use super::{cluster, delete, put};
use crate::cluster::world::World;
use crate::cluster::{catches, isolate};

/// The streams of a follower.
struct Serving {
    world: World,
    at: usize,
    streams: Streams,
}

fn all_keys() -> Create {
    Create { keys: KeyRange::all(), with_previous: true, ..Create::default() }
}

impl Serving {
    fn new(change: impl FnOnce(&mut Settings)) -> Self {
        let (world, mut settings) = (cluster(), Settings::default());
        change(&mut settings);
        Self { at: (world.leader().unwrap() + 1) % 3, world, streams: Streams::new(settings) }
    }

    fn pass_millis(&mut self, count: usize) {
        let Self { world, at, streams } = self;
        for _ in 0..count {
            world.pass_millis(1);
            let store = world.nodes[*at].store.as_ref().unwrap();
            streams.observe(world.time, store.etcd_revisions(), store.first_leader().is_some());
            for (token, read) in streams.poll_reads(world.time) {
                let answer = store.etcd_reader().and_then(|reader| match read.answer(&reader) {
                    Err(RangeError::Refused(error)) => Err(error),
                    answer => Ok(answer.unwrap()),
                });
                streams.answered(world.time, token, answer);
            }
        }
    }

    /// Opens a stream with watches, and reads until they wait for changes.
    fn open(&mut self, requires_leader: bool, watches: impl IntoIterator<Item = Create>) -> StreamId {
        self.pass_millis(50);
        let id = self.streams.open(self.world.time, requires_leader).unwrap();
        for create in watches {
            self.streams.request(id, Request::Create(create));
            assert_eq!(self.read(id).unwrap().news, News::Created);
        }
        assert_eq!(self.read_within(id, 20), None);
        id
    }

    fn read_within(&mut self, id: StreamId, millis: usize) -> Option<Result<Response, WatchError>> {
        (0..millis).find_map(|_| {
            self.pass_millis(1);
            self.streams.poll_response(self.world.time, id)
        })
    }

    fn read(&mut self, id: StreamId) -> Result<Response, WatchError> {
        self.read_within(id, 3_000).expect("a response")
    }
}

/// Returns a stream whose watches get a revision of five events with half a MiB each.
fn large_revision(mut serving: Serving, watches: impl IntoIterator<Item = Create>) -> (Serving, StreamId) {
    serving.world.is_checked = false;
    (0..5).for_each(|key| _ = serving.world.run(put(&key.to_string(), &"v".repeat(1 << 19))));
    let id = serving.open(false, watches);
    serving.world.run(delete(KeyRange::all()));
    (serving, id)
}

#[test]
fn a_large_revision_comes_whole_or_in_fragments_that_follow_each_other() {
    let fragmented = Create { with_fragments: true, ..all_keys() };
    let (mut serving, id) =
        large_revision(Serving::new(|_| {}), [fragmented.clone(), all_keys(), fragmented]);
    let mut seen = Vec::new();
    while let Some(response) = serving.read_within(id, 100) {
        let Ok(Response { id, revision: 7, news: News::Events { events, is_fragment } }) = response else {
            panic!("{response:?}")
        };
        assert!(id == 1 || events.iter().map(Event::size).sum::<usize>() <= MAX_REQUEST_BYTES);
        seen.push((id, events.iter().map(|event| event.kv.key[0] as char).collect::<String>(), is_fragment));
    }
    let mut watches: Vec<_> = seen.chunk_by(|one, next| one.0 == next.0).collect();
    watches.sort();
    let fragments = |id| [(id, "01".into(), true), (id, "23".into(), true), (id, "4".into(), false)];
    assert_eq!(watches, [&fragments(0)[..], &[(1, "01234".into(), false)], &fragments(2)]);
}

#[test]
fn a_revision_beyond_the_limit_ends_only_the_watch_without_fragments() {
    let serving = Serving::new(|settings| settings.revision_bytes = 1 << 20);
    let (mut serving, id) =
        large_revision(serving, [all_keys(), Create { with_previous: false, ..all_keys() }]);
    let mut responses = [(); 2].map(|()| serving.read(id).unwrap());
    responses.sort_by_key(|response| response.id);
    assert!(matches!(&responses[0].news, News::Canceled(reason) if reason.contains("without fragments")));
    assert!(matches!(&responses[1].news, News::Events { events, .. } if events.len() == 5));
}

#[test]
fn each_delete_in_a_revision_reports_the_key_before_that_revision() {
    let mut serving = Serving::new(|_| {});
    serving.world.run(put("k", "before"));
    let id = serving.open(false, [all_keys()]);
    let steps = [delete(KeyRange::all()), put("k", "between"), delete(KeyRange::all())].map(|step| {
        let Command::Txn(nested) = step else { panic!("no transaction") };
        Operation::Txn(nested)
    });
    serving.world.run(Command::Txn(Txn { success: steps.into(), ..Txn::default() }));
    let News::Events { events, .. } = serving.read(id).unwrap().news else { panic!("no events") };
    let previous: Vec<_> = events.into_iter().map(|event| event.previous.map(|kv| kv.value)).collect();
    assert_eq!(previous, [Some("before".into()), None, Some("before".into())]);
}

#[test]
fn no_event_is_sent_without_the_value_before_it() {
    catches(Mutant::PreviousFromLaterView, || {
        let mut serving = Serving::new(|settings| settings.watches.total_bytes = 1_000);
        let before = "v".repeat(2_000);
        serving.world.run(put("k", &before));
        let id = serving.open(false, [all_keys()]);
        // Nobody reads, so the watch gives up the values of its events.
        serving.world.run(put("k", "after"));
        serving.pass_millis(50);
        let last = serving.world.run(put("other", "v"));
        serving.pass_millis(50);
        serving.world.compact_and_sweep(last);
        match serving.read(id).unwrap().news {
            News::Events { events, .. } => assert_eq!(events[0].previous.as_ref().unwrap().value, before),
            news => assert_eq!(news, News::Compacted(last)),
        }
    });
}

#[test]
fn a_stream_that_requires_a_leader_ends_without_one() {
    catches(Mutant::WatchWithoutLeader, || {
        let mut serving = Serving::new(|settings| settings.leaderless = Duration::from_millis(600));
        let [requiring, patient] = [true, false].map(|requires| serving.open(requires, [all_keys()]));
        isolate(&mut serving.world, serving.at);
        assert_eq!(serving.read_within(requiring, 600), None);
        assert_eq!(serving.read_within(requiring, 600), Some(Err(RequestError::NoLeader.into())));
        let revision = serving.world.run(put("k", "v"));
        serving.world.cut.clear();
        assert_eq!(serving.read(patient).unwrap().revision, revision);
    });
}

#[test]
fn a_watch_ahead_of_its_node_is_not_compacted_by_a_snapshot() {
    catches(Mutant::CancelsFutureWatch, || {
        let mut serving = Serving::new(|_| {});
        isolate(&mut serving.world, serving.at);
        let last = (0..100).map(|_| serving.world.run(put("k", "v"))).max().unwrap();
        serving.world.compact_and_sweep(last);
        let ahead = Create { start: last + 1, ..all_keys() };
        let id = serving.open(false, [ahead.clone()]);
        serving.world.cut.clear();
        assert!(matches!(serving.read(id), Err(WatchError::Refused(RequestError::Busy { .. }))));
        let resumed = serving.open(false, [ahead]);
        serving.world.run(put("k", "next"));
        assert_eq!(serving.read(resumed).unwrap().revision, last + 1);
    });
}

#[test]
fn an_import_ends_all_streams_and_their_history() {
    let mut serving = Serving::new(|_| {});
    let id = serving.open(false, [all_keys()]);
    serving.world.run(Command::Import(1, Import::Begin(5)));
    assert!(matches!(serving.read(id), Err(WatchError::Refused(RequestError::Busy { .. }))));
    assert!(serving.streams.open(serving.world.time, false).is_err());
    serving.streams.close(id);

    let first = serving.world.run(Command::Import(1, Import::End));
    let id = serving.open(false, [Create { start: first, ..all_keys() }]);
    serving.streams.request(id, Request::Create(Create { start: 6, ..all_keys() }));
    assert_eq!([(); 2].map(|()| serving.read(id).unwrap().news), [News::Created, News::Compacted(first)]);
    serving.world.run(put("k", "v"));
    assert_eq!(serving.read(id).unwrap().revision, first + 1);
}
