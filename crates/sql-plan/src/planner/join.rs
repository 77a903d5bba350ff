//! Plans joins. Each runs its right side for every row on the left: through an index if one helps, and otherwise from
//! a cache.

use std::collections::{BTreeMap, BTreeSet};

use sql_types::{Error, Result, SqlState};

use super::access::TABLE_ROWS;
use super::analysis::check_depth;
use super::conditions::{Equalities, conjuncts, peel, rejects_null};
use super::estimate::Estimate;
use super::walk::{Vars, defined};
use super::{Built, Planner, Want};
use sql_ir::{Expr, FullJoin, JoinKind, Lookup, Operator, Relation, Scan};

/// One of the relations of an inner join.
struct Member {
    relation: Relation,
    vars: Vars,
    /// The positions of the members that must come before it, because it is lateral.
    after: BTreeSet<usize>,
    /// What it reads without the others.
    alone: Estimate,
}

/// A condition of an inner join.
struct Term {
    condition: Expr,
    /// The members that it uses and that have not been joined yet.
    missing: BTreeSet<usize>,
    is_join: bool,
}

/// Returns the conditions that can be tested as soon as a member is joined.
fn ready(terms: &[Term], member: usize) -> impl Iterator<Item = &Term> {
    terms.iter().filter(move |term| term.is_ready(member))
}

impl Term {
    fn is_ready(&self, member: usize) -> bool {
        self.missing.iter().all(|missing| *missing == member)
    }
}

impl Planner {
    pub(super) fn join(
        &mut self,
        relation: Relation,
        mut conditions: Vec<Expr>,
        want: &Want,
    ) -> Result<Built> {
        let mut members = Vec::new();
        self.flatten(relation, &mut members, &mut conditions);
        check_depth(members.len())?;
        match <[_; 1]>::try_from(members) {
            Ok([Relation::Join { kind, left, right, condition }]) => {
                let on = condition.map(conjuncts).unwrap_or_default();
                match kind {
                    JoinKind::Full => self.full_join(*left, *right, on, conditions),
                    _ => self.left_join(*left, *right, on, conditions, want),
                }
            }
            Ok(_) => Err(Error::internal("a join has only one side")),
            Err(members) => self.inner_join(members, conditions, want),
        }
    }

    /// Collects the members and conditions of nested inner joins. An outer join is one if its NULLs are filtered out.
    fn flatten(&self, relation: Relation, members: &mut Vec<Relation>, conditions: &mut Vec<Expr>) {
        match relation {
            Relation::Filter { input, condition } if !self.analysis.is_volatile(&condition) => {
                conditions.splice(0..0, conjuncts(condition));
                self.flatten(*input, members, conditions);
            }
            Relation::Join { kind, left, right, condition } => {
                let is_required = |side: &Relation| {
                    let vars = defined(side);
                    conditions.iter().any(|condition| rejects_null(condition, &vars))
                };
                let keeps_left = kind != JoinKind::Inner && !is_required(&right);
                let keeps_right = kind == JoinKind::Full && !is_required(&left);
                members.push(match (keeps_left, keeps_right) {
                    (true, true) => Relation::Join { kind, left, right, condition },
                    (true, false) => Relation::Join { kind: JoinKind::Left, left, right, condition },
                    (false, true) => {
                        Relation::Join { kind: JoinKind::Left, left: right, right: left, condition }
                    }
                    (false, false) => {
                        conditions.splice(0..0, condition.into_iter().flat_map(conjuncts));
                        self.flatten(*left, members, conditions);
                        return self.flatten(*right, members, conditions);
                    }
                });
            }
            _ => members.push(relation),
        }
    }

    /// Starts with the member that reads least, and then always adds the one that multiplies the rows least.
    fn inner_join(&mut self, relations: Vec<Relation>, conditions: Vec<Expr>, want: &Want) -> Result<Built> {
        let (volatile, conditions) = conditions.into_iter().partition(|term| self.analysis.is_volatile(term));
        let (mut members, mut terms) = self.graph(relations, conditions);
        let first = self.first_member(&members, &terms, want);
        let (member, conditions) = take(&mut members, &mut terms, first)?;
        let (mut vars, mut rows) = (member.vars, member.alone.rows);
        let Built { mut operator, ordered } =
            self.build(member.relation, conditions, &self.of_left(want, &vars))?;
        while let Some((next, matches)) = self.next_member(&members, &terms) {
            let (member, conditions) = take(&mut members, &mut terms, next)?;
            let swaps = !ordered
                && !self.repeated
                && 1.0 < rows
                && rows < member.alone.rows
                && member.after.is_empty()
                && self.analysis.summary(&member.relation).free.is_empty()
                && !self.equalities(conditions.clone(), &vars).keys.is_empty()
                && !self.seeks(&member.relation, &conditions);
            operator = if swaps {
                // The rows so far are fewer, so they are the ones to keep in memory.
                let (local, joining) =
                    conditions.into_iter().partition(|term| self.analysis.is_within(term, &member.vars));
                let left = self.build(member.relation, local, &Want::default())?.operator;
                let right = self.materialize(operator, &vars, joining, Vec::new(), false);
                nested_loop(left, right, false, want)
            } else {
                let right = self.right_side(member.relation, conditions, &vars, rows <= 1.0)?;
                nested_loop(operator, right, false, want)
            };
            vars.extend(member.vars);
            rows *= matches;
        }
        Ok(Built { operator: self.filter(operator, volatile), ordered })
    }

    fn graph(
        &self,
        relations: Vec<Relation>,
        mut conditions: Vec<Expr>,
    ) -> (BTreeMap<usize, Member>, Vec<Term>) {
        let summaries: Vec<_> = relations.iter().map(|relation| self.analysis.summary(relation)).collect();
        let owners: BTreeMap<_, _> = (summaries.iter().enumerate())
            .flat_map(|(position, summary)| summary.defined.iter().map(move |var| (*var, position)))
            .collect();
        let owners_of = |vars: &Vars| vars.iter().filter_map(|var| owners.get(var)).copied().collect();
        self.propagate_constants(&mut conditions, &owners.keys().copied().collect());
        let term = |condition| {
            let missing: BTreeSet<_> = owners_of(&self.analysis.uses(&condition));
            Term { condition, is_join: missing.len() > 1, missing }
        };
        let terms: Vec<_> = conditions.into_iter().map(term).collect();
        let members =
            relations.into_iter().zip(summaries).enumerate().map(|(position, (relation, summary))| {
                let local: Vec<_> = ready(&terms, position).map(|term| &term.condition).collect();
                let alone = self.estimate(&relation, &local);
                (position, Member { relation, after: owners_of(&summary.free), vars: summary.defined, alone })
            });
        (members.collect(), terms)
    }

    fn first_member(&self, members: &BTreeMap<usize, Member>, terms: &[Term], want: &Want) -> usize {
        let rank = |(&position, member): (&usize, &Member)| {
            let Estimate { read, rows } = member.alone;
            let local: Vec<_> = ready(terms, position).map(|term| &term.condition).collect();
            let stops_early = want.limit.is_some()
                && self.has_order(&member.relation, &local, &self.of_left(want, &member.vars));
            // Of two equals, the one that is easier to look up comes second.
            let all =
                terms.iter().filter(|term| term.missing.contains(&position)).map(|term| &term.condition);
            let lookup = self.estimate(&member.relation, &all.collect::<Vec<_>>()).read;
            ((if stops_early { read.min(TABLE_ROWS / 4.0) } else { read }, rows, -lookup), position)
        };
        let ranks = members.iter().filter(|(_, member)| member.after.is_empty()).map(rank);
        ranks.reduce(|best, next| if next < best { next } else { best }).map_or(0, |(_, position)| position)
    }

    /// Returns the member to join next, and how many of its rows will match each row so far.
    fn next_member(&self, members: &BTreeMap<usize, Member>, terms: &[Term]) -> Option<(usize, f64)> {
        let joins = terms.iter().filter(|term| term.is_join && term.missing.len() == 1);
        let connected: BTreeSet<_> = joins.flat_map(|term| &term.missing).collect();
        let rank = |(position, member): (&usize, &Member)| {
            if !connected.contains(position) {
                return (member.alone.rows > 1.0, member.alone.rows, *position);
            }
            let conditions: Vec<_> = ready(terms, *position).map(|term| &term.condition).collect();
            (false, self.estimate(&member.relation, &conditions).rows, *position)
        };
        let ranks = members.iter().filter(|(_, member)| member.after.is_empty()).map(rank);
        let (_, matches, position) = ranks.reduce(|best, next| if next < best { next } else { best })?;
        Some((position, matches))
    }

    /// Returns what to ask of the left side of a join, whose order the join keeps.
    fn of_left(&self, want: &Want, vars: &Vars) -> Want {
        let mut want = want.loosely();
        if !want.order.iter().all(|key| self.analysis.is_within(&key.value, vars)) {
            want.order.clear();
        }
        want
    }

    /// Plans the side of a join that runs for each row with the variables `left`.
    fn right_side(
        &mut self,
        relation: Relation,
        conditions: Vec<Expr>,
        left: &Vars,
        lazy: bool,
    ) -> Result<Operator> {
        let (relation, conditions) = peel(relation, conditions);
        let summary = self.analysis.summary(&relation);
        let built = if !summary.free.is_disjoint(left) || self.seeks(&relation, &conditions) {
            self.with_repeated(true, |planner| planner.build(relation, conditions, &Want::default()))
        } else {
            self.materialized(relation, conditions, &Want::default(), lazy && !summary.volatile)
        };
        Ok(built?.operator)
    }

    fn left_join(
        &mut self,
        left: Relation,
        right: Relation,
        on: Vec<Expr>,
        conditions: Vec<Expr>,
        want: &Want,
    ) -> Result<Built> {
        let (left_vars, right_vars) = (defined(&left), defined(&right));
        let (below, above): (Vec<_>, _) =
            conditions.into_iter().partition(|term| self.analysis.is_independent(term, &right_vars));
        let is_single = self.estimate(&left, &below.iter().collect::<Vec<_>>()).rows <= 1.0;
        let left = self.build(left, below, &self.of_left(want, &left_vars))?;
        let right = self.right_side(right, on, &left_vars, is_single)?;
        Ok(Built {
            operator: self.filter(nested_loop(left.operator, right, true, want), above),
            ordered: left.ordered,
        })
    }

    fn full_join(
        &mut self,
        left: Relation,
        right: Relation,
        on: Vec<Expr>,
        conditions: Vec<Expr>,
    ) -> Result<Built> {
        let Equalities { keys, probes, rest } = self.equalities(on, &defined(&right));
        if keys.is_empty() && !rest.iter().all(|term| matches!(term, Expr::Const(..))) {
            let message = "FULL JOIN is only supported with merge-joinable or hash-joinable join conditions";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let join = FullJoin {
            left: self.build(left, Vec::new(), &Want::default())?.operator,
            right: self.build(right, Vec::new(), &Want::default())?.operator,
            keys,
            probes,
            condition: self.conjunction(rest),
            left_columns: Vec::new(),
            right_columns: Vec::new(),
        };
        Ok(self.filter(Operator::FullJoin(Box::new(join)), conditions).into())
    }
}

/// Removes a member, and the conditions that can be tested once it is joined.
fn take(
    members: &mut BTreeMap<usize, Member>,
    terms: &mut Vec<Term>,
    position: usize,
) -> Result<(Member, Vec<Expr>)> {
    let member = members.remove(&position).ok_or_else(|| Error::internal("a join has no first member"))?;
    let conditions =
        terms.extract_if(.., |term| term.is_ready(position)).map(|term| term.condition).collect();
    let sets = terms.iter_mut().map(|term| &mut term.missing);
    for set in sets.chain(members.values_mut().map(|member| &mut member.after)) {
        set.remove(&position);
    }
    Ok((member, conditions))
}

fn nested_loop(left: Operator, right: Operator, outer: bool, want: &Want) -> Operator {
    let (source, condition) = match &right {
        Operator::Filter { input, condition } => (&**input, Some(condition)),
        _ => (&right, None),
    };
    match source {
        Operator::Scan(scan) if scan.is_point() => {
            let (scan, condition) = (Scan { expected: want.limit, ..(**scan).clone() }, condition.cloned());
            Operator::Lookup(Box::new(Lookup { left, scan, condition, outer, columns: Vec::new() }))
        }
        _ => Operator::Join {
            left: Box::new(left),
            right: Box::new(right),
            outer: outer.then(Vec::new),
            columns: Vec::new(),
        },
    }
}
