//! `EXPLAIN`.

use pg_query::NodeEnum;
use pg_query::protobuf::ExplainStmt;
use sql_types::{Error, Result, Type, Value, bail, error};

use super::{Outcome, child, constant_text, contents, is_on, options};
use crate::Session;

impl Session {
    pub(super) async fn explain(
        &mut self,
        statement: &ExplainStmt,
        parameters: Vec<Value>,
        types: &[Type],
    ) -> Result<Outcome> {
        check_options(statement)?;
        let query = child(&statement.query)?;
        let (planned, parameters) = match contents(query)? {
            NodeEnum::ExecuteStmt(execute) => self.arguments(execute).await?,
            _ => (self.plan(query.into(), Some(types).filter(|types| !types.is_empty()))?, parameters),
        };
        let scope = self.scope()?;
        self.check_privileges(&planned, &scope)?;
        let lines = sql_plan::explain(&planned.plan, &parameters, &scope);
        self.returns("EXPLAIN", lines.into_iter().map(|line| vec![Value::text(without_controls(&line))]))
    }
}

fn check_options(statement: &ExplainStmt) -> Result<()> {
    for option in options(&statement.options) {
        let name = option.defname.as_str();
        match name {
            // There is one form of plan, and it has no costs.
            "costs" | "verbose" => drop(is_on(option)?),
            "analyze" | "buffers" | "generic_plan" | "memory" | "serialize" | "settings" | "summary"
            | "timing" | "wal" => {
                if is_on(option).unwrap_or(true) {
                    return Err(Error::unsupported(format!("EXPLAIN with {}", name.to_ascii_uppercase())));
                }
            }
            "format" => match option.arg.as_deref().map(constant_text).transpose()?.as_deref() {
                Some("text") => {}
                Some(format @ ("json" | "xml" | "yaml")) => {
                    return Err(Error::unsupported(format!("EXPLAIN in the format {format}")));
                }
                Some(format) => bail!(
                    INVALID_PARAMETER_VALUE,
                    "unrecognized value for EXPLAIN option \"format\": \"{format}\""
                ),
                None => bail!(SYNTAX_ERROR, "format requires a parameter"),
            },
            _ => {
                return Err(
                    error!(SYNTAX_ERROR, "unrecognized EXPLAIN option \"{name}\"").at(option.location)
                );
            }
        }
    }
    Ok(())
}

/// Spells out control characters, so that no name or value can add a line to a plan, or talk to a terminal.
fn without_controls(line: &str) -> String {
    let mut out = String::with_capacity(line.len());
    for letter in line.chars() {
        if letter.is_control() { out.extend(letter.escape_default()) } else { out.push(letter) }
    }
    out
}
