//! Everything that has a row in `pg_proc`.

mod support;

use std::sync::LazyLock;

use sql_catalog::Name;
use sql_functions::{Function, Slot};
use sql_types::text::quote_identifier;
use sql_types::{Error, Oid, Result, bail};

use crate::name;

/// The functions that can be called are numbered from here on, where PostgreSQL has none.
const FIRST_ID: Oid = 7000;

/// One signature of a function.
pub(crate) struct Procedure {
    pub(crate) id: Oid,
    pub(crate) name: &'static str,
    pub(crate) result: Oid,
    pub(crate) parameters: Vec<Oid>,
    /// The declaration, if it can be called.
    pub(crate) function: Option<&'static Function>,
}

/// All functions, in the order of their ids.
pub(crate) static PROCEDURES: LazyLock<Vec<Procedure>> = LazyLock::new(|| {
    let support = support::FUNCTIONS.iter().map(|&(id, name, result, parameters)| Procedure {
        id,
        name,
        result,
        parameters: parameters.to_vec(),
        function: None,
    });
    let functions = sql_functions::FUNCTIONS.iter().chain(crate::FUNCTIONS).copied().flatten();
    let named =
        functions.filter(|function| function.name.starts_with(|c: char| c.is_alphabetic() || c == '_'));
    let callable = (FIRST_ID..).zip(named).map(|(id, function)| Procedure {
        id,
        name: function.name,
        result: type_id(function.result),
        parameters: function.parameters.iter().copied().map(type_id).collect(),
        function: Some(function),
    });
    let mut all: Vec<_> = support.chain(callable).collect();
    all.sort_by_key(|procedure| procedure.id);
    all
});

impl Procedure {
    pub(crate) fn with_id(id: Oid) -> Option<&'static Self> {
        PROCEDURES.get(PROCEDURES.binary_search_by_key(&id, |procedure| procedure.id).ok()?)
    }

    /// Returns the only function with this name.
    pub(crate) fn named(name: &Name) -> Result<&'static Self> {
        if name.schema.as_ref().is_some_and(|schema| schema != "pg_catalog") {
            bail!(UNDEFINED_FUNCTION, "function \"{}\" does not exist", name::display(name));
        }
        let mut candidates = PROCEDURES.iter().filter(|procedure| procedure.name == name.name);
        match (candidates.next(), candidates.next()) {
            (Some(only), None) => Ok(only),
            (Some(_), Some(_)) => bail!(AMBIGUOUS_FUNCTION, "more than one function named \"{}\"", name.name),
            // Resolving a call knows whether PostgreSQL has the function.
            (None, _) => Err(sql_functions::resolve::function(&name.name, &[], &[], &sql_types::NoNames)
                .err()
                .unwrap_or_else(|| Error::internal("a function is missing from pg_proc"))),
        }
    }

    /// Returns the text of its `regproc`, which has the schema if the name is overloaded.
    pub(crate) fn display_name(&self) -> String {
        let is_overloaded = PROCEDURES.iter().any(|other| other.name == self.name && other.id != self.id);
        format!("{}{}", if is_overloaded { "pg_catalog." } else { "" }, quote_identifier(self.name))
    }
}

/// Returns the id of the function that does something for a type, such as `int4in` or `date_in`, or else 0.
pub(crate) fn support_function(subject: &str, task: &str) -> Oid {
    let find = |name: String| support::FUNCTIONS.binary_search_by_key(&&*name, |function| function.1).ok();
    let position = find(format!("{subject}{task}")).or_else(|| find(format!("{subject}_{task}")));
    position.map_or(0, |position| support::FUNCTIONS[position].0)
}

/// Returns the id of a type or of a pseudo-type.
fn type_id(slot: Slot) -> Oid {
    match slot {
        Slot::Is(ty) => ty.oid(),
        Slot::Any => 2276,
        Slot::AnyArray => 2277,
        Slot::AnyElement => 2283,
        Slot::AnyNonArray => 2776,
        Slot::AnyEnum => 3500,
        Slot::AnyCompatible => 5077,
        Slot::AnyCompatibleArray => 5078,
    }
}

/// Returns the name of a pseudo-type, which only the signatures of functions have.
pub(crate) fn pseudo_type_name(id: Oid) -> Option<&'static str> {
    Some(match id {
        269 => "table_am_handler",
        325 => "index_am_handler",
        1263 => "cstring[]",
        2275 => "cstring",
        2276 => "\"any\"",
        2277 => "anyarray",
        2281 => "internal",
        2283 => "anyelement",
        2776 => "anynonarray",
        3500 => "anyenum",
        5077 => "anycompatible",
        5078 => "anycompatiblearray",
        _ => return None,
    })
}
