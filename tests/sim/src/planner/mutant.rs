//! The planted bugs that this simulation has to find.

use operator_plan::mutant::Mutant;

/// Bugs that only show up in a whole cluster, and a selection of the others. The tests of the crate `operator-plan` find
/// every bug that breaks a plan or a single rule.
pub const ALL: [Mutant; 24] = [
    Mutant::OldMemberList,
    Mutant::StopsBeforeRemoval,
    Mutant::ForgetsRemoved,
    Mutant::RestartsSeveral,
    Mutant::BeginsAgain,
    Mutant::WritesBlindly,
    Mutant::SettledTooSoon,
    Mutant::WritesAtRest,
    Mutant::GivesUp,
    Mutant::PauseIgnored,
    Mutant::PausedIsSettled,
    Mutant::AvailableEarly,
    Mutant::SeveralPods,
    Mutant::UsedUnmarked,
    Mutant::LossUnrepaired,
    Mutant::ObjectsBeforeRemoval,
    Mutant::SecondVoterRestarted,
    Mutant::MistakenSizeKept,
    Mutant::RefusedSizeDropped,
    Mutant::VotersStayCrowded,
    Mutant::ZoneUnreported,
    Mutant::VotersIgnoreRegions,
    Mutant::StrandedMemberAwaited,
    Mutant::UnmetRuleUnreported,
];
