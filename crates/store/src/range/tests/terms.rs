use raft::{Entry, LogPosition, MOST_PAST_TERMS, Payload, Term};

use super::fixture::{Leader, load, write};

/// Applies a no-op for each of these terms.
fn elect(leader: &mut Leader, terms: impl IntoIterator<Item = u64>) {
    for term in terms {
        let index = leader.state.applied().position.index.next();
        let entry = Entry { index, term: Term(term), payload: Payload::Noop };
        write(&leader.engine, &mut leader.state, std::slice::from_ref(&entry));
    }
}

fn known(leader: &Leader) -> Vec<(u64, u64)> {
    let loaded = load(&leader.engine).unwrap();
    assert_eq!(loaded, leader.state);
    loaded.terms().map(|LogPosition { index, term }| (index.0, term.0)).collect()
}

#[test]
fn the_first_entry_of_each_term_is_remembered() {
    let mut leader = Leader::new();
    assert_eq!(known(&leader), [], "the first release does not remember terms");
    leader.upgrade();
    elect(&mut leader, [1, 7, 7, 9]);
    assert_eq!(known(&leader), [(2, 1), (4, 7), (6, 9)]);
}

#[test]
fn a_limited_number_of_terms_is_remembered() {
    let mut leader = Leader::new();
    leader.upgrade();
    let most = MOST_PAST_TERMS as u64;
    elect(&mut leader, 2..=most + 3);
    let known = known(&leader);
    assert_eq!(known.len(), MOST_PAST_TERMS);
    assert_eq!(known.last(), Some(&(most + 4, most + 3)));
}
