//! Turns rows into the data of `COPY TO`.

use bytes::BufMut;
use sql_types::{Context, Result, Value, binary, text};
use sql_wire::Response;

use super::{Format, Header, Layout, SIGNATURE};
use crate::output::{Output, check_row_size};

pub(crate) struct Writer {
    layout: Layout,
    /// What has yet to be sent.
    line: Vec<u8>,
}

impl Writer {
    /// Tells the client that data follows, and sends the header.
    pub fn begin(layout: Layout, output: &mut Output) -> Result<Self> {
        output.push(Response::CopyOut {
            is_binary: layout.format == Format::Binary,
            columns: layout.columns.len(),
        });
        let mut writer = Self { layout, line: Vec::new() };
        if writer.layout.format == Format::Binary {
            // There are no flags, and no extension.
            writer.line = [SIGNATURE, &[0; 8]].concat();
        } else if writer.layout.header != Header::None {
            for position in 0..writer.layout.columns.len() {
                let name = writer.layout.columns[position].name.clone();
                writer.field(position, Some(&name), false)?;
            }
            writer.send(output)?;
        }
        Ok(writer)
    }

    pub fn row(&mut self, row: &[Value], context: Context<'_>, output: &mut Output) -> Result<()> {
        let (is_binary, count) = (self.layout.format == Format::Binary, self.layout.columns.len());
        if is_binary {
            self.line.put_u16(count as u16);
        }
        for (position, value) in row.iter().enumerate().take(count) {
            let column = &self.layout.columns[position];
            if !is_binary {
                let text = (!value.is_null()).then(|| text::format(value, column.ty, context)).transpose()?;
                self.field(position, text.as_deref(), column.force_quote)?;
            } else if value.is_null() {
                self.line.put_i32(-1);
            } else {
                let mut bytes = Vec::new();
                binary::write(value, column.ty, context, &mut bytes)?;
                self.line.put_u32(bytes.len() as u32);
                self.line.append(&mut bytes);
            }
            check_row_size(self.line.len())?;
        }
        self.send(output)
    }

    pub fn end(mut self, output: &mut Output) -> Result<()> {
        if self.layout.format == Format::Binary {
            self.line.put_i16(-1);
            self.send(output)?;
        }
        output.push(Response::CopyDone);
        Ok(())
    }

    fn send(&mut self, output: &mut Output) -> Result<()> {
        if self.layout.format != Format::Binary {
            self.line.push(b'\n');
        }
        output.copy_data(&self.line)?;
        self.line.clear();
        Ok(())
    }

    fn field(&mut self, position: usize, text: Option<&str>, force_quote: bool) -> Result<()> {
        let Self { layout: Layout { format, delimiter, null, encoding, columns, .. }, line } = self;
        line.extend((position > 0).then_some(*delimiter));
        let bytes = encoding.encode(text.unwrap_or(null))?;
        match (text, *format) {
            (None, _) => line.put_slice(&bytes),
            (Some(text), Format::Csv { quote, escape }) => {
                // Alone on its line, this would end the data for older readers.
                let is_marker = columns.len() == 1 && text == "\\.";
                let is_special = |byte: &u8| [*delimiter, quote, b'\n', b'\r'].contains(byte);
                let is_quoted = force_quote || text == null || is_marker || bytes.iter().any(is_special);
                line.extend(is_quoted.then_some(quote));
                for &byte in &*bytes {
                    line.extend((is_quoted && (byte == quote || byte == escape)).then_some(escape));
                    line.push(byte);
                }
                line.extend(is_quoted.then_some(quote));
            }
            _ => bytes.iter().for_each(|&byte| match byte {
                8..=13 => line.extend([b'\\', b"btnvfr"[usize::from(byte - 8)]]),
                _ if byte == b'\\' || byte == *delimiter => line.extend([b'\\', byte]),
                _ => line.push(byte),
            }),
        }
        Ok(())
    }
}
