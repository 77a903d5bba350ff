//! The terms under which objects are indexed. Every lookup asks for one term, so terms also make up a footprint.

use std::hash::{DefaultHasher, Hash, Hasher};

use sql_types::Oid;

use crate::layers::Viewpoint;
use crate::mention::mentions_in;
use crate::{Class, DATABASE_OWNER, EVERYBODY, Object, SUPERUSER, Target};

/// What a lookup asks for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Term {
    /// Whatever a lookup could ask for. It is in no index.
    Everything,
    /// All objects of a database. It is in no index either.
    Walk(Viewpoint),
    /// The descriptor with this id. It is in no index either.
    Object(Oid),
    /// The table that has an index, a constraint or a column with this id.
    Part(Oid),
    /// The objects whose descriptors have this id of another object or of an index.
    Users(Oid),
    /// The objects of all databases that a role owns or has privileges on.
    Holdings(Oid),
    /// The sequences that the columns of a table own.
    Owned(Oid),
    /// The tables that are validating a foreign key to a table.
    PendingKeys(Oid),
    /// The objects of a class.
    Class(Class),
    /// The tables that have builds.
    Building,
    /// The tables that have a build of a job.
    Job(u64),
    /// The objects that have to do with a name, by its hash. Hashes may collide, so a lookup compares the names too.
    Name(u64),
}

impl Term {
    /// Returns the term of the schema with this name.
    pub fn schema(name: &str) -> Self {
        Self::hashed((0_u8, name))
    }

    /// Returns the term of the role with this name.
    pub fn role(name: &str) -> Self {
        Self::hashed((1_u8, name))
    }

    /// Returns the term of the objects that have one of their [names](Object::names) in a schema.
    pub fn member(schema: Oid, name: &str) -> Self {
        Self::hashed((2_u8, schema, name))
    }

    /// Like [`Term::member`], for all schemas, and for the names of the schemas themselves.
    pub fn anywhere(name: &str) -> Self {
        Self::hashed((3_u8, name))
    }

    /// Returns the term of the tables whose defaults or checks spell a name in a schema, or any name in it.
    pub fn mention(schema: &str, name: Option<&str>) -> Self {
        Self::hashed((4_u8, schema, name))
    }

    /// Returns the term of the database with this name.
    pub fn database(name: &str) -> Self {
        Self::hashed((5_u8, name))
    }

    fn hashed(name: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        Self::Name(hasher.finish())
    }

    /// Returns the terms that find an object, in their order. They depend on nothing but its descriptor.
    pub fn all_of(object: &Object) -> Vec<Self> {
        let mut terms = vec![Self::Class(object.class())];
        terms.extend(object.used_ids().into_iter().map(Self::Users));
        if let Some(schema) = object.schema() {
            let names = object.names().into_iter();
            terms.extend(names.flat_map(|name| [Self::member(schema, name), Self::anywhere(name)]));
        }
        if let Some(access) = object.access() {
            // These cannot be dropped, so nobody asks what uses them.
            let roles = access.grants.keys().chain([&access.owner]);
            let roles = roles.filter(|role| ![EVERYBODY, SUPERUSER, DATABASE_OWNER].contains(role));
            terms.extend(roles.flat_map(|role| [Self::Users(*role), Self::Holdings(*role)]));
        }
        match object {
            Object::Schema(schema) => {
                terms.extend([Self::schema(&schema.name), Self::anywhere(&schema.name)])
            }
            Object::Role(role) => terms.push(Self::role(&role.name)),
            Object::Database(database) => terms.push(Self::database(&database.name)),
            Object::Sequence(sequence) => terms.extend(sequence.owner.map(|(table, _)| Self::Owned(table))),
            Object::Table(table) => {
                terms.extend(table.parts().map(Self::Part));
                for (schema, name) in mentions_in(table) {
                    terms.extend([Self::mention(&schema, Some(&name)), Self::mention(&schema, None)]);
                }
                for build in &table.builds {
                    terms.extend([Self::Building, Self::Job(build.job)]);
                    if let Target::ForeignKey(key, _) = &build.target {
                        terms.push(Self::PendingKeys(key.parent));
                    }
                }
            }
            Object::View(_) | Object::Enum(_) => {}
        }
        terms.sort_unstable();
        terms.dedup();
        terms
    }
}
