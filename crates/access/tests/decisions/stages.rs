//! A model of members that learn of each stage at their own pace, while an administrator changes the modes at any time.

use access::{Gate, Port, stage};
use proptest::collection::vec;
use proptest::prelude::*;
use proto::admin::v1::{MemberTls, Policy, SecurityStatus, TlsMode};

use crate::{gate, runner};

struct World {
    /// All versions of the policy.
    log: Vec<Gate>,
    /// The version that each member has applied.
    applied: [usize; 3],
    certified: [bool; 3],
}

impl World {
    fn latest(&self) -> &Gate {
        self.log.last().unwrap()
    }

    fn append(&mut self, policy: Policy, stage: MemberTls) {
        self.log.push(gate(self.log.len() as u64, policy, stage));
    }

    fn advance(&mut self) {
        let rules = self.latest().rules.clone();
        let is_prepared = |member: usize| {
            let gate = &self.log[self.applied[member]];
            let (policy_version, member_tls) = (gate.rules.version(), gate.member_tls().into());
            let status = SecurityStatus { policy_version, member_tls, ..SecurityStatus::default() };
            stage::obstacle(&rules, self.certified[member].then_some(&status).ok_or("no TLS")).is_none()
        };
        if let Some(next) = stage::next(&rules).filter(|_| (0..3).all(is_prepared)) {
            self.append(rules.policy().clone(), next);
        }
    }

    fn reaches(&self, from: usize, to: usize) -> bool {
        match self.log[self.applied[from]].member_tls() {
            MemberTls::Unused => self.log[self.applied[to]].accepts_plain(Port::Peer),
            MemberTls::Used | MemberTls::Only => self.certified[from] && self.certified[to],
        }
    }
}

#[test]
pub(crate) fn members_understand_each_other_through_all_changes() {
    let checked = runner().run(&vec((0..10, 0..3_usize), 0..150), |events| {
        let mut world = World { log: vec![Gate::default()], applied: [0; 3], certified: [true, true, false] };
        for (event, which) in events {
            match event {
                0 => {
                    let tls = [TlsMode::Off, TlsMode::Permissive, TlsMode::Required][which].into();
                    world.append(Policy { tls, ..Policy::default() }, world.latest().member_tls());
                }
                1 => world.certified[which] = true,
                2 | 3 => world.advance(),
                _ => world.applied[which] = (world.applied[which] + 1).min(world.log.len() - 1),
            }
            prop_assert!((0..9).all(|pair| world.reaches(pair / 3, pair % 3)));
        }
        for _ in 0..2 {
            (world.certified, world.applied) = ([true; 3], [world.log.len() - 1; 3]);
            world.advance();
        }
        prop_assert_eq!(world.latest().member_tls(), stage::wanted(world.latest().rules.policy()));
        Ok(())
    });
    checked.unwrap();
}
