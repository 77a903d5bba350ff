//! The options of `COPY`.

use pg_query::NodeEnum;
use pg_query::protobuf::{CopyStmt, DefElem};
use sql_types::{Error, Result, SqlState, Type, bail, error};

use super::{constant_text, contents, is_on, options};
use crate::copy::{Column, Encoding, Format, Header, Layout};

const KNOWN: [&str; 13] = [
    "delimiter",
    "encoding",
    "escape",
    "force_not_null",
    "force_null",
    "force_quote",
    "format",
    "freeze",
    "header",
    "log_verbosity",
    "null",
    "on_error",
    "quote",
];

struct Options<'a>(Vec<&'a DefElem>);

impl<'a> Options<'a> {
    fn new(statement: &'a CopyStmt) -> Result<Self> {
        let mut all = Self(Vec::new());
        for option in options(&statement.options) {
            match option.defname.as_str() {
                name @ ("default" | "reject_limit") => {
                    return Err(Error::unsupported(format!("COPY with {}", name.to_ascii_uppercase())));
                }
                name if !KNOWN.contains(&name) => {
                    return Err(error!(SYNTAX_ERROR, "option \"{name}\" not recognized").at(option.location));
                }
                name if all.get(name).is_some() => {
                    return Err(error!(SYNTAX_ERROR, "conflicting or redundant options").at(option.location));
                }
                _ => all.0.push(option),
            }
        }
        Ok(all)
    }

    fn get(&self, name: &str) -> Option<&'a DefElem> {
        self.0.iter().copied().find(|option| option.defname == name)
    }

    fn text(&self, name: &str) -> Result<Option<String>> {
        match self.get(name).map(|option| option.arg.as_deref()) {
            Some(None) => bail!(SYNTAX_ERROR, "{name} requires a parameter"),
            argument => argument.flatten().map(constant_text).transpose(),
        }
    }

    fn byte(&self, name: &str, default: u8) -> Result<u8> {
        match self.text(name)?.as_ref().map(String::as_bytes) {
            None => Ok(default),
            Some([byte]) => Ok(*byte),
            Some(_) => bail!(FEATURE_NOT_SUPPORTED, "COPY {name} must be a single one-byte character"),
        }
    }

    /// Fails if one of these options is there.
    fn forbid(&self, names: &[&str], state: SqlState, why: &str) -> Result<()> {
        match names.iter().find(|name| self.get(name).is_some()) {
            Some(name) => Err(Error::new(state, format!("COPY {} {why}", name.to_ascii_uppercase()))),
            None => Ok(()),
        }
    }

    fn format(&self) -> Result<Format> {
        let format = match self.text("format")?.as_deref() {
            None | Some("text") => Format::Text,
            Some("binary") => Format::Binary,
            Some("csv") => {
                let quote = self.byte("quote", b'"')?;
                return Ok(Format::Csv { quote, escape: self.byte("escape", quote)? });
            }
            Some(other) => bail!(INVALID_PARAMETER_VALUE, "COPY format \"{other}\" not recognized"),
        };
        if format == Format::Binary {
            self.forbid(&["delimiter", "null"], SqlState::SYNTAX_ERROR, "cannot be used in BINARY mode")?;
        }
        let of_csv = ["quote", "escape", "force_quote", "force_not_null", "force_null"];
        self.forbid(&of_csv, SqlState::FEATURE_NOT_SUPPORTED, "requires CSV mode").map(|()| format)
    }

    fn header(&self, is_from: bool, format: Format) -> Result<Header> {
        let Some(option) = self.get("header") else { return Ok(Header::None) };
        let header = match self.text("header") {
            Ok(Some(text)) if text.eq_ignore_ascii_case("match") => Header::Match,
            _ if is_on(option)? => Header::Present,
            _ => return Ok(Header::None),
        };
        if header == Header::Match && !is_from {
            bail!(FEATURE_NOT_SUPPORTED, "cannot use \"match\" with HEADER in COPY TO");
        }
        if format == Format::Binary {
            bail!(FEATURE_NOT_SUPPORTED, "cannot specify HEADER in BINARY mode");
        }
        Ok(header)
    }

    /// Returns for each column whether an option names it.
    fn marks(&self, name: &str, columns: &[(String, Type)]) -> Result<Vec<bool>> {
        let Some(option) = self.get(name) else { return Ok(vec![false; columns.len()]) };
        let names = match option.arg.as_deref().map(contents).transpose()? {
            Some(NodeEnum::AStar(_)) => return Ok(vec![true; columns.len()]),
            Some(NodeEnum::List(list)) => list.items.iter().map(constant_text).collect::<Result<Vec<_>>>()?,
            _ => {
                bail!(INVALID_PARAMETER_VALUE, "argument to option \"{name}\" must be a list of column names")
            }
        };
        if let Some(other) = names.iter().find(|named| columns.iter().all(|(known, _)| known != *named)) {
            bail!(
                UNDEFINED_COLUMN,
                "{} column \"{other}\" not referenced by COPY",
                name.to_ascii_uppercase()
            );
        }
        Ok(columns.iter().map(|(name, _)| names.contains(name)).collect())
    }
}

/// Returns how a statement lays out these columns.
pub(super) fn layout(statement: &CopyStmt, columns: Vec<(String, Type)>) -> Result<Layout> {
    let options = Options::new(statement)?;
    let format = options.format()?;
    if statement.is_from {
        options.forbid(&["force_quote"], SqlState::FEATURE_NOT_SUPPORTED, "cannot be used with COPY FROM")?;
    } else {
        let of_input = ["force_not_null", "force_null", "on_error"];
        options.forbid(&of_input, SqlState::INVALID_PARAMETER_VALUE, "cannot be used with COPY TO")?;
    }
    // There is nothing to freeze, and nothing to log.
    options.get("freeze").map(is_on).transpose()?;
    if let Some(action) = options.text("on_error")?.filter(|action| !action.eq_ignore_ascii_case("stop")) {
        return Err(Error::unsupported(format!("COPY with ON_ERROR {action}")));
    }
    let is_csv = matches!(format, Format::Csv { .. });
    let delimiter = options.byte("delimiter", if is_csv { b',' } else { b'\t' })?;
    let null = options.text("null")?.unwrap_or_else(|| if is_csv { "" } else { "\\N" }.to_owned());
    check_distinct(format, delimiter, null.as_bytes())?;
    let [quoted, not_null, nullable] =
        ["force_quote", "force_not_null", "force_null"].map(|name| options.marks(name, &columns));
    let (quoted, not_null, nullable) = (quoted?, not_null?, nullable?);
    let column = |(at, (name, ty)): (usize, _)| Column {
        name,
        ty,
        force_quote: quoted[at],
        force_not_null: not_null[at],
        force_null: nullable[at],
    };
    Ok(Layout {
        format,
        delimiter,
        null,
        header: options.header(statement.is_from, format)?,
        encoding: options.text("encoding")?.map_or(Ok(Encoding::Utf8), |name| Encoding::named(&name))?,
        columns: columns.into_iter().enumerate().map(column).collect(),
    })
}

/// Fails if a byte could have two meanings.
fn check_distinct(format: Format, delimiter: u8, null: &[u8]) -> Result<()> {
    let message = match format {
        _ if b"\r\n".contains(&delimiter) => "COPY delimiter cannot be newline or carriage return",
        _ if null.contains(&b'\r') || null.contains(&b'\n') => {
            "COPY null representation cannot use newline or carriage return"
        }
        Format::Text if matches!(delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9') => {
            "COPY delimiter cannot be a backslash, a period, a lower-case letter or a digit"
        }
        Format::Csv { quote, .. } if quote == delimiter => "COPY delimiter and quote must be different",
        _ if null.contains(&delimiter) => {
            "COPY delimiter character must not appear in the NULL specification"
        }
        Format::Csv { quote, .. } if null.contains(&quote) => {
            "CSV quote character must not appear in the NULL specification"
        }
        _ => return Ok(()),
    };
    Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message))
}
