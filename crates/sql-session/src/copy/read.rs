//! Turns the data of `COPY FROM` into rows.

use std::sync::Arc;

use bytes::Bytes;
use sql_exec::RowSource;
use sql_types::{Budget, Context, Error, Reservation, Result, Value, bail, binary, error, text};

use super::fields::Fields;
use super::lines::Lines;
use super::{Column, Format, Header, Layout, SIGNATURE, fields};

/// How much of a value an error shows, in bytes.
const SHOWN_BYTES: usize = 100;

/// What the client has sent.
pub(crate) struct Data {
    bytes: Vec<u8>,
    memory: Reservation,
}

impl Data {
    pub fn new(budget: &Budget) -> Self {
        Self { bytes: Vec::new(), memory: budget.reserve() }
    }

    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Removes all bytes, and returns them.
    pub fn take(&mut self) -> Bytes {
        self.memory.clear();
        std::mem::take(&mut self.bytes).into_boxed_slice().into()
    }

    pub fn append(&mut self, bytes: &[u8]) -> Result<()> {
        let (length, capacity) = (self.bytes.len(), self.bytes.capacity());
        if length + bytes.len() > capacity {
            let wanted = (length + bytes.len()).max(capacity + capacity / 4);
            self.memory.grow(wanted - capacity)?;
            self.bytes.reserve_exact(wanted - length);
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }
}

#[derive(Clone)]
pub(crate) struct Reader {
    table: String,
    layout: Arc<Layout>,
    data: Option<Arc<Data>>,
    lines: Lines,
}

impl RowSource for Reader {
    fn next(&mut self, context: Context<'_>) -> Result<Option<Vec<Value>>> {
        let row = if self.layout.format == Format::Binary {
            self.binary_row(context)
        } else {
            self.text_row(context)
        };
        row.map_err(|error| {
            let within = error.context.clone().unwrap_or_default();
            error.in_context(format!("COPY {}, line {}{within}", self.table, self.lines.number))
        })
    }
}

impl Reader {
    pub fn new(table: String, layout: Layout) -> Self {
        Self { table, layout: Arc::new(layout), data: None, lines: Lines::expecting_data() }
    }

    /// Returns how much of its data it has not turned into rows.
    pub fn unread_bytes(&self) -> usize {
        bytes(&self.data).len() - self.lines.at
    }

    /// Gives it more data. Unless that `is_last`, it stops before a row that may be incomplete.
    pub fn extend(&mut self, more: &Data, is_last: bool, budget: &Budget) -> Result<()> {
        // Otherwise a line without an end would be kept until the memory is used up.
        if self.layout.format != Format::Binary {
            bounded(&bytes(&self.data)[self.lines.at..])?;
        }
        let mut data = Data::new(budget);
        data.append(&bytes(&self.data)[self.lines.at..])?;
        data.append(&more.bytes)?;
        (self.data, self.lines.at, self.lines.is_partial) = (Some(Arc::new(data)), 0, !is_last);
        Ok(())
    }

    /// Passes the fields of the next line to `read`, with at most one more than there are columns.
    fn fields<T>(&mut self, read: impl FnOnce(Fields<'_>, &Layout) -> Result<T>) -> Result<Option<T>> {
        let Layout { format, encoding, columns, .. } = &*self.layout;
        let Some(line) = self.lines.next(bytes(&self.data), *format)? else { return Ok(None) };
        let most = if columns.is_empty() && line.is_empty() { 0 } else { columns.len() + 1 };
        read(fields::split(&encoding.decode(bounded(line)?)?, &self.layout, most)?, &self.layout).map(Some)
    }

    fn text_row(&mut self, context: Context<'_>) -> Result<Option<Vec<Value>>> {
        match self.layout.header {
            Header::Present if self.lines.number == 0 => {
                let line = self.lines.next(bytes(&self.data), self.layout.format)?;
                self.layout.encoding.decode(bounded(line.unwrap_or_default())?)?;
            }
            Header::Match if self.lines.number == 0 => self.check_header()?,
            _ => {}
        }
        self.fields(|fields, layout| parse_fields(fields, layout, context))
    }

    fn check_header(&mut self) -> Result<()> {
        let names =
            self.fields(|names, _| Ok(Vec::from_iter(names.into_iter().map(|name| name.map(String::from)))))?;
        let (names, columns) = (names.unwrap_or_default(), &self.layout.columns);
        if self.lines.number == 0 {
            // The rest of the line is yet to come.
            return Ok(());
        }
        if names.len() != columns.len() {
            bail!(BAD_COPY_FILE_FORMAT, "wrong number of fields in header line: expected {}", columns.len());
        }
        for (number, (name, column)) in (1..).zip(names.iter().zip(columns)) {
            if name.as_ref() != Some(&column.name) {
                let (name, expected) = (name.as_ref().unwrap_or(&self.layout.null), &column.name);
                let error = error!(
                    BAD_COPY_FILE_FORMAT,
                    "column name mismatch in header line field {number}: got \"{name}\", expected \"{expected}\""
                );
                return Err(with_advice(error, name));
            }
        }
        Ok(())
    }

    fn binary_row(&mut self, context: Context<'_>) -> Result<Option<Vec<Value>>> {
        let (mut rest, columns) = (&bytes(&self.data)[self.lines.at..], &self.layout.columns);
        if self.lines.is_partial && lacks_bytes(rest, self.lines.number == 0) {
            return Ok(None);
        }
        self.lines.number += 1;
        if self.lines.number == 1 {
            skip_binary_header(&mut rest)?;
        }
        let count = match rest.split_first_chunk() {
            None | Some(([0xff, 0xff], [])) => return Ok(None),
            Some(([0xff, 0xff], _)) => bail!(BAD_COPY_FILE_FORMAT, "received copy data after EOF marker"),
            Some((count, later)) => {
                rest = later;
                i16::from_be_bytes(*count)
            }
        };
        if usize::try_from(count) != Ok(columns.len()) {
            bail!(BAD_COPY_FILE_FORMAT, "row field count is {count}, expected {}", columns.len());
        }
        let mut row = Vec::with_capacity(columns.len());
        for column in columns {
            row.push(match take_number(&mut rest)? {
                -1 => Value::Null,
                length => binary::parse(bounded(take(&mut rest, length)?)?, column.ty, context)
                    .map_err(|error| error.in_context(format!(", column {}", column.name)))?,
            });
        }
        self.lines.at = bytes(&self.data).len() - rest.len();
        Ok(Some(row))
    }
}

fn parse_fields(
    fields: Fields<'_>,
    Layout { columns, null, .. }: &Layout,
    context: Context<'_>,
) -> Result<Vec<Value>> {
    if fields.len() > columns.len() {
        bail!(BAD_COPY_FILE_FORMAT, "extra data after last expected column");
    }
    let mut row = Vec::with_capacity(columns.len());
    for (column, field) in columns.iter().zip(&fields) {
        row.push(match field.as_deref().or(column.force_not_null.then_some(null)) {
            Some(text) if !(column.force_null && field.as_deref() == Some(null)) => {
                text::parse(text, column.ty, context).map_err(|error| in_field(error, column, text))?
            }
            _ => Value::Null,
        });
    }
    match columns.get(row.len()) {
        Some(column) => bail!(BAD_COPY_FILE_FORMAT, "missing data for column \"{}\"", column.name),
        None => Ok(row),
    }
}

fn bytes(data: &Option<Arc<Data>>) -> &[u8] {
    data.as_ref().map_or(&[], |data| &data.bytes)
}

/// Returns whether more binary data could change what the next row is.
fn lacks_bytes(mut rest: &[u8], has_header: bool) -> bool {
    if has_header && rest.len() < SIGNATURE.len() {
        return true;
    }
    let mut skip_row = || {
        if has_header {
            skip_binary_header(&mut rest)?;
        }
        for _ in 0..take(&mut rest, 2)?.try_into().map_or(0, i16::from_be_bytes) {
            let length = take_number(&mut rest)?;
            take(&mut rest, length.max(0))?;
        }
        take(&mut rest, 1).map(drop)
    };
    skip_row() == Err(unexpected_end())
}

fn unexpected_end() -> Error {
    error!(BAD_COPY_FILE_FORMAT, "unexpected EOF in COPY data")
}

/// A line is copied several times before its values count against the memory of the session.
fn bounded(line: &[u8]) -> Result<&[u8]> {
    if line.len() > Value::max_bytes() {
        bail!(PROGRAM_LIMIT_EXCEEDED, "a line of COPY exceeds {} MiB", Value::max_bytes() >> 20);
    }
    Ok(line)
}

fn skip_binary_header(rest: &mut &[u8]) -> Result<()> {
    if rest.split_off(..SIGNATURE.len()) != Some(SIGNATURE) {
        bail!(BAD_COPY_FILE_FORMAT, "COPY file signature not recognized");
    }
    if take_number(rest)? >> 16 != 0 {
        bail!(BAD_COPY_FILE_FORMAT, "unrecognized critical flags in COPY file header");
    }
    let extension = take_number(rest)?;
    take(rest, extension).map(drop)
}

fn take<'a>(rest: &mut &'a [u8], length: i32) -> Result<&'a [u8]> {
    let Ok(length) = usize::try_from(length) else { bail!(BAD_COPY_FILE_FORMAT, "invalid field size") };
    rest.split_off(..length).ok_or_else(unexpected_end)
}

fn take_number(rest: &mut &[u8]) -> Result<i32> {
    take(rest, 4)?.try_into().map(i32::from_be_bytes).map_err(Error::internal)
}

fn in_field(error: Error, column: &Column, text: &str) -> Error {
    let shown = &text[..text.floor_char_boundary(SHOWN_BYTES)];
    let more = if shown.len() < text.len() { "..." } else { "" };
    with_advice(error, text).in_context(format!(", column {}: \"{shown}{more}\"", column.name))
}

/// Spreadsheets begin a file with a mark that nobody sees, and that PostgreSQL takes for data.
fn with_advice(error: Error, field: &str) -> Error {
    if !field.starts_with('\u{feff}') {
        return error;
    }
    error
        .with_hint("The file begins with a byte order mark. Remove that, or skip the first line with HEADER.")
}
