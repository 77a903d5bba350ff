//! The data of `COPY`: text, CSV and binary, byte for byte as PostgreSQL reads and writes them.
//!
//! Libraries for CSV cannot tell NULL from an empty string, and accept files that PostgreSQL refuses.

mod encoding;
mod fields;
mod lines;
mod pieces;
mod read;
mod write;

use sql_types::Type;

pub(crate) use encoding::Encoding;
pub(crate) use pieces::Pieces;
pub(crate) use read::{Data, Reader};
pub(crate) use write::Writer;

/// What binary data begins with.
const SIGNATURE: &[u8] = b"PGCOPY\n\xff\r\n\0";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Text,
    Csv { quote: u8, escape: u8 },
    Binary,
}

/// What the first line is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Header {
    /// A row like any other.
    None,
    /// The names of the columns, which are not read.
    Present,
    /// Those names, which must be right.
    Match,
}

pub(crate) struct Column {
    pub name: String,
    pub ty: Type,
    pub force_quote: bool,
    pub force_not_null: bool,
    pub force_null: bool,
}

/// How rows are laid out.
pub(crate) struct Layout {
    pub format: Format,
    pub delimiter: u8,
    /// What stands for NULL.
    pub null: String,
    pub header: Header,
    pub encoding: Encoding,
    pub columns: Vec<Column>,
}
