//! Writes. One that changes several rows can fail in only one way, because the order of the rows is not defined.

use rand::RngExt;

use super::Generator;
use super::table::{COLUMNS, TABLES};

impl Generator {
    pub(super) fn write(&mut self) -> String {
        let table = self.pick(TABLES);
        self.scope.clear();
        let statement = match self.random.random_range(0..22) {
            0..8 => self.insert(table),
            8..10 => self.insert(table) + " ON CONFLICT DO NOTHING",
            10..12 => {
                let insert = self.insert("t1");
                self.enter("t1");
                self.enter("excluded");
                let condition = self.maybe(30, |this| format!("WHERE {}", this.expression("bool", 1)));
                format!("{insert} ON CONFLICT (id) DO UPDATE SET {}{condition}", self.assignment("t1"))
            }
            12..17 => {
                self.enter(table);
                format!("UPDATE {table} SET {} WHERE {}", self.assignment(table), self.condition(1))
            }
            17 => format!("UPDATE t1 SET id = {} WHERE id = {}", self.id(), self.id()),
            // At most one row of t1 joins each row, so the new values are determined.
            18 | 19 => {
                self.enter("x");
                self.enter("y");
                let (assignment, condition) = (self.assignment(table), self.condition(0));
                match self.chance(80) {
                    true => format!(
                        "UPDATE {table} AS x SET {assignment} FROM t1 AS y WHERE y.id = x.a AND {condition}"
                    ),
                    false => {
                        format!("DELETE FROM {table} AS x USING t1 AS y WHERE y.id = x.a AND {condition}")
                    }
                }
            }
            _ => {
                self.enter(table);
                format!("DELETE FROM {table} WHERE {} AND id % 4 = {}", self.condition(1), self.id() % 4)
            }
        };
        statement + &self.maybe(50, |_| "RETURNING *".to_owned())
    }

    /// Returns a block of writes and queries, which ends in any way.
    pub(super) fn transaction(&mut self) -> Vec<String> {
        let step = |this: &mut Self| match this.random.random_range(0..10) {
            0 => "SAVEPOINT p".to_owned(),
            1 | 2 => "ROLLBACK TO p".to_owned(),
            3..7 => this.write(),
            _ => this.query(),
        };
        let mut script = vec!["BEGIN".to_owned(), "SAVEPOINT p".to_owned()];
        script.extend(self.several(8, step));
        script.push(self.pick(&["COMMIT", "COMMIT", "ROLLBACK"]).to_owned());
        script
    }

    pub(super) fn insert(&mut self, table: &str) -> String {
        let value = |(_, kind, _): &(_, &str, _)| {
            if self.chance(8) { "DEFAULT".to_owned() } else { self.literal(kind) }
        };
        let values = Vec::from_iter(COLUMNS[1..].iter().map(value)).join(", ");
        format!("INSERT INTO {table} VALUES ({}, {values})", self.id())
    }

    fn id(&mut self) -> i32 {
        self.random.random_range(-2..22)
    }

    /// Sets a column that is in no unique key.
    fn assignment(&mut self, table: &str) -> String {
        let (name, kind) =
            match self.pick(&[("b", "int"), ("s", "text"), ("n", "numeric"), ("o", "bool"), ("d", "date")]) {
                ("s", _) if table != "t1" => ("b", "int"),
                other => other,
            };
        format!("{name} = {}", self.expression(kind, 1))
    }
}
