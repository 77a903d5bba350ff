//! The user changes modes at random, while members are silent and grants cannot be read.

use operator_plan::NodeId;
use operator_plan::security::{Access, Kept, MemberModes, Modes, Situation, Tls};
use proptest::prelude::*;
use proptest::test_runner::TestRng;

use crate::common::seeded;

/// How members connect to each other.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
enum Stage {
    #[default]
    Unused,
    Used,
    Only,
}

#[derive(Debug, Default)]
struct World {
    wanted: Modes,
    kept: Kept,
    /// `None` until the first one is set.
    policy: Option<Modes>,
    stage: Stage,
    bootstrapped: bool,
    /// Whether the nodes are of version 0.2.0, which accept plain members unless the cluster is closed.
    is_earlier: bool,
}

fn is_closed(modes: Modes) -> bool {
    modes.tls == Some(Tls::Required) || modes.access == Some(Access::Enforced)
}

fn any_modes(random: &mut TestRng) -> Modes {
    let tls =
        [None, Some(Tls::Off), Some(Tls::Permissive), Some(Tls::Required)][random.next_u32() as usize % 4];
    let access = [None, Some(Access::Open), Some(Access::Report), Some(Access::Enforced)]
        [random.next_u32() as usize % 4];
    Modes { tls, access }
}

impl World {
    fn in_effect(&self) -> MemberModes {
        let is_only = self.stage == Stage::Only;
        MemberModes {
            uses_tls: self.stage != Stage::Unused,
            peers_closed: is_only,
            tls_required: is_only
                && self.policy.map_or(self.kept.tls_required, |modes| modes.tls == Some(Tls::Required)),
            access_enforced: is_only
                && self
                    .policy
                    .map_or(self.kept.access_enforced, |modes| modes.access == Some(Access::Enforced)),
        }
    }

    /// The leader moves one stage towards its policy.
    fn lead(&mut self) {
        let policy = self.policy.unwrap_or_default();
        self.stage = match self.stage {
            Stage::Only if self.policy.is_none() => Stage::Only,
            Stage::Used | Stage::Only if is_closed(policy) => Stage::Only,
            Stage::Used | Stage::Only if !self.is_earlier && policy.tls != Some(Tls::Off) => Stage::Only,
            Stage::Unused | Stage::Used if policy.tls == Some(Tls::Off) => Stage::Unused,
            _ => Stage::Used,
        };
    }

    fn situation(&self, answers: bool) -> Situation {
        let effect = answers.then(|| self.in_effect());
        Situation {
            wanted: self.wanted,
            bootstrapped: self.bootstrapped,
            paused: false,
            kept: self.kept,
            leader: effect.map(|effect| (self.policy.unwrap_or_default(), effect)),
            members: [(NodeId(1), effect)].into(),
        }
    }

    fn pass(&mut self, answers: bool, has_grants: bool) {
        let (situation, before) = (self.situation(answers), self.in_effect());
        self.kept = situation.keep();
        assert!(self.kept.uses_tls || !situation.kept.uses_tls, "the operator fell back: {self:?}");
        if !answers {
            return;
        }
        let stored = self.policy.unwrap_or_default();
        let modes = situation.request(has_grants).modes.over(stored);
        self.policy = Some(modes);
        assert_ne!(modes.tls, Some(Tls::Off), "anybody can pose as a member: {self:?}");
        assert!(self.kept.uses_tls || !is_closed(modes), "the operator's pods are locked out: {self:?}");
        if self.wanted.tls.is_none() {
            assert_eq!(
                modes.tls == Some(Tls::Required),
                before.tls_required || stored.tls == Some(Tls::Required)
            );
        }
        if modes.access == Some(Access::Enforced) {
            assert!(self.wanted.access.is_some() || before.access_enforced || stored.access == modes.access);
            assert!(
                has_grants || before.access_enforced || stored.access == modes.access,
                "clients are locked out: {self:?}"
            );
        } else {
            let is_asked = matches!(self.wanted.access, Some(Access::Open | Access::Report));
            assert!(is_asked || !before.access_enforced, "the cluster was opened: {self:?}");
        }
    }

    fn starts_closed(&self) -> bool {
        self.kept.tls_required || self.kept.access_enforced
    }
}

#[test]
pub fn nobody_is_locked_out_or_let_in_while_modes_change() {
    for seed in 0..2_000 {
        let mut random = seeded(seed);
        let mut world = World { wanted: any_modes(&mut random), ..World::default() };
        world.is_earlier = seed % 2 == 0;
        if seed % 3 == 0 {
            // An earlier operator has left it open.
            world.policy = Some(Modes { tls: (seed % 9 != 0).then_some(Tls::Off), access: None });
        } else {
            world.pass(false, true);
            let tls_required = matches!(world.wanted.tls, None | Some(Tls::Required));
            let access_enforced = matches!(world.wanted.access, None | Some(Access::Enforced));
            assert_eq!(world.kept, Kept { uses_tls: true, tls_required, access_enforced }, "seed {seed}");
        }
        world.stage = if world.starts_closed() { Stage::Only } else { Stage::Unused };
        world.bootstrapped = true;
        for _ in 0..60 {
            match random.next_u32() % 8 {
                0 => world.wanted = any_modes(&mut random),
                1..4 => world.lead(),
                pass => world.pass(pass != 4, pass != 5),
            }
            assert!(
                !world.starts_closed() || world.stage == Stage::Only,
                "a new pod is locked out: {world:?}"
            );
        }
        for _ in 0..6 {
            world.pass(true, true);
            world.lead();
        }
        let (policy, effect) = (world.policy.unwrap(), world.in_effect());
        let tls = world.wanted.tls.map(|tls| if tls == Tls::Off { Tls::Permissive } else { tls });
        let wanted = Modes { tls, ..world.wanted };
        assert_eq!((wanted.over(policy), world.situation(true).pending()), (policy, None), "{world:?}");
        let MemberModes { uses_tls, peers_closed, tls_required, access_enforced } = effect;
        assert!(uses_tls && (peers_closed || world.is_earlier), "{world:?}");
        assert_eq!(world.kept, Kept { uses_tls, tls_required, access_enforced }, "seed {seed}");
    }
}

#[test]
fn a_paused_operator_does_not_close_what_an_administrator_has_opened() {
    let open = Modes { tls: Some(Tls::Permissive), access: Some(Access::Open) };
    let kept = Kept { uses_tls: true, tls_required: true, access_enforced: true };
    let world =
        World { kept, policy: Some(open), stage: Stage::Used, bootstrapped: true, ..World::default() };
    assert_eq!(Situation { paused: true, ..world.situation(true) }.request(true).modes, open);
}
