//! Queries over the tables.

use rand::RngExt;

use super::Generator;
use super::grammar::{KINDS, Kind};
use super::table::TABLES;

impl Generator {
    pub(super) fn query(&mut self) -> String {
        self.scope.clear();
        let kinds = self.kinds();
        let depth = self.pick(&[0, 1, 1, 2]);
        if self.chance(92) {
            return self.rows(&kinds, depth);
        }
        let inner = self.rows(&kinds, depth);
        let joined = self.pick(&[
            "",
            " JOIN w AS y USING (c0)",
            " WHERE c0 IN (SELECT c0 FROM w)",
            " NATURAL FULL JOIN w AS y",
        ]);
        format!("WITH w AS ({inner}) SELECT * FROM w{joined}")
    }

    pub(super) fn kinds(&mut self) -> Vec<Kind> {
        self.several(3, |this| this.pick(KINDS))
    }

    /// Returns a query whose columns are named `c0`, `c1` and so on. It is only limited after a sort by all of them.
    pub(super) fn rows(&mut self, kinds: &[Kind], depth: u32) -> String {
        let mut query = self.select(kinds, depth);
        if self.chance(12) {
            let operator =
                self.pick(&["UNION", "UNION ALL", "INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL"]);
            query = format!("{query} {operator} {}", self.select(kinds, depth.saturating_sub(1)));
        }
        if self.chance(40) {
            let keys =
                Vec::from_iter((1..=kinds.len()).map(|number| format!("{number}{}", self.direction())));
            query = format!("{query} ORDER BY {}", keys.join(", "));
            query += &self.maybe(50, |this| format!("LIMIT {}", this.pick(&[0, 1, 1, 2, 5])));
            query += &self.maybe(15, |this| format!("OFFSET {}", this.pick(&[1, 3])));
        }
        query
    }

    fn select(&mut self, kinds: &[Kind], depth: u32) -> String {
        let outer = self.scope.len();
        let from = self.from(depth);
        let filter = self.maybe(70, |this| format!("WHERE {}", this.condition(depth)));
        let (outputs, group) = if self.chance(25) {
            self.grouped(kinds, outer)
        } else {
            (Vec::from_iter(kinds.iter().map(|kind| self.output(kind, depth))), String::new())
        };
        self.scope.truncate(outer);
        let outputs =
            Vec::from_iter(outputs.iter().zip(0..).map(|(output, number)| format!("{output} AS c{number}")));
        let distinct = self.maybe(12, |_| "DISTINCT".to_owned());
        format!("SELECT{distinct} {} FROM {from}{filter}{group}", outputs.join(", "))
    }

    fn output(&mut self, kind: Kind, depth: u32) -> String {
        match self.random.random_range(0..20) {
            0 | 1 if depth > 0 => {
                format!("({} ORDER BY 1{} LIMIT 1)", self.select(&[kind], depth - 1), self.direction())
            }
            2 if kind == "int" => {
                let ranking = self.pick(&["rank", "dense_rank"]);
                let (partition, order) = (self.expression("bool", 1), self.expression("int", 0));
                format!("{ranking}() OVER (PARTITION BY {partition} ORDER BY {order}{})", self.direction())
            }
            3..12 => self.expression(kind, 0),
            _ => self.expression(kind, 2),
        }
    }

    /// Returns the outputs, and the clauses after `WHERE`. Aggregates see only the columns of their own query.
    fn grouped(&mut self, kinds: &[Kind], outer: usize) -> (Vec<String>, String) {
        let around = Vec::from_iter(self.scope.drain(..outer));
        let (mut outputs, mut keys) = (Vec::new(), Vec::new());
        for (kind, number) in kinds.iter().zip(1..) {
            if self.chance(40) {
                keys.push(format!("{number}"));
                let depth = self.pick(&[0, 1]);
                outputs.push(self.expression(kind, depth));
            } else {
                outputs.push(self.aggregate(kind));
            }
        }
        let group = if keys.is_empty() { String::new() } else { format!(" GROUP BY {}", keys.join(", ")) };
        let having =
            self.maybe(20, |this| format!("HAVING {} > {}", this.aggregate("int"), this.literal("int")));
        self.scope.splice(..0, around);
        (outputs, group + &having)
    }

    fn aggregate(&mut self, kind: Kind) -> String {
        let depth = self.pick(&[0, 0, 1]);
        let value = self.expression(kind, depth);
        let calls: &[_] = match kind {
            "int" => &[
                "count(*)",
                "count(#)",
                "count(DISTINCT #)",
                "sum(#::int)",
                "sum(DISTINCT #::int)",
                "min(#)",
                "max(#)",
            ],
            "numeric" | "float" => &["sum(#)", "min(#)", "max(#)"],
            "bool" => &["bool_and(#)", "bool_or(#)"],
            "text" => &["min(#)", "max(#)", "string_agg(#, ',' ORDER BY # || '')"],
            _ => &["min(#)", "max(#)"],
        };
        let filter = self.maybe(12, |this| format!("FILTER (WHERE {})", this.expression("bool", 1)));
        self.pick(calls).replace('#', &value) + &filter
    }

    /// Returns what follows `FROM`, and brings its columns into scope.
    fn from(&mut self, depth: u32) -> String {
        let outer = self.scope.len();
        let mut from = self.source(depth, outer);
        for _ in 0..self.pick(&[0, 0, 0, 1, 1, 2]).min(depth + 1) {
            let join = self.pick(&["JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]);
            let is_lateral = matches!(join, "JOIN" | "LEFT JOIN") && self.chance(30);
            let middle = self.scope.len();
            let right = self.source(depth, if is_lateral { middle } else { outer });
            let sides = [outer..middle, middle..self.scope.len()].map(|side| {
                let numbers = self.scope[side].iter().filter(|(_, kind)| *kind == "int");
                self.pick(&Vec::from_iter(numbers.map(|(name, _)| name.clone())))
            });
            // PostgreSQL needs an equality for a full join.
            let operator =
                if join == "FULL JOIN" { "=" } else { self.pick(&["=", "=", "=", "=", "= 1 +", "<"]) };
            let more = self.maybe(30, |this| format!("AND {}", this.condition(0)));
            from = format!("{from} {join} {right} ON {} {operator} {}{more}", sides[0], sides[1]);
        }
        from
    }

    /// Returns a table, or a subquery that sees this many of the columns in scope. It has an integer column.
    fn source(&mut self, depth: u32, visible: usize) -> String {
        let alias = self.alias();
        if depth == 0 || self.chance(70) {
            self.enter(&alias);
            return format!("{} AS {alias}", if self.chance(10) { "v" } else { self.pick(TABLES) });
        }
        let hidden = self.scope.split_off(visible);
        let kinds = [vec!["int"], self.kinds()].concat();
        let query = self.rows(&kinds, depth - 1);
        self.scope.extend(hidden);
        self.scope.extend(kinds.iter().zip(0..).map(|(kind, number)| (format!("{alias}.c{number}"), *kind)));
        format!("LATERAL ({query}) AS {alias}")
    }

    /// Returns a condition, often one for which an index can be used.
    pub(super) fn condition(&mut self, depth: u32) -> String {
        let kind = self.pick(KINDS);
        let column = self.column(kind).unwrap_or_else(|| self.literal(kind));
        let is_number = matches!(kind, "int" | "numeric" | "float") && self.chance(20);
        let other = if is_number { self.pick(&["int", "numeric", "float"]) } else { kind };
        let [first, second] = [(); 2].map(|()| self.literal(other));
        let (compare, not) = (self.literal("compare"), self.pick(&["", "", "NOT "]));
        match self.random.random_range(0..24) {
            0..4 => format!("{column} {compare} {first}"),
            4 => format!("{first} {compare} {column}"),
            5 => format!("{column} {not}BETWEEN {first} AND {second}"),
            6 => format!("{column} {not}IN ({first}, {second})"),
            7 => format!("{column} IS {not}NULL"),
            8..11 => format!("{} AND {}", self.condition(depth), self.condition(0)),
            11..13 => format!("({} OR {})", self.condition(depth), self.condition(0)),
            13 if depth > 0 => format!("{not}EXISTS ({})", self.rows(&[kind], depth - 1)),
            14 if depth > 0 => format!("{column} {not}IN ({})", self.rows(&[other], depth - 1)),
            15 if depth > 0 => {
                format!(
                    "{column} {compare} {} ({})",
                    self.pick(&["ANY", "ALL"]),
                    self.rows(&[other], depth - 1)
                )
            }
            16 | 17 => self.row_condition(&column, kind, depth),
            18 | 19 if depth > 0 => format!("{not}EXISTS ({})", self.correlated(&column, kind)),
            _ => self.expression("bool", 2),
        }
    }

    /// Returns a condition on a column and an integer together.
    fn row_condition(&mut self, column: &str, kind: Kind, depth: u32) -> String {
        let second = self.expression("int", 0);
        let (value, number) = (self.literal(kind), self.literal("int"));
        let (compare, not) = (self.literal("compare"), self.pick(&["", "", "NOT "]));
        match self.random.random_range(0..6) {
            0 | 1 if depth > 0 => {
                format!("({column}, {second}) {not}IN ({})", self.rows(&[kind, "int"], depth - 1))
            }
            2 => {
                let rows =
                    self.several(30, |this| format!("({}, {})", this.literal(kind), this.literal("int")));
                format!("({column}, {second}) {not}IN ({})", rows.join(", "))
            }
            3 => format!("{column} {not}IN ({})", self.several(30, |this| this.literal(kind)).join(", ")),
            4 => {
                let strict = self.pick(&["<", ">"]);
                format!("({column} {strict} {value} OR {column} = {value} AND {second} {compare} {number})")
            }
            _ => format!("({column}, {second}) {compare} ({value}, {number})"),
        }
    }

    /// Returns a query that is tied to the one around it by a single equality.
    fn correlated(&mut self, column: &str, kind: Kind) -> String {
        let (around, alias, table) = (std::mem::take(&mut self.scope), self.alias(), self.pick(TABLES));
        self.enter(&alias);
        let (key, condition) = (self.expression(kind, 0), self.condition(0));
        self.scope = around;
        format!("SELECT 1 FROM {table} AS {alias} WHERE {key} = {column} AND {condition}")
    }
}
