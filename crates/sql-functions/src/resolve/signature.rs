//! The signatures that a name can mean.
//!
//! They include those that only PostgreSQL has. A call that would choose one of them there is refused, and not given to
//! a similar function or reported as the user's mistake.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use sql_types::{Scalar, Type};

use crate::cast::is_implicit;
use crate::{FUNCTIONS, Function, Slot};

/// The functions and operators of PostgreSQL, as printed by `postgres.sql`. A name that is overloaded is followed by its
/// signatures. A type that we lack is `?` and its category, or `!` if it is the preferred one.
const POSTGRES: &str = include_str!("postgres.txt");

static BY_NAME: LazyLock<BTreeMap<&str, Vec<Signature>>> = LazyLock::new(|| {
    let mut by_name = BTreeMap::<_, Vec<_>>::new();
    for function in FUNCTIONS.iter().copied().flatten() {
        by_name.entry(function.name).or_default().push(Signature::of(function));
    }
    let mut name = "";
    for word in POSTGRES.split_whitespace() {
        let signature = word.strip_prefix('(').and_then(|word| word.strip_suffix(')')).map(Signature::parse);
        if signature.is_none() {
            name = word;
        }
        by_name.entry(name).or_default().extend(signature);
    }
    by_name
});

/// Returns the signatures of a name, or `None` if not even PostgreSQL knows it.
pub(super) fn named(name: &str) -> Option<&'static [Signature]> {
    BY_NAME.get(name).map(Vec::as_slice)
}

pub(super) struct Signature {
    parameters: Vec<Parameter>,
    pub variadic: bool,
    /// `None` if only PostgreSQL has it.
    pub function: Option<&'static Function>,
}

impl Signature {
    pub fn of(function: &'static Function) -> Self {
        let parameters = function.parameters.iter().copied().map(Parameter::Slot).collect();
        Self { parameters, variadic: function.variadic, function: Some(function) }
    }

    fn parse(text: &str) -> Self {
        let parameters = text.trim_end_matches('.').split_terminator(',').map(Parameter::parse).collect();
        Self { parameters, variadic: text.ends_with('.'), function: None }
    }

    pub fn takes(&self, count: usize) -> bool {
        count == self.parameters.len() || self.variadic && count > self.parameters.len()
    }

    /// Returns the parameters, and then the last one for ever.
    pub fn parameters(&self) -> impl Iterator<Item = Parameter> {
        self.parameters.iter().chain(self.parameters.last().into_iter().cycle()).copied()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Parameter {
    Slot(Slot),
    /// A type that only PostgreSQL has.
    Foreign {
        category: char,
        is_preferred: bool,
    },
}

impl Parameter {
    fn parse(name: &str) -> Self {
        Self::Slot(match (name, Type::named(name)) {
            (_, Some(ty)) => Slot::Is(ty),
            ("any", _) => Slot::Any,
            ("anyelement", _) => Slot::AnyElement,
            ("anynonarray", _) => Slot::AnyNonArray,
            ("anyenum", _) => Slot::AnyEnum,
            ("anyarray", _) => Slot::AnyArray,
            ("anycompatible", _) => Slot::AnyCompatible,
            ("anycompatiblearray", _) => Slot::AnyCompatibleArray,
            _ => {
                let category = name.chars().last().unwrap_or('U');
                return Self::Foreign { category, is_preferred: name.starts_with('!') };
            }
        })
    }

    pub fn is(self, ty: Type) -> bool {
        self == Self::Slot(Slot::Is(ty.base()))
    }

    /// Returns whether an argument can be cast to it. Polymorphic parameters are checked together, and not here.
    pub fn accepts(self, argument: Type) -> bool {
        match self {
            Self::Slot(Slot::Is(ty)) => is_implicit(argument, ty),
            Self::Slot(_) => true,
            // The only such type of this category is `time with time zone`.
            Self::Foreign { category: 'D', .. } if argument.base() == Type::TIME => true,
            Self::Foreign { .. } => argument.scalar == Scalar::Unknown,
        }
    }

    pub fn category(self) -> char {
        match self {
            Self::Slot(Slot::Is(ty)) => ty.category(),
            Self::Slot(_) => 'P',
            Self::Foreign { category, .. } => category,
        }
    }

    pub fn is_preferred(self) -> bool {
        match self {
            Self::Slot(slot) => matches!(slot, Slot::Is(ty) if ty.is_preferred()),
            Self::Foreign { is_preferred, .. } => is_preferred,
        }
    }
}
