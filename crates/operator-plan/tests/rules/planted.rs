//! Planted bugs. Each must be found quickly, or the tests are not testing anything.

use std::panic::catch_unwind;

use operator_plan::mutant::{Mutant, Planted};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::{chance, modes, passes, regions, trust, volumes, zones};

/// Maximum number of random cases to find a planted bug.
const CASES: usize = 20_000;

/// Bugs that the random cases of `chance` do not reach, each with the test that finds it.
const BY_RULES: [(Mutant, fn()); 28] = [
    (Mutant::WritesBlindly, passes::the_cluster_is_read_again_before_a_change),
    (Mutant::WritesAtRest, passes::figures_wait_longer_than_news),
    (Mutant::SettledTooSoon, passes::available_carries_a_generation_once_it_is_fulfilled),
    (Mutant::GivesUp, passes::a_pass_that_failed_is_repeated),
    (Mutant::RefusedSizeDropped, volumes::a_refused_size_is_requested_again_after_five_minutes),
    (Mutant::MistakenSizeKept, volumes::a_size_can_be_corrected_until_the_volume_has_grown),
    (Mutant::TrustAssumed, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::SilentMemberTrusts, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::NextAuthoritySigns, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::ClientsNotNotified, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::RetiredEarly, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::LostAuthorityReplacedAtOnce, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::NeverRenewed, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::ExpiresWithoutKey, trust::everybody_accepts_everybody_while_authorities_change),
    (
        Mutant::SuppliedAuthorityBypassed,
        trust::the_authority_of_the_user_replaces_others_and_is_never_bypassed,
    ),
    (
        Mutant::SuppliedAuthoritySignsAtOnce,
        trust::the_authority_of_the_user_replaces_others_and_is_never_bypassed,
    ),
    (Mutant::NewClusterOpen, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Mutant::MembersStayPlain, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Mutant::MarkedEarly, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Mutant::SilenceEndsTls, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Mutant::ClosedBeforeOperator, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Mutant::FirstPolicyOpens, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Mutant::EnforcedWithoutGrants, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Mutant::VotersStayCrowded, zones::a_learner_in_another_zone_takes_the_vote_of_a_crowded_voter),
    (Mutant::ZoneUnreported, zones::a_zone_that_holds_a_majority_is_reported),
    (Mutant::StrandedMemberAwaited, regions::a_misspelt_region_is_reported_and_can_be_corrected),
    (Mutant::VotersIgnoreRegions, regions::existing_members_stay_and_new_ones_take_their_share_of_the_votes),
    (Mutant::UnmetRuleUnreported, regions::the_condition_says_how_far_the_rules_are_met),
];

/// Bugs that only show up in a whole cluster. The simulator finds them (`sim plan mutants`).
const BY_SIMULATOR: [Mutant; 5] = [
    Mutant::OldMemberList,
    Mutant::StopsBeforeRemoval,
    Mutant::ForgetsRemoved,
    Mutant::RestartsSeveral,
    Mutant::BeginsAgain,
];

/// Returns the number of the first random case that fails, and the broken rule.
fn found(mutant: Mutant) -> Option<(usize, String)> {
    let _planted = Planted::new(Some(mutant));
    let rng = TestRng::deterministic_rng(RngAlgorithm::XorShift);
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    (1..=CASES).find_map(|number| {
        let case = chance::case().new_tree(&mut runner).ok()?.current();
        chance::run(&case).err().map(|broken| (number, broken))
    })
}

#[test]
fn every_planted_bug_is_found() {
    for mutant in Mutant::ALL.iter().copied().filter(|mutant| !BY_SIMULATOR.contains(mutant)) {
        if let Some((_, rule)) = BY_RULES.iter().find(|(planted, _)| *planted == mutant) {
            let _planted = Planted::new(Some(mutant));
            assert!(catch_unwind(*rule).is_err(), "{mutant:?} breaks no rule");
            continue;
        }
        let Some((number, broken)) = found(mutant) else { panic!("{mutant:?} is not found") };
        let broken = broken.lines().next().unwrap_or_default();
        println!("{mutant:?} is found by case {number}: {broken}");
    }
}
