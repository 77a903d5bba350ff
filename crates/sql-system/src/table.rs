//! Computed tables, and how they are declared.

use sql_catalog::{Catalog, INFORMATION_SCHEMA, Object, PG_CATALOG, Table};
use sql_functions::Environment;
use sql_types::{Oid, Result, Type, Value};

use crate::lookup::Lookup;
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
    keys: &'static [&'static str],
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
        Self { id, schema, name, columns, keys: &[], compute }
    }

    /// Names the columns that hold the id of the object from which a row is computed, or of a part of that object.
    pub(crate) const fn keyed_by(self, keys: &'static [&'static str]) -> Self {
        Self { keys, ..self }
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

    /// Returns whether [`SystemTable::rows_for`] can find rows by the column at this position.
    #[must_use]
    pub fn is_key(&self, column: usize) -> bool {
        self.columns.get(column).is_some_and(|(name, _)| self.keys.contains(name))
    }

    /// Returns the rows that have `id` in a [key](SystemTable::is_key), and perhaps a few more. The cost does not grow
    /// with the catalog.
    pub fn rows_for(&self, environment: &dyn Environment, id: Oid) -> Result<Vec<Vec<Value>>> {
        (self.compute)(Scope::new(environment).only(id))
    }
}

/// The objects for which rows are computed, and the session that asks.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) environment: &'a dyn Environment,
    pub(crate) catalog: &'a Catalog,
    only: Option<Oid>,
}

impl<'a> Scope<'a> {
    pub(crate) fn new(environment: &'a dyn Environment) -> Self {
        Self { environment, catalog: environment.catalog(), only: None }
    }

    /// Leaves out all objects but the one that has this id, or a part with this id.
    pub(crate) fn only(self, id: Oid) -> Self {
        Self { only: Some(id), ..self }
    }

    pub(crate) fn includes(self, id: Oid) -> bool {
        self.only.is_none_or(|only| only == id)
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

    pub(crate) fn objects(self) -> impl Iterator<Item = &'a Object> {
        let catalog = self.catalog;
        let one = self.only.and_then(|id| {
            let element =
                || catalog.object(id.checked_sub(1)?).filter(|object| matches!(object, Object::Enum(_)));
            catalog.object(id).or_else(|| catalog.object(catalog.table_of(id)?.id)).or_else(element)
        });
        self.only.is_none().then(|| catalog.objects()).into_iter().flatten().chain(one)
    }

    pub(crate) fn tables(self) -> impl Iterator<Item = &'a Table> {
        objects!(self, Table)
    }
}

/// Returns the objects of one kind in a [`Scope`].
macro_rules! objects {
    ($scope:expr, $kind:ident) => {
        $scope.objects().filter_map(|object| match object {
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
