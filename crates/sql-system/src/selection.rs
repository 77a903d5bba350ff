//! The objects from which the rows with some values in a key of a computed table come.

use std::collections::BTreeSet;

use sql_catalog::{Catalog, Object};
use sql_types::{Oid, Value};

/// The name of an array type this long may have lost the end of its element's name, in bytes.
const CLIPPED_BYTES: usize = crate::name::MAX_BYTES - 3;

/// What a column holds by which rows can be found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Key {
    /// The id of the object from which the row is computed, or of a part of that object.
    Id,
    /// The name of that object or part.
    Name,
    /// The id of something that the object depends on, or 0.
    Reference,
}

/// Some objects of the catalog, and some of what is built in.
#[derive(Default)]
pub(crate) struct Selection {
    pub objects: BTreeSet<Oid>,
    /// The ids and the names that were asked for.
    pub ids: BTreeSet<Oid>,
    pub names: BTreeSet<String>,
}

impl Selection {
    /// Selects the object that has an id, or a part with that id.
    pub fn of_id(catalog: &Catalog, id: Oid) -> Self {
        let objects = owner(catalog, id).map(Object::id).into_iter().collect();
        Self { objects, ids: [id].into(), names: BTreeSet::new() }
    }

    /// Selects at least the objects with one of the values in a key. Without a result, that takes all.
    pub fn of(catalog: &Catalog, key: Key, values: &[Value]) -> Option<Self> {
        let mut selection = Self::default();
        for value in values {
            match value {
                Value::Array(array) => {
                    array.elements.iter().try_for_each(|it| selection.add(catalog, key, it))?
                }
                _ => selection.add(catalog, key, value)?,
            }
        }
        Some(selection)
    }

    fn add(&mut self, catalog: &Catalog, key: Key, value: &Value) -> Option<()> {
        match (key, value) {
            (_, Value::Null) => {}
            (Key::Name, Value::Text(name)) => {
                // An array type has the name of its element after an underscore.
                let element = name.strip_prefix('_');
                if element.is_some() && name.len() >= CLIPPED_BYTES {
                    return None;
                }
                let named = element.into_iter().chain([&**name]).flat_map(|name| catalog.named(name));
                self.objects.extend(named.map(Object::id));
                self.names.insert(name.to_string());
            }
            (Key::Reference, Value::Int(0)) => return None,
            (Key::Id | Key::Reference, Value::Int(id)) => {
                let Ok(id) = Oid::try_from(*id) else { return Some(()) };
                self.ids.insert(id);
                if let Some(owner) = owner(catalog, id).map(Object::id) {
                    self.objects.insert(owner);
                    let users = (key == Key::Reference).then(|| catalog.users_of(owner));
                    self.objects.extend(users.into_iter().flatten().map(Object::id));
                }
            }
            _ => return None,
        }
        Some(())
    }
}

/// Returns the object that has an id, or a part or an array type with that id.
fn owner(catalog: &Catalog, id: Oid) -> Option<&Object> {
    let element = || catalog.object(id.checked_sub(1)?).filter(|object| matches!(object, Object::Enum(_)));
    catalog.object_with(id).or_else(element)
}
