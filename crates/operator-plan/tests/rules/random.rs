//! Random events hit a cluster while the operator makes plans.

use proptest::prelude::*;

use crate::chance;

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, ..ProptestConfig::default() })]

    #[test]
    fn whatever_happens_nothing_is_put_at_risk_and_calm_brings_rest(case in chance::case()) {
        chance::run(&case).map_err(TestCaseError::fail)?;
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, ..ProptestConfig::default() })]

    #[test]
    fn the_same_holds_if_members_have_to_be_drained(case in chance::split_case()) {
        chance::run(&case).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn the_same_holds_in_several_zones(case in chance::zoned_case()) {
        chance::run(&case).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn the_same_holds_while_regions_change_and_fail(case in chance::regional_case()) {
        chance::run(&case).map_err(TestCaseError::fail)?;
    }
}
