//! Divides text and CSV into lines. The first one decides how all of them end.

use sql_types::{Error, Result, bail, error};

use super::Format;

/// How many bytes decide what the first of them means, at most: `\.` and the end of a line.
const LOOK_AHEAD: usize = 4;

#[derive(Clone, Default)]
pub(super) struct Lines {
    /// Where the next one begins.
    pub at: usize,
    /// Whether more data follows.
    pub is_partial: bool,
    /// Whether the marker for the end has been read.
    has_ended: bool,
    ending: Option<&'static [u8]>,
    /// The number of the last one in the file, from 1. A quoted field may have several.
    pub number: u64,
}

impl Lines {
    pub fn expecting_data() -> Self {
        Self { is_partial: true, ..Self::default() }
    }

    /// Returns the next line without its end.
    pub fn next<'a>(&mut self, data: &'a [u8], format: Format) -> Result<Option<&'a [u8]>> {
        if self.has_ended {
            self.at = data.len();
            return Ok(None);
        }
        let (rest, mut at, mut is_quoted, number) = (&data[self.at..], 0, false, self.number);
        self.number += 1;
        let marks = if let Format::Csv { quote, escape } = format { [quote, escape] } else { [b'\\'; 2] };
        let is_plain =
            |byte: &&u8| !matches!(byte, b'\r' | b'\n') && **byte != marks[0] && **byte != marks[1];
        loop {
            at += rest.iter().skip(at).take_while(is_plain).count();
            if self.is_partial && at + LOOK_AHEAD > rest.len() {
                self.number = number;
                return Ok(None);
            }
            let Some(&byte) = rest.get(at) else { break };
            let next = rest.get(at + 1).copied();
            match format {
                Format::Csv { quote, escape } if is_quoted && byte == escape && escape != quote => {
                    at += usize::from(next == Some(quote) || next == Some(escape));
                }
                Format::Csv { quote, .. } if byte == quote => is_quoted = !is_quoted,
                _ if is_quoted => {
                    self.number += u64::from(Some(&byte) == self.ending.unwrap_or(b"\n").last())
                }
                Format::Text if byte == b'\\' && next == Some(b'.') => {
                    if at > 0 || !matches!(rest.get(2), Some(b'\r' | b'\n')) {
                        bail!(BAD_COPY_FILE_FORMAT, "end-of-copy marker is not alone on its line");
                    }
                    self.end_of_line(&rest[2..], format)?;
                    (self.at, self.has_ended) = (data.len(), true);
                    return Ok(None);
                }
                Format::Text if byte == b'\\' => at += 1,
                _ if byte == b'\r' || byte == b'\n' => {
                    self.at += at + self.end_of_line(&rest[at..], format)?;
                    return Ok(Some(&rest[..at]));
                }
                _ => {}
            }
            at += 1;
        }
        self.at = data.len();
        Ok(Some(rest).filter(|rest| !rest.is_empty()))
    }

    /// Returns the length of the end of a line, with which `rest` begins.
    fn end_of_line(&mut self, rest: &[u8], format: Format) -> Result<usize> {
        let first = [&b"\r\n"[..], b"\r"].into_iter().find(|ending| rest.starts_with(ending));
        let ending = *self.ending.get_or_insert(first.unwrap_or(b"\n"));
        if rest.starts_with(ending) { Ok(ending.len()) } else { Err(stray(rest[0], format)) }
    }
}

fn stray(byte: u8, format: Format) -> Error {
    let (name, escaped) = if byte == b'\r' { ("carriage return", "\\r") } else { ("newline", "\\n") };
    match format {
        Format::Csv { .. } => error!(BAD_COPY_FILE_FORMAT, "unquoted {name} found in data")
            .with_hint(format!("Use quoted CSV field to represent {name}.")),
        _ => error!(BAD_COPY_FILE_FORMAT, "literal {name} found in data")
            .with_hint(format!("Use \"{escaped}\" to represent {name}.")),
    }
}
