//! The tables of a seed. They have the same columns, but keys, indexes and constraints of their own.

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::Generator;
use super::grammar::Kind;

pub(super) const TABLES: &[&str] = &["t1", "t2", "t3", "t4"];

/// The name, the kind and the possible types of each column.
pub(super) const COLUMNS: &[(&str, Kind, &[&str])] = &[
    ("id", "int", &["int", "bigint"]),
    ("a", "int", &["int", "smallint"]),
    ("b", "int", &["int", "bigint", "int DEFAULT 4"]),
    ("s", "text", &["text", "varchar(20)"]),
    ("n", "numeric", &["numeric(14,2)"]),
    ("f", "float", &["float8", "real"]),
    ("o", "bool", &["bool", "bool DEFAULT true"]),
    ("d", "date", &["date"]),
];

impl Generator {
    /// Returns the statements that create and fill the tables.
    pub(super) fn tables(&mut self) -> Vec<String> {
        let mut script = Vec::new();
        for (number, table) in TABLES.iter().enumerate() {
            let mut parts =
                Vec::from_iter(COLUMNS.iter().map(|(name, _, types)| format!("{name} {}", self.pick(types))));
            // The first table is the parent of the last.
            let keys: &[_] = match number {
                0 => &["PRIMARY KEY (id)"],
                _ => &[
                    "PRIMARY KEY (id)",
                    "PRIMARY KEY (id, s)",
                    "PRIMARY KEY (a, id)",
                    "UNIQUE (id)",
                    "CHECK (id <> 7)",
                ],
            };
            parts.push(self.pick(keys).to_owned());
            if number == TABLES.len() - 1 {
                let action = self.pick(&["CASCADE", "SET NULL", "NO ACTION", "RESTRICT"]);
                parts.push(format!("FOREIGN KEY (b) REFERENCES t1 ON DELETE {action} ON UPDATE {action}"));
            }
            script.push(format!("CREATE TABLE {table} ({})", parts.join(", ")));
            script.extend(
                self.several(3, |this| format!("CREATE INDEX ON {table} ({})", this.index_columns())),
            );
            script.extend(self.several(20, |this| this.insert(table)));
        }
        script.push(format!(
            "CREATE VIEW v AS SELECT * FROM t2 WHERE b IS DISTINCT FROM {}",
            self.literal("int")
        ));
        script
    }

    pub(super) fn index_change(&mut self) -> String {
        let (name, table) = (self.pick(&["i1", "i2", "i3"]), self.pick(TABLES));
        if self.chance(40) {
            return format!("DROP INDEX {name}");
        }
        format!("CREATE INDEX {name} ON {table} ({})", self.index_columns())
    }

    fn index_columns(&mut self) -> String {
        let count = self.random.random_range(1..=3);
        let columns = Vec::from_iter(COLUMNS.sample(&mut self.random, count));
        Vec::from_iter(columns.iter().map(|(name, ..)| format!("{name}{}", self.direction()))).join(", ")
    }

    pub(super) fn direction(&mut self) -> &'static str {
        self.pick(&["", "", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST"])
    }

    /// Brings the columns of a table into scope.
    pub(super) fn enter(&mut self, alias: &str) {
        self.scope.extend(COLUMNS.iter().map(|(name, kind, _)| (format!("{alias}.{name}"), *kind)));
    }
}
