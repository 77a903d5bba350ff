//! What intents mean for garbage collection.

use storage::engine::Engine;

use super::fixture::Leader;
use super::load::stage;
use crate::mutant::{Mutant, Planted};
use crate::range::gc::compaction_threshold;

#[test]
fn compactions_keep_the_versions_that_an_intent_can_still_come_between() {
    let mut leader = Leader::new();
    let holder = stage(&mut leader);
    let later = leader.put("b", "1");
    assert!(leader.raise_gc_threshold(later));
    leader.commit();
    leader.engine.flush().unwrap();
    assert_eq!(compaction_threshold(&leader.engine, &leader.state), Ok(Some(holder)));
    let _planted = Planted::new(Some(Mutant::DropsBelowIntents));
    assert_eq!(compaction_threshold(&leader.engine, &leader.state), Ok(Some(later)));
}
