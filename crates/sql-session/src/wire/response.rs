//! Encodes the messages for clients.

use bytes::BufMut;
use sql_types::{Context, Notice, Oid, Result, Severity, Type, Value, binary, text};

use super::output::DATA_ROW;
use super::{Formats, Output};

/// The size at which the fields of an error are cut, in bytes. They may quote a whole value.
const FIELD_BYTES: usize = 16 << 10;

/// A column of a result.
#[derive(Clone, Debug)]
pub(crate) struct Column {
    pub name: String,
    pub ty: Type,
    /// The table and the number of the column, or zeros.
    pub origin: (Oid, i16),
}

impl Column {
    pub fn computed(name: &str, ty: Type) -> Self {
        Self { name: name.to_owned(), ty, origin: (0, 0) }
    }
}

/// A message without a body.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(crate) enum Signal {
    ParseComplete = b'1',
    BindComplete = b'2',
    CloseComplete = b'3',
    CopyDone = b'c',
    EmptyQuery = b'I',
    NoData = b'n',
    PortalSuspended = b's',
}

impl Output {
    pub fn signal(&mut self, signal: Signal) {
        self.message(signal as u8, |_| ());
    }

    pub fn ready(&mut self, status: u8) {
        self.message(b'Z', |out| out.put_u8(status));
    }

    pub fn complete(&mut self, tag: impl std::fmt::Display) {
        // Writing to a vector cannot fail.
        self.message(b'C', |out| _ = std::io::Write::write_fmt(out, format_args!("{tag}\0")));
    }

    pub fn setting(&mut self, name: &str, value: &str) {
        self.message(b'S', |out| [name, value].into_iter().for_each(|text| put_string(out, text)));
    }

    pub fn parameters(&mut self, types: &[Type]) {
        self.message(b't', |out| {
            out.put_u16(types.len() as u16);
            types.iter().for_each(|ty| out.put_u32(ty.oid()));
        });
    }

    pub fn columns(&mut self, columns: &[Column], formats: &Formats) {
        self.message(b'T', |out| {
            out.put_u16(columns.len() as u16);
            for (position, Column { name, ty, origin }) in columns.iter().enumerate() {
                put_string(out, name);
                out.put_u32(origin.0);
                out.put_i16(origin.1);
                out.put_u32(ty.oid());
                out.put_i16(ty.length());
                out.put_i32(ty.modifier);
                out.put_i16(formats.is_binary(position).into());
            }
        });
    }

    pub fn row(
        &mut self,
        row: &[Value],
        columns: &[Column],
        formats: &Formats,
        context: Context<'_>,
    ) -> Result<()> {
        self.large_message(DATA_ROW, row.len().min(columns.len()), |position, out, scratch| {
            let (value, ty, length_at) = (&row[position], columns[position].ty, out.len());
            if value.is_null() {
                out.put_i32(-1);
                return Ok(());
            }
            out.put_i32(0);
            if formats.is_binary(position) {
                binary::write(value, ty, context, out)?;
            } else {
                scratch.clear();
                text::write(value, ty, context, scratch)?;
                out.put_slice(scratch.as_bytes());
            }
            set_length(out, length_at, 4);
            Ok(())
        })
    }

    pub fn begin_copy_in(&mut self, is_binary: bool, columns: usize) {
        self.message(b'G', |out| put_copy_formats(out, is_binary, columns));
    }

    pub fn begin_copy_out(&mut self, is_binary: bool, columns: usize) {
        self.message(b'H', |out| put_copy_formats(out, is_binary, columns));
    }

    /// Adds an error or a notice. Its `position` counts characters from 1.
    pub fn notice(&mut self, notice: &Notice, position: Option<usize>) {
        let (kind, severity) = match notice.severity {
            Severity::Notice => (b'N', "NOTICE"),
            Severity::Warning => (b'N', "WARNING"),
            Severity::Error => (b'E', "ERROR"),
        };
        self.message(kind, |out| put_notice(out, severity, notice, position));
    }
}

/// Returns the message that tells a client why its connection ends.
#[must_use]
pub fn fatal_message(error: &Notice) -> Vec<u8> {
    let mut out = vec![b'E', 0, 0, 0, 0];
    put_notice(&mut out, "FATAL", error, None);
    set_length(&mut out, 1, 0);
    out
}

/// Fills in the length at `at`: that of all from there on, without `uncounted` bytes.
pub(super) fn set_length(out: &mut [u8], at: usize, uncounted: usize) {
    let length = (out.len() - at - uncounted) as u32;
    out[at..at + 4].copy_from_slice(&length.to_be_bytes());
}

fn put_copy_formats(out: &mut Vec<u8>, is_binary: bool, columns: usize) {
    out.put_u8(is_binary.into());
    out.put_u16(columns as u16);
    (0..columns).for_each(|_| out.put_u16(is_binary.into()));
}

fn put_string(out: &mut Vec<u8>, text: &str) {
    // A NUL would end the string early, and turn the rest into further fields.
    out.extend(text.bytes().filter(|byte| *byte != 0));
    out.put_u8(0);
}

fn put_notice(out: &mut Vec<u8>, severity: &str, notice: &Notice, position: Option<usize>) {
    let position = position.map(|position| position.to_string());
    let fields = [
        (b'S', Some(severity)),
        (b'V', Some(severity)),
        (b'C', Some(notice.state.0)),
        (b'M', Some(notice.message.as_str())),
        (b'D', notice.detail.as_deref()),
        (b'H', notice.hint.as_deref()),
        (b'P', position.as_deref()),
        (b'W', notice.context.as_deref()),
        (b's', notice.table.as_ref().map(|(schema, _)| schema.as_str())),
        (b't', notice.table.as_ref().map(|(_, table)| table.as_str())),
        (b'c', notice.column.as_deref()),
        (b'n', notice.constraint.as_deref()),
        (b'R', notice.routine),
    ];
    for (code, text) in fields {
        if let Some(text) = text {
            out.put_u8(code);
            put_string(out, &text[..text.floor_char_boundary(FIELD_BYTES)]);
        }
    }
    out.put_u8(0);
}
