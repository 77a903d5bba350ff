//! Planted bugs. Each must be found quickly, or the tests are not testing anything.

use std::panic::catch_unwind;

use operator_plan::mutant::{Mutant, Planted};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::{
    chance, decommissions, founding, layout, modes, objects, passes, ranges, regions, replace, size,
    tolerance, trust, volumes, zones,
};

/// Maximum number of random cases to find a planted bug.
const CASES: usize = 20_000;

/// Bugs in the code around a plan, each with the rule that finds it.
const BY_RULES: [(Mutant, fn()); 96] = [
    (Mutant::AnyAnswerCounts, passes::an_answer_counts_for_the_member_that_gave_it),
    (Mutant::MisaddressedLeaderIgnored, passes::a_leader_is_believed_at_whatever_address_it_answers),
    (Mutant::DeposedLeaderBelieved, passes::the_leader_of_the_latest_term_of_this_cluster_is_believed),
    (Mutant::FailedProbeFindsNothing, founding::a_cluster_starts_empty_only_if_its_place_has_no_backup),
    (Mutant::OutdatedProbeBelieved, founding::a_cluster_starts_empty_only_if_its_place_has_no_backup),
    (Mutant::UsedVolumeIsLost, passes::a_member_that_answers_has_not_lost_its_volume),
    (Mutant::SilenceForgotten, passes::silence_adds_up_across_leaders),
    (Mutant::LeaderlessForgotten, passes::the_time_without_a_leader_counts_from_the_last_one),
    (Mutant::WaitOutlivesRest, passes::a_wait_ends_with_an_action_or_at_rest),
    (Mutant::DeletionRetried, passes::a_claim_that_may_not_be_deleted_is_kept),
    (Mutant::RefusalForgotten, passes::a_refused_action_yields_to_others_for_a_while),
    (Mutant::ListedClaimsBelieved, passes::claims_are_confirmed_before_a_cluster_begins_and_a_member_goes),
    (Mutant::ListedPodsBelieved, passes::pods_are_confirmed_before_one_is_deleted),
    (Mutant::LeaderNotAskedAgain, passes::the_leader_is_asked_again_before_a_pod_is_deleted),
    (Mutant::AnyIncarnation, passes::an_object_that_was_made_anew_is_another_one),
    (Mutant::UncommittedRecorded, passes::only_a_committed_configuration_is_recorded),
    (Mutant::PromotionUnrecorded, passes::a_promoted_member_is_recorded_as_a_voter_first),
    (Mutant::AdoptionCutsClientsOff, passes::an_adopted_cluster_that_serves_clients_goes_on),
    (Mutant::ContestEndless, passes::contested_objects_are_repaired_every_ten_minutes),
    (Mutant::FiguresHurry, passes::figures_wait_longer_than_news),
    (Mutant::LeaseIgnored, passes::a_lease_is_taken_when_it_was_not_renewed_for_its_duration),
    (Mutant::WritesBlindly, passes::the_cluster_is_read_again_before_a_change),
    (Mutant::WritesAtRest, passes::figures_wait_longer_than_news),
    (Mutant::SettledTooSoon, passes::available_carries_a_generation_once_it_is_fulfilled),
    (Mutant::GivesUp, passes::a_pass_that_failed_is_repeated),
    (Mutant::UnknownRolesRemoved, objects::clients_are_sent_to_members_only),
    (Mutant::FormerMemberServes, objects::clients_are_sent_to_members_only),
    (Mutant::RefusedSizeRepeated, volumes::a_refused_size_is_requested_again_after_five_minutes),
    (Mutant::RefusedSizeDropped, volumes::a_refused_size_is_requested_again_after_five_minutes),
    (Mutant::RefusedSizeRetold, volumes::a_refused_size_is_reported_once),
    (Mutant::MistakenSizeKept, volumes::a_size_can_be_corrected_until_the_volume_has_grown),
    (Mutant::ForeignRequestLowered, volumes::a_size_that_a_person_requested_stays),
    (Mutant::RemovedVolumeResized, volumes::only_volumes_that_may_be_used_again_are_expanded),
    (Mutant::RetainedVolumeOwned, volumes::a_retained_volume_outlives_every_kvcluster),
    (Mutant::DeletedBecomesOwner, volumes::a_volume_is_only_deleted_with_a_kvcluster_that_is_there_to_stay),
    (Mutant::OwnersConfirmedOnce, volumes::the_owners_of_all_volumes_are_confirmed_for_each_generation),
    (Mutant::ForbiddenOwnerRetried, volumes::a_volume_that_the_operator_may_not_own_is_retained),
    (Mutant::ForbiddenReleaseIgnored, volumes::a_volume_that_would_be_deleted_against_the_spec_is_no_success),
    (Mutant::TrustAssumed, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::SilentMemberTrusts, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::NextAuthoritySigns, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::ClientsNotNotified, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::RetiredEarly, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::LostAuthorityReplacedAtOnce, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::NeverRenewed, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::ExpiresWithoutKey, trust::everybody_accepts_everybody_while_authorities_change),
    (Mutant::RevokedClientAuthorityStays, trust::only_a_replaced_authority_of_clients_stays_for_a_while),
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
    (Mutant::CertificateTroubleIsDeath, replace::certificate_trouble_is_not_death),
    (Mutant::JudgedBySystemRange, ranges::a_member_that_lacks_ranges_is_not_counted_on),
    (Mutant::CopyingIsNoProgress, ranges::a_repair_that_makes_progress_is_not_overdue),
    (Mutant::LearnersDisposable, ranges::learners_are_restarted_one_at_a_time),
    (Mutant::BudgetOmitsLearners, ranges::the_budget_covers_all_members),
    (Mutant::ShortageIgnored, ranges::missing_copies_hold_up_restarts_but_not_for_ever),
    (Mutant::MovesUnsettle, ranges::ordinary_moves_leave_the_cluster_ready),
    (Mutant::UpgradeDropsCopies, layout::an_upgrade_keeps_all_copies),
    (Mutant::LossLowersReplication, layout::a_loss_never_lowers_the_number_of_copies),
    (Mutant::RemovedBeforeLayout, layout::copies_are_lowered_before_members_are_removed),
    (Mutant::LayoutStarves, layout::a_failing_layout_and_a_failing_repair_take_turns),
    (Mutant::RemovalStarves, decommissions::a_drain_leaves_room_for_other_work),
    (Mutant::DecommissionForgotten, decommissions::no_other_member_is_chosen_during_a_drain),
    (Mutant::DecommissionNeverCancelled, decommissions::a_member_that_is_needed_again_is_taken_back),
    (Mutant::DrainedBeforeReplaced, decommissions::a_member_is_drained_once_its_replacement_has_joined),
    (Mutant::DrainedMemberKept, decommissions::scaling_down_prefers_what_an_administrator_has_drained),
    (Mutant::SilenceIsGone, decommissions::only_a_lost_disk_is_gone),
    (Mutant::AvailableBeforeCopies, ranges::clients_are_admitted_once_the_ranges_have_their_copies),
    (Mutant::LastCopyDeleted, decommissions::a_volume_is_not_deleted_while_a_range_lacks_its_majority),
    (Mutant::NeededMemberStopped, tolerance::a_member_that_is_needed_is_never_restarted),
    (Mutant::NeededMemberGone, tolerance::a_lost_member_stays_while_a_range_has_no_majority_without_it),
    (Mutant::VotersStayCrowded, zones::a_learner_in_another_zone_takes_the_vote_of_a_crowded_voter),
    (Mutant::PromotedAnywhere, zones::learners_are_promoted_by_zone),
    (Mutant::RemovedAnywhere, zones::scaling_down_keeps_every_zone),
    (Mutant::ReplacedAnywhere, zones::a_vote_stays_in_its_zone_while_its_member_is_replaced),
    (Mutant::OutgoingPodsCount, zones::pods_that_are_about_to_go_do_not_count_when_new_ones_are_spread),
    (Mutant::ZoneUnreported, zones::a_zone_that_holds_a_majority_is_reported),
    (Mutant::AssignedAnywhere, regions::members_and_voters_are_spread_evenly_with_earlier_regions_first),
    (Mutant::LeavingMemberFillsRegion, regions::a_successor_joins_the_region_of_the_member_that_it_replaces),
    (Mutant::StrandedMemberAwaited, regions::a_misspelt_region_is_reported_and_can_be_corrected),
    (
        Mutant::DiscardedVolumeIsFirst,
        chance::a_volume_that_was_just_discarded_is_not_chosen_to_bootstrap_the_cluster,
    ),
    (Mutant::DownMemberCatchesUp, chance::learners_that_are_down_do_not_block_their_own_replacement),
    (Mutant::MemberReleasesOldClaim, chance::a_member_is_not_restarted_for_a_discarded_claim_in_the_cache),
    (Mutant::CutOffMemberCatchesUp, size::learners_that_are_cut_off_do_not_block_their_own_replacement),
    (Mutant::RegionForgotten, regions::a_member_keeps_its_region_while_its_machine_is_unknown),
    (Mutant::VotersIgnoreRegions, regions::existing_members_stay_and_new_ones_take_their_share_of_the_votes),
    (Mutant::ForeignRuleStays, regions::rules_follow_the_spec),
    (Mutant::SuccessorAnywhere, regions::leadership_is_transferred_within_the_first_region),
    (
        Mutant::LeaderReturnFought,
        regions::a_leader_that_would_return_is_restarted_and_replaced_without_a_transfer,
    ),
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
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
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
