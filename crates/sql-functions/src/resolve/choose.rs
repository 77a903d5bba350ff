//! Picks the best signature for a call, in the steps of the chapter "Type Conversion" of PostgreSQL's manual.

use sql_types::Type;

use super::polymorphic::Binding;
use super::signature::{Parameter, Signature};

/// Why no signature was chosen.
pub(super) enum Failure {
    NoMatch,
    Ambiguous,
}

/// Returns the first signature whose parameters have exactly the types of the arguments.
pub(super) fn exact<'a>(signatures: &[&'a Signature], arguments: &[Type]) -> Option<&'a Signature> {
    signatures.iter().copied().find(|signature| count(signature, arguments, Parameter::is) == arguments.len())
}

/// Chooses among signatures that take this many arguments. Of those that look alike, only the first counts.
pub(super) fn best<'a>(signatures: &[&'a Signature], arguments: &[Type]) -> Result<&'a Signature, Failure> {
    if let Some(signature) = exact(signatures, arguments) {
        return Ok(signature);
    }
    let mut candidates: Vec<&Signature> = Vec::new();
    for signature in signatures.iter().filter(|signature| accepts(signature, arguments)) {
        let is_alike = |other: &&Signature| {
            other.parameters().zip(signature.parameters()).take(arguments.len()).all(|(a, b)| a == b)
        };
        if !candidates.iter().any(is_alike) {
            candidates.push(signature);
        }
    }
    keep_most(&mut candidates, arguments, Parameter::is);
    keep_most(&mut candidates, arguments, |parameter, argument| {
        parameter.is(argument) || parameter.is_preferred() && parameter.category() == argument.category()
    });
    keep_categories_of_unknowns(&mut candidates, arguments);
    match candidates[..] {
        [] => Err(Failure::NoMatch),
        [only] => Ok(only),
        _ => assume_one_type(candidates, arguments).ok_or(Failure::Ambiguous),
    }
}

fn accepts(signature: &Signature, arguments: &[Type]) -> bool {
    count(signature, arguments, Parameter::accepts) == arguments.len()
        && Binding::of(signature, arguments).is_some()
}

fn count(signature: &Signature, arguments: &[Type], test: fn(Parameter, Type) -> bool) -> usize {
    signature.parameters().zip(arguments).filter(|&(parameter, &argument)| test(parameter, argument)).count()
}

/// Keeps the candidates that pass a test for the most arguments.
fn keep_most(candidates: &mut Vec<&Signature>, arguments: &[Type], test: fn(Parameter, Type) -> bool) {
    let most = candidates.iter().map(|candidate| count(candidate, arguments, test)).max();
    candidates.retain(|candidate| Some(count(candidate, arguments, test)) == most);
}

/// Takes an unknown argument for a string if any candidate does, and otherwise for the category on which all agree.
/// Within that category, the preferred type wins.
fn keep_categories_of_unknowns(candidates: &mut Vec<&Signature>, arguments: &[Type]) {
    let mut kept = candidates.clone();
    for position in (0..arguments.len()).filter(|&position| arguments[position] == Type::UNKNOWN) {
        let parameter = |candidate: &&Signature| candidate.parameters().nth(position);
        let all = || candidates.iter().filter_map(parameter);
        let category = match all().next() {
            _ if all().any(|other| other.category() == 'S') => 'S',
            Some(first) if all().all(|other| other.category() == first.category()) => first.category(),
            _ => return,
        };
        let has_preferred = all().any(|other| other.category() == category && other.is_preferred());
        let fits = |own: Parameter| own.category() == category && own.is_preferred() == has_preferred;
        kept.retain(|candidate| parameter(candidate).is_some_and(fits));
    }
    if !kept.is_empty() {
        *candidates = kept;
    }
}

/// If all known arguments have one type, takes the unknown ones for that type too.
fn assume_one_type<'a>(mut candidates: Vec<&'a Signature>, arguments: &[Type]) -> Option<&'a Signature> {
    let mut known = arguments.iter().map(|argument| argument.base()).filter(|&ty| ty != Type::UNKNOWN);
    let ty = known.next().filter(|&first| known.all(|other| other == first))?;
    let assumed = vec![ty; arguments.len()];
    candidates.retain(|candidate| accepts(candidate, &assumed));
    candidates.pop().filter(|_| candidates.is_empty())
}
