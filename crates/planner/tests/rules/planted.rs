//! Planted bugs. Each must be found quickly, or the tests are not testing anything.

use std::panic::catch_unwind;

use planner::canary::{Canary, Planted};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

use crate::{
    chance, decommissions, founding, layout, modes, objects, passes, ranges, regions, replace, size,
    tolerance, trust, volumes, zones,
};

/// Maximum number of random cases to find a planted bug.
const CASES: usize = 20_000;

/// Bugs in the code around a plan, each with the rule that finds it.
const BY_RULES: [(Canary, fn()); 96] = [
    (Canary::AnyAnswerCounts, passes::an_answer_counts_for_the_member_that_gave_it),
    (Canary::MisaddressedLeaderIgnored, passes::a_leader_is_believed_at_whatever_address_it_answers),
    (Canary::DeposedLeaderBelieved, passes::the_leader_of_the_latest_term_of_this_cluster_is_believed),
    (Canary::FailedProbeFindsNothing, founding::a_cluster_starts_empty_only_if_its_place_has_no_backup),
    (Canary::OutdatedProbeBelieved, founding::a_cluster_starts_empty_only_if_its_place_has_no_backup),
    (Canary::UsedVolumeIsLost, passes::a_member_that_answers_has_not_lost_its_volume),
    (Canary::SilenceForgotten, passes::silence_adds_up_across_leaders),
    (Canary::LeaderlessForgotten, passes::the_time_without_a_leader_counts_from_the_last_one),
    (Canary::WaitOutlivesRest, passes::a_wait_ends_with_an_action_or_at_rest),
    (Canary::DeletionRetried, passes::a_claim_that_may_not_be_deleted_is_kept),
    (Canary::RefusalForgotten, passes::a_refused_action_yields_to_others_for_a_while),
    (Canary::ListedClaimsBelieved, passes::claims_are_confirmed_before_a_cluster_begins_and_a_member_goes),
    (Canary::ListedPodsBelieved, passes::pods_are_confirmed_before_one_is_deleted),
    (Canary::LeaderNotAskedAgain, passes::the_leader_is_asked_again_before_a_pod_is_deleted),
    (Canary::AnyIncarnation, passes::an_object_that_was_made_anew_is_another_one),
    (Canary::UncommittedRecorded, passes::only_a_committed_configuration_is_recorded),
    (Canary::PromotionUnrecorded, passes::a_promoted_member_is_recorded_as_a_voter_first),
    (Canary::AdoptionCutsClientsOff, passes::an_adopted_cluster_that_serves_clients_goes_on),
    (Canary::ContestEndless, passes::contested_objects_are_repaired_every_ten_minutes),
    (Canary::FiguresHurry, passes::figures_wait_longer_than_news),
    (Canary::LeaseIgnored, passes::a_lease_is_taken_when_it_was_not_renewed_for_its_duration),
    (Canary::WritesBlindly, passes::the_cluster_is_read_again_before_a_change),
    (Canary::WritesAtRest, passes::figures_wait_longer_than_news),
    (Canary::SettledTooSoon, passes::available_carries_a_generation_once_it_is_fulfilled),
    (Canary::GivesUp, passes::a_pass_that_failed_is_repeated),
    (Canary::UnknownRolesRemoved, objects::clients_are_sent_to_members_only),
    (Canary::FormerMemberServes, objects::clients_are_sent_to_members_only),
    (Canary::RefusedSizeRepeated, volumes::a_refused_size_is_requested_again_after_five_minutes),
    (Canary::RefusedSizeDropped, volumes::a_refused_size_is_requested_again_after_five_minutes),
    (Canary::RefusedSizeRetold, volumes::a_refused_size_is_reported_once),
    (Canary::MistakenSizeKept, volumes::a_size_can_be_corrected_until_the_volume_has_grown),
    (Canary::ForeignRequestLowered, volumes::a_size_that_a_person_requested_stays),
    (Canary::RemovedVolumeResized, volumes::only_volumes_that_may_be_used_again_are_expanded),
    (Canary::RetainedVolumeOwned, volumes::a_retained_volume_outlives_every_kvcluster),
    (Canary::DeletedBecomesOwner, volumes::a_volume_is_only_deleted_with_a_kvcluster_that_is_there_to_stay),
    (Canary::OwnersConfirmedOnce, volumes::the_owners_of_all_volumes_are_confirmed_for_each_generation),
    (Canary::ForbiddenOwnerRetried, volumes::a_volume_that_the_operator_may_not_own_is_retained),
    (Canary::ForbiddenReleaseIgnored, volumes::a_volume_that_would_be_deleted_against_the_spec_is_no_success),
    (Canary::TrustAssumed, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::SilentMemberTrusts, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::NextAuthoritySigns, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::ClientsNotNotified, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::RetiredEarly, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::LostAuthorityReplacedAtOnce, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::NeverRenewed, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::ExpiresWithoutKey, trust::everybody_accepts_everybody_while_authorities_change),
    (Canary::RevokedClientAuthorityStays, trust::only_a_replaced_authority_of_clients_stays_for_a_while),
    (
        Canary::SuppliedAuthorityBypassed,
        trust::the_authority_of_the_user_replaces_others_and_is_never_bypassed,
    ),
    (
        Canary::SuppliedAuthoritySignsAtOnce,
        trust::the_authority_of_the_user_replaces_others_and_is_never_bypassed,
    ),
    (Canary::NewClusterOpen, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Canary::MembersStayPlain, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Canary::MarkedEarly, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Canary::SilenceEndsTls, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Canary::ClosedBeforeOperator, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Canary::FirstPolicyOpens, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Canary::EnforcedWithoutGrants, modes::nobody_is_locked_out_or_let_in_while_modes_change),
    (Canary::CertificateTroubleIsDeath, replace::certificate_trouble_is_not_death),
    (Canary::JudgedBySystemRange, ranges::a_member_that_lacks_ranges_is_not_counted_on),
    (Canary::CopyingIsNoProgress, ranges::a_repair_that_makes_progress_is_not_overdue),
    (Canary::LearnersDisposable, ranges::learners_are_restarted_one_at_a_time),
    (Canary::BudgetOmitsLearners, ranges::the_budget_covers_all_members),
    (Canary::ShortageIgnored, ranges::missing_copies_hold_up_restarts_but_not_for_ever),
    (Canary::MovesUnsettle, ranges::ordinary_moves_leave_the_cluster_ready),
    (Canary::UpgradeDropsCopies, layout::an_upgrade_keeps_all_copies),
    (Canary::LossLowersReplication, layout::a_loss_never_lowers_the_number_of_copies),
    (Canary::RemovedBeforeLayout, layout::copies_are_lowered_before_members_are_removed),
    (Canary::LayoutStarves, layout::a_failing_layout_and_a_failing_repair_take_turns),
    (Canary::RemovalStarves, decommissions::a_drain_leaves_room_for_other_work),
    (Canary::DecommissionForgotten, decommissions::no_other_member_is_chosen_during_a_drain),
    (Canary::DecommissionNeverCancelled, decommissions::a_member_that_is_needed_again_is_taken_back),
    (Canary::DrainedBeforeReplaced, decommissions::a_member_is_drained_once_its_replacement_has_joined),
    (Canary::DrainedMemberKept, decommissions::scaling_down_prefers_what_an_administrator_has_drained),
    (Canary::SilenceIsGone, decommissions::only_a_lost_disk_is_gone),
    (Canary::AvailableBeforeCopies, ranges::clients_are_admitted_once_the_ranges_have_their_copies),
    (Canary::LastCopyDeleted, decommissions::a_volume_is_not_deleted_while_a_range_lacks_its_majority),
    (Canary::NeededMemberStopped, tolerance::a_member_that_is_needed_is_never_restarted),
    (Canary::NeededMemberGone, tolerance::a_lost_member_stays_while_a_range_has_no_majority_without_it),
    (Canary::VotersStayCrowded, zones::a_learner_in_another_zone_takes_the_vote_of_a_crowded_voter),
    (Canary::PromotedAnywhere, zones::learners_are_promoted_by_zone),
    (Canary::RemovedAnywhere, zones::scaling_down_keeps_every_zone),
    (Canary::ReplacedAnywhere, zones::a_vote_stays_in_its_zone_while_its_member_is_replaced),
    (Canary::OutgoingPodsCount, zones::pods_that_are_about_to_go_do_not_count_when_new_ones_are_spread),
    (Canary::ZoneUnreported, zones::a_zone_that_holds_a_majority_is_reported),
    (Canary::AssignedAnywhere, regions::members_and_voters_are_spread_evenly_with_earlier_regions_first),
    (Canary::LeavingMemberFillsRegion, regions::a_successor_joins_the_region_of_the_member_that_it_replaces),
    (Canary::StrandedMemberAwaited, regions::a_misspelt_region_is_reported_and_can_be_corrected),
    (
        Canary::DiscardedVolumeIsFirst,
        chance::a_volume_that_was_just_discarded_is_not_chosen_to_bootstrap_the_cluster,
    ),
    (Canary::DownMemberCatchesUp, chance::learners_that_are_down_do_not_block_their_own_replacement),
    (Canary::MemberReleasesOldClaim, chance::a_member_is_not_restarted_for_a_discarded_claim_in_the_cache),
    (Canary::CutOffMemberCatchesUp, size::learners_that_are_cut_off_do_not_block_their_own_replacement),
    (Canary::RegionForgotten, regions::a_member_keeps_its_region_while_its_machine_is_unknown),
    (Canary::VotersIgnoreRegions, regions::existing_members_stay_and_new_ones_take_their_share_of_the_votes),
    (Canary::ForeignRuleStays, regions::rules_follow_the_spec),
    (Canary::SuccessorAnywhere, regions::leadership_is_transferred_within_the_first_region),
    (
        Canary::LeaderReturnFought,
        regions::a_leader_that_would_return_is_restarted_and_replaced_without_a_transfer,
    ),
    (Canary::UnmetRuleUnreported, regions::the_condition_says_how_far_the_rules_are_met),
];

/// Bugs that only show up in a whole cluster. The simulator finds them (`sim plan canaries`).
const BY_SIMULATOR: [Canary; 5] = [
    Canary::OldMemberList,
    Canary::StopsBeforeRemoval,
    Canary::ForgetsRemoved,
    Canary::RestartsSeveral,
    Canary::BeginsAgain,
];

/// Returns the number of the first random case that fails, and the broken rule.
fn found(canary: Canary) -> Option<(usize, String)> {
    let _planted = Planted::new(Some(canary));
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut runner = TestRunner::new_with_rng(Config::default(), rng);
    (1..=CASES).find_map(|number| {
        let case = chance::case().new_tree(&mut runner).ok()?.current();
        chance::run(&case).err().map(|broken| (number, broken))
    })
}

#[test]
fn every_planted_bug_is_found() {
    for canary in Canary::ALL.iter().copied().filter(|canary| !BY_SIMULATOR.contains(canary)) {
        if let Some((_, rule)) = BY_RULES.iter().find(|(planted, _)| *planted == canary) {
            let _planted = Planted::new(Some(canary));
            assert!(catch_unwind(*rule).is_err(), "{canary:?} breaks no rule");
            continue;
        }
        let Some((number, broken)) = found(canary) else { panic!("{canary:?} is not found") };
        let broken = broken.lines().next().unwrap_or_default();
        println!("{canary:?} is found by case {number}: {broken}");
    }
}
