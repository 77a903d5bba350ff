//! Computed tables, and how they are declared.

use sql_catalog::{Catalog, Class, INFORMATION_SCHEMA, Object, PG_CATALOG, Table};
use sql_functions::{Environment, Topic};
use sql_types::{Oid, Result, Type, Value};

use crate::lookup::Lookup;
use crate::selection::{Key, Selection};
use crate::tables;

/// PostgreSQL's own views have ids from this one on, and its tables lower ones.
const FIRST_VIEW: Oid = 12_000;

type Compute = fn(Scope<'_>) -> Result<Vec<Vec<Value>>>;

/// A table whose rows are computed.
#[derive(Debug)]
pub struct SystemTable {
    /// The id.
    pub id: Oid,
    /// The id of its schema.
    pub schema: Oid,
    /// The name.
    pub name: &'static str,
    /// The names and types of the columns.
    pub columns: &'static [(&'static str, Type)],
    /// The names of the columns that are a [`Key`] of each kind.
    ids: &'static [&'static str],
    names: &'static [&'static str],
    references: &'static [&'static str],
    /// What it needs to know of all gateways.
    topic: Option<Topic>,
    compute: Compute,
}

impl SystemTable {
    /// Declares a table. As in PostgreSQL, those of `information_schema` have higher ids than that schema.
    pub(crate) const fn new(
        name: &'static str,
        id: Oid,
        columns: &'static [(&'static str, Type)],
        compute: Compute,
    ) -> Self {
        let schema = if id > INFORMATION_SCHEMA { INFORMATION_SCHEMA } else { PG_CATALOG };
        Self { id, schema, name, columns, ids: &[], names: &[], references: &[], topic: None, compute }
    }

    /// Names the columns that are a [`Key::Id`].
    pub(crate) const fn keyed_by(self, ids: &'static [&'static str]) -> Self {
        Self { ids, ..self }
    }

    /// Names the columns that are a [`Key::Name`].
    pub(crate) const fn named_by(self, names: &'static [&'static str]) -> Self {
        Self { names, ..self }
    }

    /// Names the columns that are a [`Key::Reference`].
    pub(crate) const fn referring_by(self, references: &'static [&'static str]) -> Self {
        Self { references, ..self }
    }

    /// Declares that its rows come from all gateways.
    pub(crate) const fn about(self, topic: Topic) -> Self {
        Self { topic: Some(topic), ..self }
    }

    /// Asks the other gateways for what its rows need, if anything. Call it before the rows are computed.
    pub async fn gather(&self, environment: &dyn Environment) -> Result<()> {
        match self.topic {
            Some(topic) => environment.gather(topic).await,
            None => Ok(()),
        }
    }

    pub(crate) fn all() -> impl Iterator<Item = &'static Self> {
        tables::ALL.iter().copied().flatten()
    }

    /// Returns whether it is a view in PostgreSQL.
    pub(crate) fn is_view(&self) -> bool {
        self.id >= FIRST_VIEW
    }

    /// Returns the table with this id.
    #[must_use]
    pub fn with_id(id: Oid) -> Option<&'static Self> {
        Self::all().find(|table| table.id == id)
    }

    /// Returns all rows.
    pub fn rows(&self, environment: &dyn Environment) -> Result<Vec<Vec<Value>>> {
        (self.compute)(Scope::new(environment))
    }

    /// Returns the positions of the columns by which [`SystemTable::rows_for`] can find rows, the best first.
    pub fn keys(&self) -> impl Iterator<Item = (usize, Key)> {
        let all = [(self.ids, Key::Id), (self.names, Key::Name), (self.references, Key::Reference)];
        let position = |name: &&str| self.columns.iter().position(|(other, _)| other == name);
        all.into_iter()
            .flat_map(move |(names, key)| names.iter().filter_map(position).map(move |at| (at, key)))
    }

    /// Returns the rows that have one of the values in a [key](SystemTable::keys), and perhaps a few more. An array stands
    /// for its elements. The cost does not grow with the catalog.
    pub fn rows_for(
        &self,
        environment: &dyn Environment,
        column: usize,
        values: &[Value],
    ) -> Result<Vec<Vec<Value>>> {
        let key = self.keys().find(|(position, _)| *position == column);
        let selection = key.and_then(|(_, key)| Selection::of(environment.catalog(), key, values));
        (self.compute)(Scope { only: selection.as_ref(), ..Scope::new(environment) })
    }
}

/// The objects for which rows are computed, and the session that asks.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) environment: &'a dyn Environment,
    pub(crate) catalog: &'a Catalog,
    only: Option<&'a Selection>,
}

impl<'a> Scope<'a> {
    pub(crate) fn new(environment: &'a dyn Environment) -> Self {
        Self { environment, catalog: environment.catalog(), only: None }
    }

    /// Leaves out all objects but some.
    pub(crate) fn only(self, selection: &'a Selection) -> Self {
        Self { only: Some(selection), ..self }
    }

    /// Returns whether it includes something that is built in.
    pub(crate) fn includes(self, id: Oid, name: &str) -> bool {
        self.only.is_none_or(|only| only.ids.contains(&id) || only.names.contains(name))
    }

    pub(crate) fn lookup(self) -> Lookup<'a> {
        Lookup::of(self.environment)
    }

    pub(crate) fn database(self) -> &'a str {
        self.environment.database()
    }

    pub(crate) fn schema_name(self, id: Oid) -> Result<&'a str> {
        Ok(&self.catalog.schema(id)?.name)
    }

    /// Returns its objects. With a class, it may leave out those of other classes.
    pub(crate) fn objects(self, class: Option<Class>) -> Box<dyn Iterator<Item = &'a Object> + 'a> {
        let catalog = self.catalog;
        match (self.only, class) {
            (Some(only), _) => Box::new(only.objects.iter().filter_map(|id| catalog.object(*id))),
            (None, Some(class)) => Box::new(catalog.objects_of(class)),
            (None, None) => Box::new(catalog.objects()),
        }
    }

    pub(crate) fn tables(self) -> impl Iterator<Item = &'a Table> {
        objects!(self, Table)
    }
}

/// Returns the objects of one kind in a [`Scope`].
macro_rules! objects {
    ($scope:expr, $kind:ident) => {
        $scope.objects(Some(sql_catalog::Class::$kind)).filter_map(|object| match object {
            sql_catalog::Object::$kind(object) => Some(&**object),
            _ => None,
        })
    };
}

/// Declares a table by its name, its id, what each row is computed from, and the name, type and value of each column.
/// `[TEXT]` is an array of `text`, and `YES_OR_NO` is `varchar(3)`. A table without rows has only names and types.
macro_rules! table {
    ($name:literal, $id:literal, |$scope:pat_param| for $item:pat in $items:expr => {
        $($column:ident: $ty:tt = $value:expr,)+
    }) => {
        $crate::SystemTable::new($name, $id, &[$((stringify!($column), table!(@type $ty))),+], |$scope| {
            use $crate::table::Cell;
            IntoIterator::into_iter($items).map(|$item| Ok(vec![$(Cell::value($value)),+])).collect()
        })
    };
    ($name:literal, $id:literal, { $($column:ident: $ty:tt,)+ }) => {
        $crate::SystemTable::new($name, $id, &[$((stringify!($column), table!(@type $ty))),+], |_| Ok(Vec::new()))
    };
    (@type [$element:ident]) => { sql_types::Type::$element.array() };
    (@type YES_OR_NO) => {
        sql_types::Type { modifier: 7, ..sql_types::Type::VARCHAR }
    };
    (@type $scalar:ident) => { sql_types::Type::$scalar };
}

pub(crate) use {objects, table};

/// The value of a column that does not apply.
pub(crate) const NULL: Value = Value::Null;

/// What can be the value of a column.
pub(crate) trait Cell {
    fn value(self) -> Value;
}

macro_rules! cells {
    ($($ty:ty => $convert:expr;)+) => {$(
        impl Cell for $ty {
            fn value(self) -> Value {
                $convert(self)
            }
        }
    )+};
}

cells! {
    Value => std::convert::identity;
    bool => Value::Bool;
    i16 => |number: i16| Value::Int(number.into());
    u16 => |number: u16| Value::Int(number.into());
    i32 => |number: i32| Value::Int(number.into());
    u32 => |number: u32| Value::Int(number.into());
    i64 => Value::Int;
    usize => |count: usize| Value::Int(count.try_into().unwrap_or(i64::MAX));
    f32 => |number: f32| Value::Float(number.into());
    char => |code: char| Value::text(&*code.encode_utf8(&mut [0; 4]));
    &str => Value::text;
    String => Value::text;
    &String => |text: &String| Value::text(text.as_str());
}

impl<T: Cell> Cell for Option<T> {
    fn value(self) -> Value {
        self.map_or(NULL, Cell::value)
    }
}

impl<T: Cell> Cell for Vec<T> {
    fn value(self) -> Value {
        Value::array(self.into_iter().map(Cell::value))
    }
}

/// Returns an `int2vector` or an `oidvector`.
pub(crate) fn vector(elements: impl IntoIterator<Item: Cell>) -> Value {
    let elements = elements.into_iter().map(Cell::value).collect();
    Value::Array(sql_types::Array::new(0, elements).into())
}
