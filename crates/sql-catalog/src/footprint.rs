//! What a transaction or a plan has looked up in the catalog.
//!
//! Every lookup notes its term, even if it finds nothing. If another catalog has the same answer for each of these terms,
//! the same work would have had the same result with that catalog.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use sql_types::{Budget, Oid, Reservation};

use crate::layer::Ids;
use crate::mutant::{Mutant, planted};
use crate::term::Term;
use crate::{Catalog, Object};

/// This many terms take no part of the budget, so that a small transaction never touches that.
const FREE_TERMS: usize = 64;
/// With more terms than this, or without memory for them, a footprint counts as everything.
const MAX_TERMS: usize = 1 << 18;
/// The memory that a term takes in a set, in bytes.
const TERM_BYTES: usize = 2 * size_of::<Term>();

#[derive(Debug)]
pub(crate) struct Footprint {
    /// The terms of the first plan. Most transactions look up nothing else, and so never need the lock.
    plan: OnceLock<Arc<Answers>>,
    noted: Mutex<Noted>,
    budget: Budget,
    /// The footprint of the transaction, if this is that of a plan.
    outer: Option<Arc<Self>>,
}

#[derive(Default, Debug)]
struct Noted {
    terms: BTreeSet<Term>,
    memory: Option<Reservation>,
}

impl Footprint {
    fn noted(&self) -> MutexGuard<'_, Noted> {
        self.noted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn note(&self, term: Term) {
        if self.plan.get().is_some_and(|plan| plan.0.binary_search_by_key(&term, |(term, _)| *term).is_ok()) {
            return;
        }
        self.outer.iter().for_each(|outer| outer.note(term));
        let Noted { terms, memory } = &mut *self.noted();
        if terms.first() == Some(&Term::Everything) || !terms.insert(term) || terms.len() <= FREE_TERMS {
            return;
        }
        let reservation = memory.get_or_insert_with(|| self.budget.reserve());
        if terms.len() > MAX_TERMS || reservation.grow(TERM_BYTES).is_err() {
            (*terms, *memory) = ([Term::Everything].into(), None);
        }
    }

    fn terms(&self) -> BTreeSet<Term> {
        let mut terms = self.noted().terms.clone();
        terms.extend(self.plan.get().into_iter().flat_map(|plan| &plan.0).map(|(term, _)| *term));
        terms
    }
}

/// The terms that a plan has looked up, in their order, each with what it has found.
#[derive(Debug)]
pub struct Answers(Vec<(Term, Answer)>);

impl Answers {
    /// Returns roughly the bytes of memory that they take beyond what they share with the catalog.
    #[must_use]
    pub fn size(&self) -> usize {
        size_of::<Self>() + size_of_val(self.0.as_slice())
    }
}

#[derive(Debug)]
enum Answer {
    /// No catalog is taken to have the same answer for a walk.
    Unknown,
    Object(Option<Object>),
    /// The ids in each layer that has any.
    Ids(Vec<Ids>),
}

impl Catalog {
    /// Returns the same catalog with a new footprint, which its clones share. A footprint that it already has goes on
    /// noting the lookups too.
    #[must_use]
    pub fn tracked(mut self, budget: &Budget) -> Self {
        let (plan, noted, outer) = (OnceLock::new(), Mutex::default(), self.footprint.take());
        self.footprint = Some(Arc::new(Footprint { plan, noted, budget: budget.clone(), outer }));
        self
    }

    /// Returns the same catalog without a footprint.
    #[must_use]
    pub fn untracked(&self) -> Self {
        let mut catalog = self.clone();
        catalog.footprint = None;
        catalog
    }

    /// Returns the same catalog, which shares the footprint of another one from now on.
    #[must_use]
    pub fn with_footprint_of(&self, other: &Self) -> Self {
        let mut catalog = self.clone();
        catalog.footprint.clone_from(&other.footprint);
        catalog
    }

    pub(crate) fn note(&self, term: Term) {
        self.footprint.iter().for_each(|footprint| footprint.note(term));
    }

    /// Returns how many catalogs can add to its footprint, including itself.
    #[must_use]
    pub fn footprint_holders(&self) -> usize {
        self.footprint.as_ref().map_or(1, Arc::strong_count)
    }

    fn footprint(&self) -> BTreeSet<Term> {
        self.footprint.as_ref().map_or_else(|| [Term::Everything].into(), |footprint| footprint.terms())
    }

    /// Returns whether the stored objects of another catalog answer all lookups in its footprint as its own do.
    #[must_use]
    pub fn agrees_with(&self, other: &Self) -> bool {
        let (own, other, viewpoint) = (&self.stored, &other.stored, self.viewpoint);
        let has_same =
            |database: Option<Oid>| database.is_some_and(|id| Arc::ptr_eq(own.of(id), other.of(id)));
        Arc::ptr_eq(own, other)
            || (own.lacks(viewpoint) == other.lacks(viewpoint)
                || planted(Mutant::DroppedDatabaseIsNotNoticed))
                && self.footprint().into_iter().all(|term| match term {
                    Term::Everything => false,
                    Term::Walk(database) => has_same(database),
                    Term::Object(id) => {
                        Object::are_same(own.object(viewpoint, id), other.object(viewpoint, id))
                    }
                    _ => own.ids(viewpoint, term).eq(other.ids(viewpoint, term)),
                })
    }

    /// Returns its answers to the lookups in its footprint.
    #[must_use]
    pub fn answers(&self) -> Arc<Answers> {
        let answer = |term| match term {
            Term::Everything | Term::Walk(_) => Answer::Unknown,
            Term::Object(id) => Answer::Object(self.unnoted(id).cloned()),
            _ => Answer::Ids(self.ids_by_layer(term).cloned().collect()),
        };
        Arc::new(Answers(self.footprint().into_iter().map(|term| (term, answer(term))).collect()))
    }

    /// Returns whether it has the same answers as the catalog of a plan had.
    #[must_use]
    pub fn gives(&self, answers: &Answers) -> bool {
        answers.0.iter().all(|(term, answer)| match (*term, answer) {
            (Term::Object(id), Answer::Object(object)) => Object::are_same(self.unnoted(id), object.as_ref()),
            (term, Answer::Ids(ids)) => self.ids_by_layer(term).eq(ids),
            _ => false,
        })
    }

    /// Adds the lookups of a plan to its footprint.
    pub fn note_answers(&self, answers: &Arc<Answers>) {
        let Some(footprint) = &self.footprint else { return };
        if footprint.outer.is_some() || !Arc::ptr_eq(footprint.plan.get_or_init(|| answers.clone()), answers)
        {
            answers.0.iter().for_each(|(term, _)| footprint.note(*term));
        }
    }

    pub(crate) fn ids_by_layer(&self, term: Term) -> impl Iterator<Item = &Ids> {
        self.stored
            .ids(self.viewpoint, term)
            .chain(self.temporary.as_deref().and_then(|layer| layer.ids(term)))
    }
}
