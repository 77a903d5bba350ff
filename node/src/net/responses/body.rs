//! Counts the frames of a response until they are written to the connection.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http;

use super::memory::Kind;
use super::share::TINY_BYTES;
use super::{Responses, Unread};

/// Frames are passed to the connection in slices of this size. That shows how a slow client gets on, and HTTP/1.1 copies
/// whatever it is given into a buffer that nothing counts.
const SLICE_BYTES: usize = 32 << 10;

/// Counts the frames of a response that [`Responses`] has marked.
pub(crate) fn counted(mut response: http::Response<Body>) -> http::Response<Body> {
    let Some(responses) = response.extensions_mut().remove::<Responses>() else { return response };
    let first = response.extensions_mut().remove();
    response.map(|body| Body::new(Counted { body, responses, first, rest: None }))
}

struct Counted {
    body: Body,
    responses: Responses,
    /// Counts the first frame before it is encoded.
    first: Option<Arc<Unread>>,
    /// What is left of the current frame.
    rest: Option<(Bytes, Arc<Unread>)>,
}

/// A part of a frame. The whole frame stays in memory until its last slice is dropped.
struct Slice {
    data: Bytes,
    frame: Arc<Unread>,
}

impl Counted {
    fn first_slice(&mut self, data: Bytes) -> Bytes {
        let apart = self.first.take().filter(|first| first.kind() == Some(Kind::Apart));
        if data.len() <= TINY_BYTES {
            self.responses.note_progress();
            return data;
        }
        let frame = apart.unwrap_or_else(|| self.responses.unread(data.len()));
        self.slice(data, frame)
    }

    /// Returns the next slice of a frame, and keeps the rest.
    fn slice(&mut self, mut rest: Bytes, frame: Arc<Unread>) -> Bytes {
        let data = rest.split_to(rest.len().min(SLICE_BYTES));
        if rest.is_empty() {
            self.responses.note_read(frame.bytes());
        }
        self.rest = (!rest.is_empty()).then(|| (rest, Arc::clone(&frame)));
        Bytes::from_owner(Slice { data, frame })
    }
}

impl AsRef<[u8]> for Slice {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

impl Drop for Slice {
    fn drop(&mut self) {
        self.frame.moved();
    }
}

impl http_body::Body for Counted {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some((rest, frame)) = self.rest.take() {
            return Poll::Ready(Some(Ok(Frame::data(self.slice(rest, frame)))));
        }
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        Poll::Ready(frame.map(|frame| Ok(frame?.map_data(|data| self.first_slice(data)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_none() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        if self.rest.is_some() { SizeHint::default() } else { self.body.size_hint() }
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;

    use super::*;
    use crate::net::{MemoryBudget, ResponseMemory};

    /// Returns the slices of a body with one frame. The connection drops the body before it has sent the last ones.
    async fn slices(bytes: usize, responses: &Responses, first: Arc<Unread>) -> Vec<Bytes> {
        let mut response = http::Response::new(Body::new(axum::body::Body::from(vec![7; bytes])));
        *response.extensions_mut() = responses.count_as(tonic::Response::new(()), first).into_parts().2;
        let (mut body, mut slices) = (counted(response).into_body(), Vec::new());
        while let Some(frame) = body.frame().await {
            slices.push(frame.unwrap().into_data().unwrap());
        }
        assert_eq!(slices.concat().len(), bytes);
        slices
    }

    #[tokio::test]
    async fn a_frame_counts_until_its_last_slice_is_dropped() {
        let memory = Arc::new(ResponseMemory::new(usize::MAX));
        let responses = Responses::new(&memory);
        for (bytes, counts) in [(TINY_BYTES, 0), (TINY_BYTES + 1, TINY_BYTES + 1), (1 << 20, 1 << 20)] {
            let last = slices(bytes, &responses, responses.unread(bytes)).await.pop().unwrap();
            assert!(last.len() <= SLICE_BYTES);
            assert_eq!(memory.bytes(), counts);
            drop(last);
            assert_eq!(memory.bytes(), 0);
        }
    }

    #[tokio::test]
    async fn an_answer_with_its_own_room_counts_only_there() {
        let (memory, budget) = (Arc::new(ResponseMemory::new(usize::MAX)), MemoryBudget::new(1));
        let responses = Responses::new(&memory);
        let apart = responses.apart(responses.take_apart(&budget, 1).unwrap());
        let last = slices(1 << 20, &responses, apart).await.pop();
        assert_eq!((memory.bytes(), budget.taken()), (0, 1));
        drop(last);
        assert_eq!(budget.taken(), 0);
    }
}
