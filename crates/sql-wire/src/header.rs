//! The first bytes of each message that a client sends after its greeting.

use sql_types::{Result, bail};

/// PostgreSQL takes a length from this size on for garbage, in bytes.
const PLAUSIBLE_BYTES: usize = 1 << 30;

/// Declares [`Kind`], and its conversions from and to a byte.
macro_rules! kinds {
    ($($name:ident = $byte:literal,)*) => {
        /// The type of a message from a client.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        #[expect(missing_docs, reason = "the names are those of the protocol")]
        pub enum Kind {
            $($name,)*
            /// A byte to which the protocol gives no meaning.
            Unknown(u8),
        }

        impl From<u8> for Kind {
            fn from(byte: u8) -> Self {
                match byte {
                    $($byte => Self::$name,)*
                    _ => Self::Unknown(byte),
                }
            }
        }

        impl From<Kind> for u8 {
            fn from(kind: Kind) -> Self {
                match kind {
                    $(Kind::$name => $byte,)*
                    Kind::Unknown(byte) => byte,
                }
            }
        }
    };
}

kinds! {
    Query = b'Q',
    Parse = b'P',
    Bind = b'B',
    Describe = b'D',
    Execute = b'E',
    Close = b'C',
    Flush = b'H',
    Sync = b'S',
    FunctionCall = b'F',
    CopyData = b'd',
    CopyDone = b'c',
    CopyFail = b'f',
    Password = b'p',
    Terminate = b'X',
}

/// The type and the length of a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header {
    /// The type.
    pub kind: Kind,
    /// The length of what follows the header, in bytes.
    pub body_bytes: usize,
}

impl Header {
    /// The length of a header, in bytes.
    pub const BYTES: usize = 5;
    /// The header of `Sync`, which is the whole message.
    pub const SYNC: Self = Self { kind: Kind::Sync, body_bytes: 0 };

    /// Decodes the header at the start of `bytes`, if it is complete. After an error, the next message cannot be found.
    pub fn decode(bytes: &[u8]) -> Result<Option<Self>> {
        let Some([kind, length @ ..]) = bytes.first_chunk::<{ Self::BYTES }>() else { return Ok(None) };
        // The length includes its own four bytes.
        match (u32::from_be_bytes(*length) as usize).checked_sub(4) {
            Some(body_bytes @ ..PLAUSIBLE_BYTES) => Ok(Some(Self { kind: Kind::from(*kind), body_bytes })),
            _ => bail!(PROTOCOL_VIOLATION, "invalid message length"),
        }
    }
}
