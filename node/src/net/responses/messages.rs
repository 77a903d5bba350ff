//! Encodes streams of messages in gRPC's framing. tonic would keep a buffer of the size of the largest message for as
//! long as the stream lasts, where nothing counts it.

use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes};
use futures_util::stream::{self, Empty};
use futures_util::{Stream, StreamExt};
use http_body::Frame;
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http::{self, HeaderMap};
use tonic::{Response, Status};

use super::memory::lock;

/// The length of the prefix of a message: a compression flag, and the length of the message.
pub(crate) const PREFIX: usize = 5;
/// A frame of this size gets no more messages.
const FRAME_BYTES: usize = 32 << 10;

/// Stands in for the stream of a response while that passes through tonic.
pub(crate) type Streamed<T> = Empty<Result<T, Status>>;

/// The real body of such a response. Extensions have to be `Clone` and `Sync`.
#[derive(Clone)]
struct Attached(Arc<Mutex<Body>>);

/// Returns a response that gets its messages from [`with_messages`].
pub(super) fn streamed<T: Message>(
    messages: impl Stream<Item = Result<T, Status>> + Send + 'static,
) -> Response<Streamed<T>> {
    let body = Body::new(Encoder { messages: Some(Box::pin(messages)), status: None });
    let mut response = Response::new(stream::empty());
    response.extensions_mut().insert(Attached(Arc::new(Mutex::new(body))));
    response
}

/// Gives a response its real body, if it is [`Streamed`].
pub(crate) fn with_messages(mut response: http::Response<Body>) -> http::Response<Body> {
    if let Some(Attached(body)) = response.extensions_mut().remove() {
        *response.body_mut() = std::mem::take(&mut *lock(&body));
    }
    response
}

/// Appends a message of `length` bytes, with its prefix.
pub(crate) fn put_message(frame: &mut Vec<u8>, message: &impl Message, length: u32) {
    frame.reserve(PREFIX + length as usize);
    frame.put_u8(0);
    frame.put_u32(length);
    message.encode_raw(frame);
}

struct Encoder<S> {
    /// `None` once they have ended.
    messages: Option<Pin<Box<S>>>,
    /// How they have ended, until that is sent.
    status: Option<Status>,
}

impl<T: Message, S: Stream<Item = Result<T, Status>>> Encoder<S> {
    /// Returns the messages that are ready and fit into a frame.
    fn encode_ready(&mut self, context: &mut Context<'_>) -> Vec<u8> {
        let mut frame = Vec::new();
        while frame.len() < FRAME_BYTES
            && let Some(messages) = &mut self.messages
            && let Poll::Ready(next) = messages.poll_next_unpin(context)
        {
            let put = next.unwrap_or_else(|| Err(Status::ok(""))).and_then(|message| {
                let length = u32::try_from(message.encoded_len())
                    .map_err(|_| Status::out_of_range("a message exceeds 4 GiB: request less at a time"))?;
                put_message(&mut frame, &message, length);
                Ok(())
            });
            if let Err(status) = put {
                (self.messages, self.status) = (None, Some(status));
            }
        }
        frame
    }
}

impl<T: Message, S: Stream<Item = Result<T, Status>>> http_body::Body for Encoder<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = self.encode_ready(context);
        if !frame.is_empty() {
            return Poll::Ready(Some(Ok(Frame::data(frame.into()))));
        }
        if self.messages.is_some() {
            return Poll::Pending;
        }
        Poll::Ready(self.status.take().map(|status| {
            let mut trailers = HeaderMap::new();
            status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
        }))
    }
}
