//! A statement that has a key or an index reads only its span, however large the table is.

use sql_tests::sim::keys_read;

/// 1,000 merchants, of which the first 100 have 20 payments each, and 1,000 tags in two groups.
const SETUP: &[&str] = &[
    "CREATE TABLE merchants (id int PRIMARY KEY, token varchar(10) UNIQUE, fee_rate float)",
    "CREATE TABLE payments (id bigint PRIMARY KEY, merchant int REFERENCES merchants ON DELETE CASCADE, day int)",
    "CREATE INDEX ON payments (merchant)",
    "CREATE INDEX ON payments (day)",
    "CREATE TABLE tags (kind int, number int, label text, PRIMARY KEY (kind, number))",
    "CREATE VIEW totals AS SELECT merchant, count(*) FROM payments GROUP BY merchant",
    "INSERT INTO merchants SELECT i, 'M' || i, i % 7 FROM generate_series(1, 1000) i",
    "INSERT INTO payments SELECT i, i % 100 + 1, i / 10 FROM generate_series(0, 1999) i",
    "INSERT INTO tags SELECT i % 2, i, 'tag' FROM generate_series(1, 1000) i",
];

/// Asserts the most keys that each statement reads. A row that an index finds takes two.
fn assert_reads(limits: &[(&str, usize)]) {
    let statements = Vec::from_iter(SETUP.iter().copied().chain(limits.iter().map(|(sql, _)| *sql)));
    let counts = keys_read(&statements).split_off(SETUP.len());
    let excessive = limits.iter().zip(counts).filter(|((_, most), count)| count > most);
    let wrong =
        Vec::from_iter(excessive.map(|((sql, most), count)| format!("{sql}: {count} keys, not {most}")));
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn each_key_is_counted() {
    let statements =
        [SETUP[0], SETUP[6], "SELECT * FROM merchants", "SELECT * FROM merchants WHERE token = 'M1'"];
    assert_eq!(keys_read(&statements)[2..], [1000, 2]);
}

#[test]
fn conditions_bound_what_is_read() {
    let pairs = Vec::from_iter((1..=20).map(|number| format!("({}, {number})", number % 2))).join(", ");
    assert_reads(&[
        ("SELECT * FROM merchants WHERE id = 10", 1),
        ("SELECT * FROM merchants WHERE id = 10.0", 1),
        ("SELECT * FROM merchants WHERE id IN (1, 500, 1000)", 3),
        ("SELECT * FROM merchants WHERE id = 1 OR token = 'M2'", 3),
        ("SELECT * FROM merchants WHERE id BETWEEN 11 AND 20", 10),
        ("SELECT * FROM merchants WHERE token LIKE 'M99%'", 22),
        ("SELECT * FROM payments WHERE merchant = 7", 40),
        ("SELECT * FROM payments WHERE day >= 198", 40),
        ("INSERT INTO merchants SELECT generate_series(1001, 1100)", 100),
        ("SELECT * FROM merchants WHERE token IS NOT DISTINCT FROM (SELECT 'M1')", 2),
        ("SELECT * FROM totals WHERE merchant IN (7, 8)", 80),
        ("SELECT * FROM tags WHERE kind IN (0, 1) AND number BETWEEN 1 AND 10", 10),
        (&format!("SELECT * FROM tags WHERE (kind, number) IN ({pairs})"), 40),
        (
            "SELECT * FROM (SELECT *, rank() OVER (PARTITION BY merchant ORDER BY day) FROM payments) p WHERE merchant = 7",
            40,
        ),
        ("SELECT * FROM (SELECT id FROM merchants UNION SELECT id FROM payments) u WHERE id = 7", 2),
        ("PREPARE one (bigint) AS SELECT * FROM merchants WHERE id = $1", 0),
        ("EXECUTE one (10)", 1),
        ("PREPARE list AS SELECT * FROM merchants WHERE token = ANY ($1)", 0),
        ("EXECUTE list ('{M1,M2}')", 4),
        ("PREPARE page AS SELECT * FROM merchants WHERE id > $1 ORDER BY id LIMIT $2", 0),
        ("EXECUTE page (500, 5)", 5),
        ("PREPARE optional (int) AS SELECT * FROM merchants WHERE $1 IS NULL OR id = $1", 0),
        ("EXECUTE optional (10)", 1),
    ]);
}

#[test]
fn limits_bound_what_is_read() {
    assert_reads(&[
        ("SELECT * FROM merchants LIMIT 5", 5),
        ("SELECT * FROM merchants ORDER BY id DESC LIMIT 5 OFFSET 5", 10),
        ("SELECT * FROM payments ORDER BY day DESC, id DESC LIMIT 5", 10),
        ("SELECT * FROM payments ORDER BY day DESC, merchant LIMIT 5", 50),
        ("SELECT * FROM tags WHERE (kind, number) > (0, 900) ORDER BY kind, number LIMIT 5", 5),
        (
            "SELECT * FROM tags WHERE kind < 1 OR kind = 1 AND number < 99 ORDER BY kind DESC, number DESC LIMIT 5",
            5,
        ),
        ("SELECT * FROM payments WHERE (merchant, id) > (7, 1500) ORDER BY merchant, id LIMIT 5", 10),
        ("SELECT min(id), max(id) FROM merchants", 2),
        ("SELECT max(number) FROM tags WHERE kind = 1", 1),
        ("SELECT min(day) FROM payments", 2),
        ("SELECT * FROM merchants WHERE id = (SELECT max(id) FROM merchants)", 2),
        ("SELECT EXISTS (SELECT FROM payments)", 1),
        ("SELECT * FROM payments p JOIN merchants m ON m.id = p.merchant ORDER BY p.id LIMIT 5", 10),
    ]);
}

#[test]
fn joins_and_subqueries_look_up_their_rows() {
    assert_reads(&[
        ("SELECT * FROM merchants m JOIN payments p ON p.merchant = m.id WHERE p.id = 7", 2),
        ("SELECT * FROM payments p, merchants m WHERE p.merchant = m.id AND m.token = 'M7'", 42),
        ("SELECT * FROM merchants m LEFT JOIN totals t ON t.merchant = m.id WHERE m.id = 7", 41),
        ("SELECT * FROM merchants JOIN unnest('{1,2,3}'::int[]) id USING (id)", 3),
        ("SELECT (SELECT max(id) FROM payments WHERE merchant = m.id) FROM merchants m WHERE id < 3", 6),
        ("SELECT * FROM merchants WHERE id IN (SELECT merchant FROM payments WHERE id < 3)", 6),
        (
            "SELECT * FROM payments WHERE id = 7 AND merchant IN (SELECT id FROM merchants WHERE fee_rate > 0)",
            2,
        ),
        (
            "SELECT * FROM merchants m WHERE EXISTS (SELECT 1 FROM payments WHERE merchant = m.id AND id = 7)",
            2,
        ),
        (
            "SELECT * FROM merchants m WHERE id = 7 AND NOT EXISTS (SELECT FROM payments WHERE merchant = m.id)",
            3,
        ),
        // Without an index, the inner table is read once or twice, and not for each row.
        ("SELECT count(*) FROM merchants a JOIN merchants b ON a.id = b.fee_rate + 2000", 2000),
        ("SELECT (SELECT label FROM tags WHERE number = m.id) FROM merchants m", 3000),
        ("SELECT * FROM merchants WHERE (id, token) NOT IN (SELECT number, label FROM tags)", 2000),
    ]);
}

#[test]
fn writes_read_only_their_rows_and_references() {
    assert_reads(&[
        ("INSERT INTO merchants VALUES (2000, 'new')", 0),
        ("INSERT INTO payments VALUES (5000, 7, 1)", 1),
        ("INSERT INTO merchants VALUES (2000, 'new') ON CONFLICT (id) DO UPDATE SET fee_rate = 1", 4),
        ("UPDATE merchants SET fee_rate = 1 WHERE id = 7", 1),
        ("UPDATE payments SET merchant = 8 WHERE id = 7", 2),
        ("UPDATE payments SET day = 0 WHERE merchant = 9", 40),
        (
            "UPDATE merchants m SET fee_rate = v.rate FROM (VALUES (1, 2), (3, 4)) v (id, rate) WHERE m.id = v.id",
            2,
        ),
        ("DELETE FROM tags WHERE kind = 0 AND number <= 10", 5),
        ("DELETE FROM merchants WHERE id = 500", 1),
        ("DELETE FROM merchants WHERE token = 'M10'", 42),
    ]);
}
