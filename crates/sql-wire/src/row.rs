//! Encodes the message `DataRow`.

use bytes::BufMut;
use sql_types::{Context, Result, Type, Value, binary, text};

use crate::response::set_length;

/// Appends a row to a buffer value by value, so that the caller can stop a row that grows too large.
///
/// If the row is not finished, the caller must remove its bytes from the buffer.
pub struct RowEncoder<'a> {
    out: &'a mut Vec<u8>,
    start: usize,
}

impl<'a> RowEncoder<'a> {
    /// Begins a row that will have this number of values.
    pub fn new(out: &'a mut Vec<u8>, values: usize) -> Self {
        let start = out.len();
        out.extend([b'D', 0, 0, 0, 0]);
        out.put_u16(values as u16);
        Self { out, start }
    }

    /// Appends a value in the binary format.
    pub fn binary(&mut self, value: &Value, ty: Type, context: Context<'_>) -> Result<()> {
        self.value(value, |out| binary::write(value, ty, context, out))
    }

    /// Appends a value as text. It overwrites `scratch`, which saves an allocation for each value.
    pub fn text(
        &mut self,
        value: &Value,
        ty: Type,
        context: Context<'_>,
        scratch: &mut String,
    ) -> Result<()> {
        self.value(value, |out| {
            scratch.clear();
            text::write(value, ty, context, scratch).map(|()| out.put_slice(scratch.as_bytes()))
        })
    }

    fn value(&mut self, value: &Value, write: impl FnOnce(&mut Vec<u8>) -> Result<()>) -> Result<()> {
        let length_at = self.out.len();
        // This length means NULL.
        self.out.put_i32(-1);
        if !value.is_null() {
            write(self.out)?;
            set_length(self.out, length_at, 4);
        }
        Ok(())
    }

    /// Returns the size of the row so far, in bytes.
    #[must_use]
    pub fn row_bytes(&self) -> usize {
        self.out.len() - self.start
    }

    /// Returns the capacity of the whole buffer, in bytes.
    #[must_use]
    pub fn buffer_bytes(&self) -> usize {
        self.out.capacity()
    }

    /// Completes the message.
    pub fn finish(self) {
        set_length(self.out, self.start + 1, 0);
    }
}
