//! Statements read only the keys that they need, and `EXPLAIN` says which.

use sql_tests::Gateway;

const SCHEMA: &str = "
    CREATE TABLE merchants (id int PRIMARY KEY, token varchar(10), fee_rate float, active boolean);
    CREATE UNIQUE INDEX token_idx ON merchants (token);
    CREATE TABLE payments (id bigint PRIMARY KEY, merchant int, at timestamp, amount numeric);
    CREATE INDEX merchant_idx ON payments (merchant, at DESC);
    CREATE TABLE log (line text);
    CREATE VIEW totals AS SELECT merchant, sum(amount) FROM payments GROUP BY merchant";

/// Asserts the plan of each statement. The lines of a plan are joined by `|`.
async fn assert_plans(plans: &[(&str, &str)]) {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    connection.rows(SCHEMA).await;
    let mut wrong = Vec::new();
    for (sql, expected) in plans {
        let plan = connection.rows(&format!("EXPLAIN {sql}")).await.join("|");
        if plan != *expected {
            wrong.push(format!("{sql}\n  expected {expected}\n     found {plan}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn conditions_become_keys_and_spans() {
    assert_plans(&[
        ("SELECT token FROM merchants WHERE id = 10", "Get /merchants/10"),
        ("SELECT id FROM merchants WHERE token = 'MR1XAW'", "Get /merchants@token_idx/'MR1XAW'"),
        ("SELECT * FROM merchants WHERE id IN (1, 2 + 3)", "Scan /merchants/{1, 5}"),
        ("SELECT * FROM merchants WHERE id >= 1 AND id < 5", "Scan /merchants/[1..5)"),
        ("SELECT * FROM merchants WHERE id = 1.0", "Filter id::numeric = 1.0|  Scan /merchants/1.0"),
        ("SELECT * FROM merchants WHERE token IS NULL", "Scan /merchants@token_idx/NULL"),
        ("SELECT * FROM merchants WHERE token LIKE 'MR%'", "Filter token ~~ 'MR%'|  Scan /merchants@token_idx/(LIKE 'MR%')"),
        ("SELECT * FROM merchants WHERE active", "Filter active|  Scan /merchants/*"),
        ("SELECT * FROM log", "Scan /log/*"),
        ("SELECT * FROM payments WHERE merchant = 1", "Scan /payments@merchant_idx/1/*"),
        ("SELECT * FROM totals WHERE merchant = 1", "Group By payments.merchant (streamed)|  Scan /payments@merchant_idx/1/*"),
        (
            "SELECT * FROM merchants WHERE id = 1 OR token = 'a'",
            "Filter (id = 1) OR (token = 'a')|  Distinct key|    Append|      Get /merchants/1|      Get /merchants@token_idx/'a'",
        ),
        ("INSERT INTO merchants VALUES (10, 'MR1XAW')", "Insert /merchants/10|  Values (1 row)"),
        ("UPDATE merchants SET fee_rate = 1 WHERE id = 10", "Update merchants|  Get /merchants/10"),
        ("DELETE FROM payments WHERE id > 7", "Delete payments|  Scan /payments/(7..)"),
    ])
    .await;
}

#[tokio::test]
async fn indexes_save_sorts() {
    assert_plans(&[
        ("SELECT * FROM merchants ORDER BY id DESC LIMIT 3", "Limit 3|  Scan /merchants/* (backwards)"),
        ("SELECT * FROM payments WHERE merchant = 1 ORDER BY at DESC, id", "Scan /payments@merchant_idx/1/*"),
        (
            "SELECT * FROM merchants ORDER BY fee_rate LIMIT 3",
            "Limit 3|  Top Sort fee_rate|    Scan /merchants/*",
        ),
        (
            "SELECT max(at) FROM payments WHERE merchant = 1",
            "Aggregate|  Limit 1|    Scan /payments@merchant_idx/1/(..)",
        ),
        (
            "SELECT * FROM payments ORDER BY merchant, amount LIMIT 3",
            "Limit 3|  Top Sort merchant, amount (presorted)|    Scan /payments@merchant_idx/*",
        ),
        (
            "SELECT * FROM payments WHERE (merchant, at) > (1, '2000-01-01')",
            "Filter (merchant > 1) OR (at > '2000-01-01 00:00:00')|  Scan /payments@merchant_idx/[1..)/(('2000-01-01 00:00:00'..) at 1)",
        ),
        ("SELECT * FROM merchants ORDER BY id LIMIT 1 FOR UPDATE", "Limit 1|  Lock Rows|    Scan /merchants/*"),
    ])
    .await;
}

#[tokio::test]
async fn joins_and_subqueries_use_indexes() {
    assert_plans(&[
        (
            "SELECT * FROM merchants m JOIN payments p ON p.merchant = m.id",
            "Lookup Join|  Scan /payments/*|  Get /merchants/p.merchant",
        ),
        (
            "SELECT * FROM payments p LEFT JOIN merchants m ON p.merchant = m.id WHERE m.token = 'a'",
            "Join|  Get /merchants@token_idx/'a'|  Scan /payments@merchant_idx/m.id/*",
        ),
        (
            "SELECT * FROM log a LEFT JOIN log b USING (line)",
            "Left Join|  Scan /log/*|  Hash b.line = a.line|    Scan /log/*",
        ),
        (
            "SELECT * FROM merchants m WHERE EXISTS (SELECT FROM payments WHERE merchant = m.id)",
            "Filter EXISTS (Subquery 1)|  Scan /merchants/*|Subquery 1|  Limit 1|    Scan /payments@merchant_idx/m.id/*",
        ),
        (
            "SELECT * FROM merchants WHERE id IN (SELECT merchant FROM payments WHERE id < 9)",
            "Scan /merchants/{Subquery 1}|Subquery 1|  Scan /payments/(..9)",
        ),
    ])
    .await;
}

#[tokio::test]
async fn a_value_cannot_add_a_line_to_a_plan() {
    let query = r"SELECT id FROM merchants WHERE token = E'a\n''/\x1b'";
    assert_plans(&[(query, r"Get /merchants@token_idx/'a\n''/\u{1b}'")]).await;
}
