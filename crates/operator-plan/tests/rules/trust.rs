//! Certificates and authorities are replaced while files arrive late, members are down, and keys get lost.

use operator_plan::security::{
    Authority, Certificate, Holder, Lifetimes, Loaded, Rotation, Source, Trust, Validity,
};
use operator_plan::{Fingerprint, NodeId};
use proptest::prelude::*;
use proptest::test_runner::TestRng;

use crate::common::seeded;

const LIFETIMES: Lifetimes = Lifetimes { certificate: 120, authority: 3_000 };
/// Files reach a running member within this time.
const MOST_DELAY: i64 = 8;

#[derive(Default)]
struct Member {
    /// The authorities and the certificate that its node uses.
    loaded: Option<(Vec<Fingerprint>, Certificate)>,
    /// Until then, it neither answers nor gets files.
    cut_off_until: i64,
}

struct World {
    seed: u32,
    random: TestRng,
    trust: Trust,
    members: [Member; 3],
    /// The authorities that a slow client trusts.
    client: Vec<Fingerprint>,
    made: u32,
    /// The authority in the user's Secret.
    supplied: Option<Authority>,
}

impl World {
    fn new(seed: u32) -> Self {
        let empty = Holder { trusts: Vec::new(), certificate: None, loaded: Loaded::Unknown };
        let trust = Trust {
            now: 0,
            lifetimes: LIFETIMES,
            source: Source::Operator,
            current: None,
            next: None,
            former: Vec::new(),
            changed: 0,
            published: Vec::new(),
            replace: None,
            retire: None,
            holders: (1..=3).map(|node| (NodeId(node), empty.clone())).collect(),
        };
        Self {
            seed,
            random: seeded(seed),
            trust,
            members: Default::default(),
            client: Vec::new(),
            made: 0,
            supplied: None,
        }
    }

    fn once_in(&mut self, times: u32) -> bool {
        self.random.next_u32().is_multiple_of(times)
    }

    fn make(&mut self, life: i64) -> Authority {
        self.made += 1;
        let validity = Validity { issued: self.trust.now, expires: self.trust.now + life };
        Authority { id: Fingerprint(self.made.to_string()), validity }
    }

    fn lose_key(&mut self) {
        self.trust.former.extend(self.trust.current.take().map(|old| old.id));
    }

    fn supply(&mut self, authority: Option<Authority>) {
        self.trust.source = Source::User(authority.as_ref().map(|authority| authority.id.clone()));
        self.supplied = authority;
    }

    /// Returns a new authority. The next one that it displaces stays trusted.
    fn successor(&mut self) -> Option<Authority> {
        let new = self.supplied.clone().unwrap_or_else(|| self.make(LIFETIMES.authority));
        self.trust.former.extend(self.trust.next.take().map(|old| old.id));
        self.trust.former.retain(|id| *id != new.id);
        self.trust.changed = self.trust.now;
        Some(new)
    }

    fn pass(&mut self) {
        match self.trust.rotation() {
            Rotation::Rest | Rotation::Wait(_) => {}
            Rotation::Create => self.trust.current = self.successor(),
            Rotation::Introduce => self.trust.next = self.successor(),
            Rotation::Promote => {
                self.lose_key();
                (self.trust.current, self.trust.changed) = (self.trust.next.take(), self.trust.now);
            }
            Rotation::Retire => self.trust.former.clear(),
        }
        let own = self.trust.current.iter().chain(&self.trust.next).map(|authority| authority.id.clone());
        self.trust.published = own.chain(self.trust.former.clone()).collect();
        for (node, mut holder) in self.trust.holders.clone() {
            // The operator crashes.
            if self.trust.now % 4 != 0 && self.once_in(3) {
                return;
            }
            if self.trust.renews(&holder) {
                let Authority { id, validity } = self.make(LIFETIMES.certificate);
                holder.certificate = Some(Certificate {
                    id,
                    validity,
                    issuer: self.trust.signer().unwrap().id.clone(),
                    has_names: true,
                });
            }
            holder.trusts.clone_from(&self.trust.published);
            self.trust.holders.insert(node, holder);
        }
    }

    fn tick(&mut self) {
        self.pass();
        let now = self.trust.now;
        for (member, holder) in self.members.iter_mut().zip(self.trust.holders.values_mut()) {
            let is_there = now >= member.cut_off_until;
            if is_there && (now % MOST_DELAY == 0 || self.random.next_u32().is_multiple_of(6)) {
                member.loaded = holder.certificate.clone().map(|own| (holder.trusts.clone(), own));
            }
            let reported = member.loaded.clone().filter(|_| is_there);
            holder.loaded = reported
                .map_or(Loaded::Unknown, |(trusts, own)| Loaded::Files { trusts, certificate: own.id });
        }
        // Whoever retires an authority by command has taken care of the clients.
        if now % LIFETIMES.notice() == 0 || self.trust.retire.is_some() {
            self.client.clone_from(&self.trust.published);
        }
        self.check();
        self.trust.now += 1;
    }

    fn check(&self) {
        let (seed, now) = (self.seed, self.trust.now);
        let running = self.members.iter().filter(|member| member.cut_off_until != i64::MAX);
        let loaded: Vec<_> = running.filter_map(|member| member.loaded.as_ref()).collect();
        for (trusts, own) in &loaded {
            assert!(own.validity.expires > now, "seed {seed} at {now}: a certificate has expired");
            assert!(self.client.contains(&own.issuer), "seed {seed} at {now}: the client refuses a member");
            let is_accepted = loaded.iter().all(|(others, _)| others.contains(&own.issuer));
            assert!(is_accepted, "seed {seed} at {now}: a member refuses another");
            let accepts = self.trust.current.is_none() || trusts.contains(&self.trust.signer().unwrap().id);
            assert!(accepts, "seed {seed} at {now}: a member refuses the operator");
        }
    }

    fn disturb(&mut self) {
        let (now, current) = (self.trust.now, self.trust.current.clone().map(|current| current.id));
        let is_at_rest = self.trust.rotation() == Rotation::Rest;
        // The loss of a key only goes unnoticed if the certificates last until its successor is known.
        let is_fresh =
            |holder: &Holder| holder.certificate.as_ref().is_some_and(|own| now < own.validity.issued + 40);
        match self.random.next_u32() % 200 {
            0 => self.trust.replace = current,
            1 if self.seed.is_multiple_of(2) => self.trust.retire = current,
            2 if is_at_rest && self.trust.holders.values().all(is_fresh) => self.lose_key(),
            which @ 3..12 => {
                let member = &mut self.members[which as usize % 3];
                if now > member.cut_off_until.saturating_add(MOST_DELAY) {
                    member.cut_off_until = now + 10;
                }
            }
            _ => {}
        }
    }
}

#[test]
pub fn everybody_accepts_everybody_while_authorities_change() {
    for seed in 0..200 {
        let mut world = World::new(seed);
        for time in 0..1_000 {
            world.tick();
            world.disturb();
            if time == 400 && seed % 5 == 0 {
                world.members[0].cut_off_until = i64::MAX;
            }
        }
        // It gets the current files when its pod starts.
        world.members[0] = Member::default();
        (0..300).for_each(|_| world.tick());
        assert_eq!(world.trust.rotation(), Rotation::Rest, "seed {seed}");
        assert_eq!(world.trust.published.len(), 1, "seed {seed}");
    }
}

#[test]
pub fn the_authority_of_the_user_replaces_others_and_is_never_bypassed() {
    for seed in 0..50 {
        let mut world = World::new(seed);
        let supplied = [(); 3].map(|()| world.make(LIFETIMES.authority));
        if seed % 2 == 0 {
            world.supply(None);
            assert!(matches!(world.trust.rotation(), Rotation::Wait(_)), "the Secret is applied later");
            world.supply(Some(supplied[0].clone()));
        }
        for _ in 0..1_000 {
            world.tick();
            let is_supplied = world.supplied.is_some() && world.trust.current == world.supplied;
            match world.random.next_u32() as usize % 200 {
                which @ 0..3 => world.supply(Some(supplied[which].clone())),
                3 => world.supply(None),
                4..8 if is_supplied && world.trust.rotation() == Rotation::Rest => {
                    world.lose_key();
                    world.tick();
                    assert_eq!(world.trust.current, world.supplied, "seed {seed}");
                }
                _ => {}
            }
        }
        world.supply(Some(supplied[0].clone()));
        (0..300).for_each(|_| world.tick());
        assert_eq!(world.trust.published, [supplied[0].id.clone()], "seed {seed}");
        world.trust.replace = Some(supplied[0].id.clone());
        assert!(matches!(world.trust.rotation(), Rotation::Wait(_)), "only the user can replace it");
    }
}

#[test]
fn an_authority_is_replaced_long_before_it_expires() {
    let mut world = World::new(1);
    for _ in 0..3 * LIFETIMES.authority {
        world.tick();
        assert!(!world.trust.current.as_ref().unwrap().validity.expires_soon(world.trust.now));
    }
}

#[test]
fn a_silent_member_does_not_let_the_authority_expire() {
    let mut world = World::new(1);
    world.members[0].cut_off_until = i64::MAX;
    for _ in 0..2 * LIFETIMES.authority {
        world.tick();
        assert!(world.trust.current.as_ref().unwrap().validity.expires > world.trust.now + MOST_DELAY);
    }
}

#[test]
fn retiring_the_successor_of_a_lost_authority_retires_both_at_once() {
    let mut world = World::new(1);
    world.tick();
    world.lose_key();
    world.tick();
    let both = world.trust.published.clone();
    world.trust.retire = world.trust.signer().map(|signer| signer.id.clone());
    (0..LIFETIMES.notice() - 1).for_each(|_| world.tick());
    assert!(world.trust.published.iter().all(|id| !both.contains(id)));
}

#[test]
fn only_a_replaced_authority_of_clients_stays_for_a_while() {
    let mut trust = World::new(1).trust;
    let id = |name: &str| Fingerprint(name.to_owned());
    let former = |trust: &Trust, held: &[(&str, Option<i64>)], wanted: &[&str]| {
        let held = held.iter().map(|(name, until)| (id(name), *until));
        Vec::from_iter(trust.former_client_authorities(held, &wanted.iter().copied().map(id).collect()))
    };
    assert_eq!(former(&trust, &[("a", None)], &["b"]), [(id("a"), LIFETIMES.notice())]);
    assert_eq!(former(&trust, &[("a", None), ("b", None)], &["b"]), [], "the user has revoked it");
    let partly_written = [("a", Some(7)), ("b", None), ("a", None)];
    assert_eq!(former(&trust, &partly_written, &["b"]), [(id("a"), 7)]);
    assert_eq!(former(&trust, &partly_written, &["a"]), [(id("b"), LIFETIMES.notice())]);
    assert_eq!(former(&trust, &partly_written, &[]), []);
    assert_eq!(former(&Trust { now: 7, ..trust.clone() }, &partly_written, &["b"]), []);
    trust.retire = Some(id("a"));
    assert_eq!(former(&trust, &partly_written, &["b"]), []);
}
