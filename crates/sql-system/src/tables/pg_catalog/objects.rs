//! Schemas, and what objects of any kind have: comments and dependencies.

use sql_catalog::{ColumnDefault, ColumnId};
use sql_types::{Oid, Scalar};

use super::class;
use crate::constraint::{Constraint, Rule};
use crate::relation::{Attribute, Relation, Source, is_identity};
use crate::table::{Scope, objects, table};
use crate::{SystemTable, role};

pub(in crate::tables) static TABLES: &[SystemTable] = &[
    table!("pg_namespace", 2615, |scope| for schema in objects!(scope, Schema) => {
        oid: OID = schema.id,
        nspname: NAME = &schema.name,
        nspowner: OID = role::owner(scope.catalog, schema.id),
        nspacl: [TEXT] = role::acl(scope.environment, schema.id),
    })
    .keyed_by(&["oid"])
    .named_by(&["nspname"]),
    table!("pg_description", 2609, |scope| for Description { object, text } in Description::all(scope) => {
        objoid: OID = object.id,
        classoid: OID = object.class,
        objsubid: INT4 = object.column,
        description: TEXT = text,
    })
    .keyed_by(&["objoid"]),
    table!("pg_depend", 2608, |scope| for (object, needed, kind) in dependencies(scope) => {
        classid: OID = object.class,
        objid: OID = object.id,
        objsubid: INT4 = object.column,
        refclassid: OID = needed.class,
        refobjid: OID = needed.id,
        refobjsubid: INT4 = needed.column,
        deptype: CHAR = kind,
    })
    .keyed_by(&["objid"])
    .referring_by(&["refobjid"]),
];

/// An object of any kind, or a column of a relation.
#[derive(Clone, Copy)]
pub(crate) struct Address {
    pub(crate) class: Oid,
    pub(crate) id: Oid,
    /// 0 for the whole object.
    pub(crate) column: ColumnId,
}

fn whole(class: Oid, id: Oid) -> Address {
    Address { class, id, column: 0 }
}

fn column(id: Oid, column: ColumnId) -> Address {
    Address { class: class::RELATION, id, column }
}

/// A comment.
pub(crate) struct Description<'a> {
    pub(crate) object: Address,
    pub(crate) text: &'a str,
}

impl<'a> Description<'a> {
    pub(crate) fn all(scope: Scope<'a>) -> impl Iterator<Item = Self> {
        let schemas = objects!(scope, Schema).map(|it| (whole(class::SCHEMA, it.id), it.comment.as_deref()));
        let enums = objects!(scope, Enum).map(|it| (whole(class::TYPE, it.id), it.comment.as_deref()));
        let constraints = Constraint::all(scope).map(|it| (whole(class::CONSTRAINT, it.id()), it.comment()));
        let relations = user_relations(scope).flat_map(|relation| {
            let columns =
                relation.attributes().into_iter().map(move |it| (column(relation.id, it.number), it.comment));
            std::iter::once((whole(class::RELATION, relation.id), relation.comment)).chain(columns)
        });
        let all = schemas.chain(enums).chain(relations).chain(constraints);
        all.filter_map(|(object, text)| Some(Self { object, text: text? }))
    }
}

fn user_relations(scope: Scope<'_>) -> impl Iterator<Item = Relation<'_>> {
    Relation::all(scope).filter(|relation| !matches!(relation.source, Source::System(_)))
}

/// An object, one that it needs, and `deptype`.
type Dependency = (Address, Address, char);

/// The needed object can only be dropped with `CASCADE`.
const NORMAL: char = 'n';
/// The object is dropped with the one that it needs.
const AUTOMATIC: char = 'a';
/// The object is a part of the one that it needs.
const INTERNAL: char = 'i';

fn dependencies(scope: Scope<'_>) -> Vec<Dependency> {
    let mut all = Vec::new();
    for ty in objects!(scope, Enum) {
        all.push((whole(class::TYPE, ty.id), whole(class::SCHEMA, ty.schema), NORMAL));
        all.push((whole(class::TYPE, ty.id + 1), whole(class::TYPE, ty.id), INTERNAL));
    }
    for relation in user_relations(scope) {
        of_relation(scope, relation, &mut all);
    }
    for constraint in Constraint::all(scope) {
        of_constraint(constraint, &mut all);
    }
    all
}

fn of_relation(scope: Scope<'_>, relation: Relation<'_>, all: &mut Vec<Dependency>) {
    let this = whole(class::RELATION, relation.id);
    if relation.kind() != 'i' {
        all.push((this, whole(class::SCHEMA, relation.schema), NORMAL));
    }
    if relation.has_row_type() {
        all.push((whole(class::TYPE, relation.id), this, INTERNAL));
        for it in relation.attributes().iter().filter(|it| matches!(it.ty.scalar, Scalar::Enum(_))) {
            all.push((column(relation.id, it.number), whole(class::TYPE, it.ty.oid()), NORMAL));
        }
    }
    match relation.source {
        Source::Table(table) => {
            for it in table.columns.iter().filter(|it| Attribute::of(it).has_default()) {
                let default = whole(class::DEFAULT, it.oid);
                all.push((default, column(table.id, it.id), AUTOMATIC));
                if let Some(ColumnDefault::Sequence(sequence)) = it.default {
                    all.push((default, whole(class::RELATION, sequence), NORMAL));
                }
            }
        }
        Source::Index(_, index) if index.is_constraint() => {
            all.push((this, whole(class::CONSTRAINT, index.id + 1), INTERNAL));
        }
        Source::Index(table, index) => {
            all.extend(index.columns.iter().map(|key| (this, column(table.id, key.column), AUTOMATIC)));
        }
        Source::View(view) => {
            let rule = whole(class::RULE, view.id);
            all.push((rule, this, INTERNAL));
            for source in view.sources.iter().filter(|source| scope.catalog.object(source.id).is_some()) {
                let used = if source.used.is_empty() { &[0][..] } else { &source.used };
                all.extend(used.iter().map(|&id| (rule, column(source.id, id), NORMAL)));
            }
        }
        Source::Sequence(sequence) => {
            let kind = if is_identity(scope.catalog, sequence) { INTERNAL } else { AUTOMATIC };
            all.extend(sequence.owner.map(|(table, id)| (this, column(table, id), kind)));
        }
        Source::System(_) => {}
    }
}

fn of_constraint(constraint: Constraint<'_>, all: &mut Vec<Dependency>) {
    let this = whole(class::CONSTRAINT, constraint.id());
    let table = constraint.table.id;
    all.extend(constraint.columns().into_iter().map(|id| (this, column(table, id), AUTOMATIC)));
    match constraint.rule {
        Rule::Check(check) => all.extend(check.columns.iter().map(|&id| (this, column(table, id), NORMAL))),
        Rule::ForeignKey(key) => {
            all.push((this, whole(class::RELATION, key.parent_index), NORMAL));
            all.extend(key.parent_columns.iter().map(|&id| (this, column(key.parent, id), NORMAL)));
        }
        Rule::NotNull(_) | Rule::PrimaryKey(_) | Rule::Unique(_) => {}
    }
}
