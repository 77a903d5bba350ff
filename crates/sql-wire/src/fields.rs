//! Reads the fields of a message.

use sql_types::{Result, bail, error, text};

use crate::Formats;

/// The fields of a message that are still to be read.
pub(crate) struct Fields<'a>(pub &'a [u8]);

impl<'a> Fields<'a> {
    pub fn bytes(&mut self, length: usize) -> Result<&'a [u8]> {
        self.0
            .split_off(..length)
            .ok_or_else(|| error!(PROTOCOL_VIOLATION, "insufficient data left in message"))
    }

    pub fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut array = [0; N];
        array.copy_from_slice(self.bytes(N)?);
        Ok(array)
    }

    pub fn count(&mut self) -> Result<usize> {
        Ok(u16::from_be_bytes(self.array()?).into())
    }

    pub fn string(&mut self) -> Result<&'a str> {
        let Some(length) = self.0.iter().position(|byte| *byte == 0) else {
            bail!(PROTOCOL_VIOLATION, "invalid string in message");
        };
        let string = self.bytes(length)?;
        self.bytes(1)?;
        text::from_bytes(string)
    }

    pub fn formats(&mut self) -> Result<Formats> {
        let is_binary = |fields: &mut Self| match i16::from_be_bytes(fields.array()?) {
            0 => Ok(false),
            1 => Ok(true),
            code => bail!(INVALID_PARAMETER_VALUE, "unsupported format code: {code}"),
        };
        Ok(match self.count()? {
            0 => Formats::TEXT,
            1 => Formats::All(is_binary(self)?),
            count => Formats::Each((0..count).map(|_| is_binary(self)).collect::<Result<_>>()?),
        })
    }

    /// Reads a value with its length. It is `None` for NULL.
    pub fn value(&mut self) -> Result<Option<&'a [u8]>> {
        match i32::from_be_bytes(self.array()?) {
            -1 => Ok(None),
            length => self.bytes(usize::try_from(length).unwrap_or(usize::MAX)).map(Some),
        }
    }

    /// Returns the decoded message, unless bytes are left over.
    pub fn end<T>(self, message: T) -> Result<T> {
        if self.0.is_empty() { Ok(message) } else { bail!(PROTOCOL_VIOLATION, "invalid message format") }
    }
}
