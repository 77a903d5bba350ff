//! Chooses a function for the types of its arguments, by the rules of PostgreSQL.

mod choose;
mod common;
mod polymorphic;
mod signature;

use choose::Failure;
pub use common::common_type;
use polymorphic::Binding;
use signature::Signature;
use sql_types::{Error, Names, Result, Type, bail, error};

use crate::Function;

/// The most arguments that a call may have.
const MAX_ARGUMENTS: usize = 100;

/// The function that a call means.
#[derive(Clone, PartialEq, Debug)]
pub struct Resolved {
    /// The function.
    pub function: &'static Function,
    /// The types to which the arguments have to be cast.
    pub arguments: Vec<Type>,
    /// The type of the result.
    pub result: Type,
}

/// Chooses among the functions of [`crate::FUNCTIONS`] and of `more`. A function that only PostgreSQL has gets `0A000`.
pub fn function(
    name: &str,
    arguments: &[Type],
    more: &[&'static [Function]],
    names: &dyn Names,
) -> Result<Resolved> {
    if arguments.len() > MAX_ARGUMENTS {
        bail!(TOO_MANY_ARGUMENTS, "cannot pass more than {MAX_ARGUMENTS} arguments to a function");
    }
    let call = || {
        let types: Vec<_> = arguments.iter().map(|ty| ty.base().describe(names)).collect();
        format!("function {name}({})", types.join(", "))
    };
    let more = more.iter().copied().flatten().filter(|function| function.name == name);
    let more: Vec<_> = more.map(Signature::of).collect();
    let built_in = signature::named(name);
    let mut signatures: Vec<_> = more.iter().chain(built_in.unwrap_or_default()).collect();
    // A function of PostgreSQL that is not overloaded is listed without its signature.
    if built_in.is_some() && signatures.is_empty() {
        return Err(Error::unsupported(call()));
    }
    let is_foreign = signatures.iter().all(|signature| signature.function.is_none());
    signatures.retain(|signature| signature.takes(arguments.len()));
    signatures.sort_by_key(|signature| (signature.function.is_none(), signature.variadic));
    match choose::best(&signatures, arguments) {
        Ok(signature) => apply(signature, arguments, names)?.ok_or_else(|| Error::unsupported(call())),
        Err(Failure::NoMatch) => Err(no_match("function", format!("{} does not exist", call()))),
        Err(Failure::Ambiguous) if is_foreign => Err(Error::unsupported(call())),
        Err(Failure::Ambiguous) => Err(ambiguous("function", format!("{} is not unique", call()))),
    }
}

/// Chooses an operator, for one argument or two. The six comparisons of a type that [is ordered](Type::is_ordered) get
/// arguments that can be compared as values, and agree with that order.
pub fn operator(name: &str, arguments: &[Type], names: &dyn Names) -> Result<Resolved> {
    let call = || {
        let mut words: Vec<_> = arguments.iter().map(|ty| ty.base().describe(names)).collect();
        words.insert(words.len().saturating_sub(1), name.to_owned());
        words.join(" ")
    };
    let signatures = signature::named(name).unwrap_or_default();
    let signatures: Vec<_> = signatures.iter().filter(|signature| signature.takes(arguments.len())).collect();
    // An unknown operand is first taken to have the type of the other.
    let same_type = match *arguments {
        [Type::UNKNOWN, known] | [known, Type::UNKNOWN] => choose::exact(&signatures, &[known, known]),
        _ => None,
    };
    let signature = match same_type.map_or_else(|| choose::best(&signatures, arguments), Ok) {
        Ok(signature) => signature,
        Err(Failure::NoMatch) => {
            return Err(no_match("operator", format!("operator does not exist: {}", call())));
        }
        Err(Failure::Ambiguous) => {
            return Err(ambiguous("operator", format!("operator is not unique: {}", call())));
        }
    };
    let resolved = apply(signature, arguments, names)?;
    let mut resolved = resolved.ok_or_else(|| Error::unsupported(format!("operator {}", call())))?;
    if resolved.function.is_comparison() {
        make_comparable(&mut resolved.arguments, names)?;
    }
    Ok(resolved)
}

/// Returns `None` for a signature that only PostgreSQL has.
fn apply(signature: &Signature, arguments: &[Type], names: &dyn Names) -> Result<Option<Resolved>> {
    let Some(function) = signature.function else { return Ok(None) };
    let binding = Binding::of(signature, arguments).unwrap_or_default();
    let slots = function.parameters.iter().chain(function.parameters.last().into_iter().cycle());
    let arguments = slots.zip(arguments).map(|(&slot, &own)| binding.resolve(slot, own, names));
    let arguments = arguments.collect::<Result<_>>()?;
    Ok(Some(Resolved {
        function,
        arguments,
        result: binding.resolve(function.result, Type::UNKNOWN, names)?,
    }))
}

/// Gives both sides of a comparison one type, unless their values can be compared as they are.
fn make_comparable(sides: &mut [Type], names: &dyn Names) -> Result<()> {
    if let Some(unordered) = sides.iter().find(|side| !side.is_ordered()) {
        let name = Type::of(unordered.scalar).describe(names);
        bail!(UNDEFINED_FUNCTION, "could not identify a comparison function for type {name}");
    }
    let wider =
        [Type::TEXT, Type::TIMESTAMPTZ, Type::TIMESTAMP].into_iter().find(|wider| sides.contains(wider));
    if let Some(wider) = wider {
        sides.fill(wider);
    }
    Ok(())
}

fn no_match(kind: &str, message: String) -> Error {
    error!(UNDEFINED_FUNCTION, "{message}").with_hint(format!(
        "No {kind} matches the given name and argument types. You might need to add explicit type casts."
    ))
}

fn ambiguous(kind: &str, message: String) -> Error {
    error!(AMBIGUOUS_FUNCTION, "{message}").with_hint(format!(
        "Could not choose a best candidate {kind}. You might need to add explicit type casts."
    ))
}
