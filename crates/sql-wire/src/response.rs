//! The messages for clients.

use std::fmt::Display;
use std::io::Write;

use bytes::BufMut;
use sql_types::{Notice, Oid, Severity, Type};

use crate::Formats;

/// The size at which the fields of an error are cut, in bytes. They may quote a whole value.
const FIELD_BYTES: usize = 16 << 10;

/// A column of a result.
#[derive(Clone, Debug)]
pub struct Column {
    /// The name.
    pub name: String,
    /// The type.
    pub ty: Type,
    /// The table and the number of the column, or zeros.
    pub origin: (Oid, i16),
}

impl Column {
    /// Returns a column that belongs to no table.
    #[must_use]
    pub fn computed(name: &str, ty: Type) -> Self {
        Self { name: name.to_owned(), ty, origin: (0, 0) }
    }
}

/// Whether a session is in a transaction block.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum TransactionStatus {
    /// It is outside a block.
    Idle = b'I',
    /// It is in a block.
    InBlock = b'T',
    /// It is in a block that has failed.
    Failed = b'E',
}

/// A message for a client. The rows of a result are built by a [`RowEncoder`](crate::RowEncoder) instead.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "the names are those of the protocol")]
pub enum Response<'a> {
    NegotiateProtocolVersion {
        minor_version: u16,
        unknown_options: &'a [&'a str],
    },
    /// Has the mechanisms that the client may choose from.
    AuthenticationSasl(&'a [&'a str]),
    AuthenticationSaslContinue(&'a str),
    AuthenticationSaslFinal(&'a str),
    AuthenticationOk,
    BackendKeyData {
        process_id: i32,
        secret: i32,
    },
    ParameterStatus {
        name: &'a str,
        value: &'a str,
    },
    ReadyForQuery(TransactionStatus),
    ParseComplete,
    BindComplete,
    CloseComplete,
    ParameterDescription(&'a [Type]),
    RowDescription(&'a [Column], &'a Formats),
    NoData,
    PortalSuspended,
    EmptyQuery,
    /// Has the command tag.
    CommandComplete(&'a dyn Display),
    CopyIn {
        is_binary: bool,
        columns: usize,
    },
    CopyOut {
        is_binary: bool,
        columns: usize,
    },
    CopyData(&'a [u8]),
    CopyDone,
    Notification {
        process_id: i32,
        channel: &'a str,
        payload: &'a str,
    },
    /// An error, a warning or a notice. Its `position` counts characters from 1.
    Notice {
        notice: &'a Notice,
        position: Option<usize>,
    },
    /// The error that ends the connection.
    Fatal(&'a Notice),
}

impl Response<'_> {
    /// Returns the bytes of the message.
    #[must_use]
    pub fn to_vec(self) -> Vec<u8> {
        let mut out = Vec::new();
        self.encode(&mut out);
        out
    }

    /// Appends the message to `out`.
    pub fn encode(self, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend([self.kind(), 0, 0, 0, 0]);
        self.put_body(out);
        set_length(out, start + 1, 0);
    }

    fn kind(self) -> u8 {
        match self {
            Self::NegotiateProtocolVersion { .. } => b'v',
            Self::AuthenticationSasl(_)
            | Self::AuthenticationSaslContinue(_)
            | Self::AuthenticationSaslFinal(_)
            | Self::AuthenticationOk => b'R',
            Self::BackendKeyData { .. } => b'K',
            Self::ParameterStatus { .. } => b'S',
            Self::ReadyForQuery(_) => b'Z',
            Self::ParseComplete => b'1',
            Self::BindComplete => b'2',
            Self::CloseComplete => b'3',
            Self::ParameterDescription(_) => b't',
            Self::RowDescription(..) => b'T',
            Self::NoData => b'n',
            Self::PortalSuspended => b's',
            Self::EmptyQuery => b'I',
            Self::CommandComplete(_) => b'C',
            Self::CopyIn { .. } => b'G',
            Self::CopyOut { .. } => b'H',
            Self::CopyData(_) => b'd',
            Self::CopyDone => b'c',
            Self::Notification { .. } => b'A',
            Self::Notice { notice, .. } if notice.severity != Severity::Error => b'N',
            Self::Notice { .. } | Self::Fatal(_) => b'E',
        }
    }

    fn put_body(self, out: &mut Vec<u8>) {
        match self {
            Self::NegotiateProtocolVersion { minor_version, unknown_options } => {
                out.put_u16(3);
                out.put_u16(minor_version);
                out.put_u32(unknown_options.len() as u32);
                unknown_options.iter().for_each(|name| put_string(out, name));
            }
            Self::AuthenticationSasl(mechanisms) => {
                out.put_u32(10);
                mechanisms.iter().for_each(|name| put_string(out, name));
                out.put_u8(0);
            }
            Self::AuthenticationSaslContinue(data) => {
                out.put_u32(11);
                out.put_slice(data.as_bytes());
            }
            Self::AuthenticationSaslFinal(data) => {
                out.put_u32(12);
                out.put_slice(data.as_bytes());
            }
            Self::AuthenticationOk => out.put_u32(0),
            Self::BackendKeyData { process_id, secret } => {
                out.put_i32(process_id);
                out.put_i32(secret);
            }
            Self::ParameterStatus { name, value } => {
                put_string(out, name);
                put_string(out, value);
            }
            Self::Notification { process_id, channel, payload } => {
                out.put_i32(process_id);
                put_string(out, channel);
                put_string(out, payload);
            }
            Self::ReadyForQuery(status) => out.put_u8(status as u8),
            Self::ParameterDescription(types) => {
                out.put_u16(types.len() as u16);
                types.iter().for_each(|ty| out.put_u32(ty.oid()));
            }
            Self::RowDescription(columns, formats) => put_columns(out, columns, formats),
            // Writing to a vector cannot fail.
            Self::CommandComplete(tag) => _ = write!(out, "{tag}\0"),
            Self::CopyIn { is_binary, columns } | Self::CopyOut { is_binary, columns } => {
                out.put_u8(is_binary.into());
                out.put_u16(columns as u16);
                (0..columns).for_each(|_| out.put_u16(is_binary.into()));
            }
            Self::CopyData(data) => out.put_slice(data),
            Self::Notice { notice, position } => {
                let severity = match notice.severity {
                    Severity::Notice => "NOTICE",
                    Severity::Warning => "WARNING",
                    Severity::Error => "ERROR",
                };
                put_notice(out, severity, notice, position);
            }
            Self::Fatal(error) => put_notice(out, "FATAL", error, None),
            Self::ParseComplete
            | Self::BindComplete
            | Self::CloseComplete
            | Self::NoData
            | Self::PortalSuspended
            | Self::EmptyQuery
            | Self::CopyDone => {}
        }
    }
}

/// Fills in the length at `at`: that of everything from there on, without `uncounted` bytes.
pub(crate) fn set_length(out: &mut [u8], at: usize, uncounted: usize) {
    let length = (out.len() - at - uncounted) as u32;
    out[at..at + 4].copy_from_slice(&length.to_be_bytes());
}

fn put_columns(out: &mut Vec<u8>, columns: &[Column], formats: &Formats) {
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
