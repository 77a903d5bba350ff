//! Compiled regular expressions, which match as PostgreSQL's do.
//!
//! Of the matches that start at one place, PostgreSQL takes the longest, and gives each group in turn as much as it can.
//! `regex_automata` takes the first that a backtracking search would find. The two agree if all choices are
//! repetitions of single characters, and all of these are greedy, or all lazy. Otherwise, a second search finds the
//! longest match, and its groups are only reported if there is no choice about them.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use regex_automata::meta::Regex;
use regex_automata::{Anchored, Input, MatchKind};
use sql_types::{Error, Result, error};

use super::syntax::{Flags, Translation, translate};
use crate::Call;

/// How many patterns each thread keeps.
const CACHED: usize = 16;

/// The bytes that an automaton may take, and its cache of states too.
const MAX_AUTOMATON_BYTES: usize = 256 << 10;

thread_local! {
    /// The patterns that were used last, the latest first.
    static CACHE: RefCell<VecDeque<Arc<Pattern>>> = const { RefCell::new(VecDeque::new()) };
}

/// Where each group of a match is, if it took part.
type Groups = Vec<Option<Range<usize>>>;

pub(super) struct Pattern {
    source: String,
    flags: Flags,
    translation: Translation,
    first: Regex,
    longest: OnceLock<Result<Regex>>,
    /// These match up to the end of the text: one by the choices that come first, and one by those that come last.
    extremes: OnceLock<Result<[Regex; 2]>>,
}

fn compile(source: &str, kind: MatchKind) -> Result<Regex> {
    let config = Regex::config()
        .match_kind(kind)
        .nfa_size_limit(Some(MAX_AUTOMATON_BYTES))
        .onepass_size_limit(Some(MAX_AUTOMATON_BYTES))
        .hybrid_cache_capacity(MAX_AUTOMATON_BYTES);
    Regex::builder()
        .configure(config)
        .build(source)
        .map_err(|_| error!(STATEMENT_TOO_COMPLEX, "the regular expression is too complex"))
}

impl Pattern {
    /// Compiles a pattern, unless it is in the cache.
    pub(super) fn get(source: &str, flags: Flags) -> Result<Arc<Self>> {
        CACHE.with_borrow_mut(|cache| {
            let place = cache.iter().position(|pattern| pattern.source == source && pattern.flags == flags);
            let pattern = match place.and_then(|place| cache.remove(place)) {
                Some(pattern) => pattern,
                None => {
                    let translation = translate(source, flags)?;
                    let first = compile(&translation.forward, MatchKind::LeftmostFirst)?;
                    let (longest, extremes) = Default::default();
                    Arc::new(Self { source: source.to_owned(), flags, translation, first, longest, extremes })
                }
            };
            cache.truncate(CACHED - 1);
            cache.push_front(pattern.clone());
            Ok(pattern)
        })
    }

    pub(super) fn is_match(&self, string: &str) -> bool {
        self.first.is_match(string)
    }

    pub(super) fn has_groups(&self) -> bool {
        self.translation.groups > 0
    }

    /// Returns the matches from an offset on. An empty one may directly follow another match.
    pub(super) fn matches(
        &self,
        call: Call<'_>,
        string: &str,
        start: usize,
    ) -> impl Iterator<Item = Result<Range<usize>>> {
        let mut next = Some(start).filter(|start| *start <= string.len());
        std::iter::from_fn(move || {
            let from = next.take()?;
            // Each search may run to the end of the string.
            let checked = if from > start { call.environment.check_interrupt() } else { Ok(()) };
            let found = checked.and_then(|()| self.find(string, from)).transpose()?;
            next = match &found {
                Ok(found) if found.is_empty() => {
                    string[found.end..].chars().next().map(|c| found.end + c.len_utf8())
                }
                Ok(found) => Some(found.end),
                Err(_) => None,
            };
            Some(found)
        })
    }

    fn find(&self, string: &str, start: usize) -> Result<Option<Range<usize>>> {
        let Some(found) = self.first.find(Input::new(string).range(start..)) else { return Ok(None) };
        let Translation { forward, greedy, lazy, branches, .. } = &self.translation;
        if *lazy && (*greedy || *branches) {
            return Err(Error::unsupported(
                "the extent of a match that mixes lazy quantifiers with other choices",
            ));
        }
        if !branches {
            return Ok(Some(found.range()));
        }
        let longest =
            self.longest.get_or_init(|| compile(forward, MatchKind::All)).as_ref().map_err(Error::clone)?;
        let end = longest.search_half(&Input::new(string).range(found.start()..).anchored(Anchored::Yes));
        Ok(end.map(|end| found.start()..end.offset()))
    }

    /// Returns the groups of a match.
    pub(super) fn groups(&self, string: &str, found: Range<usize>) -> Result<Groups> {
        let capture = |regex: &Regex, string: &str| -> Option<Groups> {
            let mut captures = regex.create_captures();
            regex.search_captures(
                &Input::new(string).range(found.start..).anchored(Anchored::Yes),
                &mut captures,
            );
            captures
                .is_match()
                .then(|| captures.iter().skip(1).map(|span| span.map(|span| span.range())).collect())
        };
        let Translation { forward, backward, branches, repeats_inner_group, .. } = &self.translation;
        let groups = if *branches {
            let to_end = |source| compile(&format!("(?:{source})\\z"), MatchKind::LeftmostFirst);
            let extremes = self.extremes.get_or_init(|| Ok([to_end(forward)?, to_end(backward)?]));
            let [first, last] = extremes.as_ref().map_err(Error::clone)?;
            let string = &string[..found.end];
            let mut captures = last.create_captures();
            last.search_captures(
                &Input::new(string).range(found.start..).anchored(Anchored::Yes),
                &mut captures,
            );
            // The groups of `last` are in another order, so they are named after their numbers.
            let by_name = (1..=self.translation.groups)
                .map(|number| captures.get_group_by_name(&format!("g{number}")).map(|span| span.range()));
            capture(first, string).filter(|groups| !repeats_inner_group && groups.iter().cloned().eq(by_name))
        } else {
            capture(&self.first, string)
        };
        groups.ok_or_else(|| Error::unsupported("capturing groups that can match in several ways"))
    }
}
