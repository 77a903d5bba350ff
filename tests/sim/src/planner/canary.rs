//! The planted bugs that this simulation has to find.

use planner::canary::Canary;

/// Bugs that only show up in a whole cluster, and a selection of the others. The tests of the crate `planner` find
/// every bug that breaks a plan or a single rule.
pub const ALL: [Canary; 24] = [
    Canary::OldMemberList,
    Canary::StopsBeforeRemoval,
    Canary::ForgetsRemoved,
    Canary::RestartsSeveral,
    Canary::BeginsAgain,
    Canary::WritesBlindly,
    Canary::SettledTooSoon,
    Canary::WritesAtRest,
    Canary::GivesUp,
    Canary::PauseIgnored,
    Canary::PausedIsSettled,
    Canary::AvailableEarly,
    Canary::SeveralPods,
    Canary::UsedUnmarked,
    Canary::LossUnrepaired,
    Canary::ObjectsBeforeRemoval,
    Canary::SecondVoterRestarted,
    Canary::MistakenSizeKept,
    Canary::RefusedSizeDropped,
    Canary::VotersStayCrowded,
    Canary::ZoneUnreported,
    Canary::VotersIgnoreRegions,
    Canary::StrandedMemberAwaited,
    Canary::UnmetRuleUnreported,
];
