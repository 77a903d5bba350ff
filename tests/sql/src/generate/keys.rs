//! A table whose keys have a different type in each seed, and values at the edges of that type.

use rand::RngExt;

use super::Generator;

/// The rules in constants.txt, each with a type for its values.
const TYPES: &[(&str, &str)] = &[
    ("int", "bigint"),
    ("numeric", "numeric"),
    ("float", "float8"),
    ("float", "real"),
    ("text", "text"),
    ("text", "char(12)"),
    ("date", "date"),
    ("time", "time"),
    ("timestamp", "timestamp"),
    ("zoned", "timestamptz"),
    ("interval", "interval"),
    ("jsonb", "jsonb"),
    ("ints", "int[]"),
    ("texts", "text[]"),
    ("bytea", "bytea"),
];

impl Generator {
    /// Returns the statements that create and fill the table.
    pub(super) fn keyed_table(&mut self) -> Vec<String> {
        let (kind, ty) = self.pick(TYPES);
        self.key_kind = kind;
        let mut script = vec![
            format!("CREATE TABLE keyed (k {ty} PRIMARY KEY, v {ty})"),
            format!("CREATE {}INDEX ON keyed (v{})", self.pick(&["", "UNIQUE "]), self.direction()),
        ];
        script.extend(self.several(20, Self::keyed_insert));
        script
    }

    pub(super) fn keyed_statement(&mut self) -> String {
        let (column, compare) = (self.pick(&["k", "v"]), self.pick(&["=", "=", "<", "<=", ">", ">="]));
        let [first, second] = [(); 2].map(|()| self.constant(self.key_kind, 0));
        let condition = match self.random.random_range(0..5) {
            0 => format!("{column} BETWEEN {first} AND {second}"),
            1 => format!("({column} = {first} OR {column} {compare} {second})"),
            2 => format!("(v, k) {compare} ({first}, {second})"),
            _ => format!("{column} {compare} {first}"),
        };
        match self.random.random_range(0..10) {
            0..3 => self.keyed_insert(),
            3 => format!("DELETE FROM keyed WHERE {column} = {first} RETURNING *"),
            _ => {
                let order = format!("{column}{}, k{}", self.direction(), self.direction());
                format!(
                    "SELECT * FROM keyed WHERE {condition} ORDER BY {order} LIMIT {}",
                    self.pick(&[1, 3, 100])
                )
            }
        }
    }

    fn keyed_insert(&mut self) -> String {
        let [key, value] = [(); 2].map(|()| self.constant(self.key_kind, 0));
        format!("INSERT INTO keyed VALUES ({key}, {value})")
    }
}
