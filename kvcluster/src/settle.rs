//! Identifies writes with an unknown outcome, and converts the response of `Settle` into that of the original call.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

use bytes::Bytes;
use data_encoding::HEXLOWER_PERMISSIVE;
use proto::v1::batch_item::Request;
use proto::v1::batch_result::Result as Response;
use proto::v1::{ConditionalPutResponse, DeleteRangeResponse, DeleteResponse, PutResponse, WriteResponse};

use crate::error::Error;

/// Identifies a write whose outcome is unknown. Any client of the cluster, even in another process, can use it to find
/// out what became of the write: see [`Client::settle`](crate::Client::settle). Its text form is
/// `SESSION-NUMBER-KEY`, with the key in hexadecimal digits.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Unsettled {
    /// The session of the write.
    pub session: u64,
    /// The number of the write in its session.
    pub number: u64,
    /// The lowest key of the write. Only its range knows the outcome, so another key may give a wrong answer. It may be
    /// empty, and left out of the text form, if the cluster was never split.
    pub key: Bytes,
}

impl Display for Unsettled {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.session, self.number)?;
        if !self.key.is_empty() {
            write!(f, "-{:x}", self.key)?;
        }
        Ok(())
    }
}

impl FromStr for Unsettled {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let parts = text.trim().split_once('-');
        let parsed = parts.and_then(|(session, rest)| {
            let (number, key) = match rest.split_once('-') {
                Some((number, key)) => (number, from_hex(key)?),
                None => (rest, Bytes::new()),
            };
            Some(Self { session: session.parse().ok()?, number: number.parse().ok()?, key })
        });
        let wrong = || {
            format!("{text:?} does not identify a write: use two numbers and a hexadecimal key, with hyphens")
        };
        parsed.ok_or_else(|| Error::Invalid { message: wrong() })
    }
}

fn from_hex(text: &str) -> Option<Bytes> {
    HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok().filter(|key| !key.is_empty()).map(Bytes::from)
}

/// Converts the response of `Settle`, which is always a `WriteResponse`, into the response to `request`.
pub(crate) fn in_form_of(request: &Request, response: WriteResponse) -> Response {
    let WriteResponse { failure, timestamp, deleted } = response;
    match request {
        Request::Put(_) => Response::Put(PutResponse { timestamp }),
        Request::ConditionalPut(_) => Response::ConditionalPut(ConditionalPutResponse { failure, timestamp }),
        Request::Delete(_) => Response::Delete(DeleteResponse { deleted: deleted > 0, timestamp }),
        Request::DeleteRange(_) => Response::DeleteRange(DeleteRangeResponse { deleted, timestamp }),
        _ => Response::Write(WriteResponse { failure, timestamp, deleted }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_form_can_be_parsed() {
        for key in [&b""[..], b"\0a-\xff"] {
            let write = Unsettled { session: u64::MAX, number: 7, key: key.into() };
            assert_eq!(write.to_string().parse(), Ok(write));
        }
        for wrong in ["", "7", "7-", "-7", "a-7", "7-7-7", "7_7", "7-7-", "7-7-é", "7-7-+1"] {
            assert!(wrong.parse::<Unsettled>().unwrap_err().to_string().contains("hyphen"), "{wrong}");
        }
    }
}
