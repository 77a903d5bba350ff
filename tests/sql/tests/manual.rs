//! The SQL in the manual works. A `text` block right after an `sql` block has the rows of its last statement.

use sql_tests::{Connection, Gateway};

async fn follow(page: &str) {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let mut connection = gateway.connect().await;
    let blocks = page.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap());
    let mut rows = None;
    for (language, text) in blocks {
        match language {
            "sql" => {
                for statement in text.split_terminator(";\n") {
                    match statement.strip_prefix("\\connect ") {
                        Some(name) => {
                            connection =
                                Connection::open_in(name.trim(), "postgres", gateway.address).await.unwrap()
                        }
                        None => rows = Some(connection.rows(statement).await),
                    }
                }
            }
            "text" => assert_eq!(rows.as_deref().unwrap(), Vec::from_iter(text.lines())),
            _ => {}
        }
    }
    assert!(rows.is_some_and(|rows| !rows.is_empty()), "the page should end with a query");
}

#[tokio::test]
async fn the_readme_works() {
    follow(include_str!("../../../README.md")).await;
}

#[tokio::test]
async fn the_guide_prints_what_it_shows() {
    follow(include_str!("../../../docs/develop/sql.md")).await;
}

#[test]
fn the_reference_has_every_flag() {
    let help = std::process::Command::new(sql_tests::kv_sql()).arg("--help").output().unwrap();
    let help = String::from_utf8(help.stdout).unwrap();
    let words = help.split(|letter: char| !letter.is_ascii_lowercase() && letter != '-');
    let flags = words.filter(|word| word.starts_with("--") && !["--help", "--version"].contains(word));
    let flags = Vec::from_iter(flags);
    assert!(flags.contains(&"--listen"), "{help}");
    for flag in flags {
        assert!(include_str!("../../../docs/reference/sql.md").contains(&format!("`{flag}`")), "{flag}");
    }
}
