//! The messages of unary calls, in gRPC's framing. tonic treats such a call as two streams with 8 KiB of buffer each,
//! which costs more than a read.

use std::convert::Infallible;

use bytes::Bytes;
use futures_util::stream;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http::header::CONTENT_TYPE;
use tonic::codegen::http::{self, HeaderMap, HeaderName, HeaderValue};
use tonic::metadata::MetadataValue;
use tonic::{Response, Status};

use crate::net::{Bounded, PREFIX, put_message};

const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");
const STATUS: HeaderName = HeaderName::from_static("grpc-status");

/// Refuses a call whose headers announce compression, and tells the caller what is accepted.
pub(super) fn check_encoding(headers: &HeaderMap) -> Result<(), Status> {
    let Some(encoding) = headers.get(ENCODING).filter(|encoding| *encoding != "identity") else {
        return Ok(());
    };
    let mut refusal = Status::unimplemented(format!("{encoding:?} is not supported: turn compression off"));
    refusal.metadata_mut().insert("grpc-accept-encoding", MetadataValue::from_static("identity"));
    Err(refusal)
}

/// Reads the only message of a request. It is copied, so that a key that is kept does not hold on to the buffer of the
/// connection.
pub(super) async fn receive(mut body: Bounded<Body>) -> Result<Bytes, Status> {
    let (mut received, mut missing) = (Vec::new(), None);
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame?.into_data() else { continue };
        received.extend_from_slice(&data);
        let Some((&[flag, length @ ..], message)) = received.split_first_chunk::<PREFIX>() else { continue };
        if flag != 0 {
            return Err(Status::internal("the message is flagged as compressed: turn compression off"));
        }
        // The body has checked this length.
        missing = (u32::from_be_bytes(length) as usize).checked_sub(message.len());
        received.reserve_exact(missing.unwrap_or_default());
    }
    match missing {
        Some(0) => Ok(Bytes::from(received).split_off(PREFIX)),
        _ => Err(Status::internal("the request ends with an incomplete message, or has none")),
    }
}

/// Encodes a response of at most `most` bytes, with the status of a successful call.
pub(super) fn respond(result: Response<impl Message>, most: usize) -> Result<http::Response<Body>, Status> {
    let (metadata, message, extensions) = result.into_parts();
    let length = message.encoded_len();
    let Some(declared) = u32::try_from(length).ok().filter(|_| length <= most) else {
        return Err(Status::out_of_range(format!(
            "the answer has {length} bytes, but message_bytes is {most}: request less at a time"
        )));
    };
    let mut encoded = Vec::new();
    put_message(&mut encoded, &message, declared);

    let mut trailers = HeaderMap::new();
    trailers.insert(STATUS, HeaderValue::from_static("0"));
    let frames = [Frame::data(Bytes::from(encoded)), Frame::trailers(trailers)].map(Ok::<_, Infallible>);
    let mut response = http::Response::new(Body::new(StreamBody::new(stream::iter(frames))));
    (*response.headers_mut(), *response.extensions_mut()) = (metadata.into_headers(), extensions);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    Ok(response)
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, Stream, StreamExt};
    use proptest::prelude::*;
    use proto::v1::PutRequest;
    use tonic::Code;

    use super::*;
    use crate::net::RequestMemory;

    fn bounded(
        frames: impl Stream<Item = Result<Frame<Bytes>, Status>> + Send + 'static,
        most: usize,
    ) -> Bounded<Body> {
        RequestMemory::of_peers(most).bounded(Body::new(StreamBody::new(frames)), "/kvcluster.v1.Kv/Put")
    }

    fn framed(message: &[u8]) -> Vec<u8> {
        [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat()
    }

    fn parts(bytes: &[u8], size: usize) -> Vec<Result<Frame<Bytes>, Status>> {
        bytes.chunks(size).map(|part| Ok(Frame::data(Bytes::copy_from_slice(part)))).collect()
    }

    fn receive_all(frames: Vec<Result<Frame<Bytes>, Status>>, most: usize) -> Result<Bytes, Status> {
        receive(bounded(stream::iter(frames), most)).now_or_never().unwrap()
    }

    proptest! {
        #[test]
        fn a_message_arrives_however_it_is_split(message: Vec<u8>, size in 1_usize..120, has_trailers: bool) {
            let mut frames = parts(&framed(&message), size);
            frames.push(Ok(Frame::data(Bytes::new())));
            frames.extend(has_trailers.then(|| Ok(Frame::trailers(HeaderMap::new()))));
            prop_assert_eq!(receive_all(frames, message.len()).unwrap(), message);
        }
    }

    #[test]
    fn a_request_that_ends_early_is_refused() {
        let (one, two) = (framed(b"message"), framed(b"message").repeat(2));
        for length in (0..one.len() + PREFIX).filter(|length| *length != one.len()) {
            let refused = receive_all(parts(&two[..length], 3), 100).unwrap_err();
            assert!(refused.message().contains("incomplete message"), "{length}: {refused:?}");
        }
    }

    #[test]
    fn a_request_that_breaks_after_its_message_is_refused() {
        let mut frames = parts(&framed(b"message"), 3);
        frames.push(Err(Status::cancelled("")));
        assert_eq!(receive_all(frames, 100).unwrap_err().code(), Code::Cancelled);
    }

    #[test]
    fn wrong_requests_are_refused_without_waiting_for_their_end() {
        let two = [framed(b"one"), framed(b"")].concat();
        for (bytes, cause) in
            [(&two[..], "more than one"), (&[1, 0, 0, 0, 9], "compressed"), (&[0, 0, 0, 0, 101], "101")]
        {
            for size in [1, 100] {
                let body = bounded(stream::iter(parts(bytes, size)).chain(stream::pending()), 100);
                let refused = receive(body).now_or_never().unwrap().unwrap_err();
                assert!(refused.message().contains(cause), "{refused:?}");
            }
        }
    }

    #[test]
    fn only_the_encoding_identity_is_accepted() {
        let check =
            |name| check_encoding(&[(ENCODING, HeaderValue::from_static(name))].into_iter().collect());
        check("identity").unwrap();
        let refused = check("gzip").unwrap_err();
        assert_eq!(refused.code(), Code::Unimplemented);
        assert_eq!(refused.metadata().get("grpc-accept-encoding").unwrap(), "identity");
    }

    #[test]
    fn an_answer_is_sent_up_to_the_limit() {
        let message = PutRequest { key: "key".into(), ..PutRequest::default() };
        let (response, length) = (|| Response::new(message.clone()), message.encoded_len());
        let sent =
            respond(response(), length).unwrap().into_body().collect().now_or_never().unwrap().unwrap();
        assert_eq!(sent.trailers().unwrap()[STATUS], "0");
        assert_eq!(sent.to_bytes(), framed(&message.encode_to_vec()));
        assert_eq!(respond(response(), length - 1).unwrap_err().code(), Code::OutOfRange);
    }
}
