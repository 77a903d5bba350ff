//! Reads the JSON objects of a body, and turns each into a protobuf message.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

use bytes::{Buf, Bytes};
use http_body::Body as _;
use prost::Message;
use prost_reflect::{DeserializeOptions, DynamicMessage, MessageDescriptor};
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;

use crate::net::{RequestMemory, Reservation};

/// The maximum size of an object. etcd's largest request takes half of this in base64.
const OBJECT_BYTES: usize = 4 << 20;
/// The maximum number of fields and elements in an object. Each takes hundreds of bytes while it is converted.
const OBJECT_PARTS: usize = 50_000;
/// An incomplete object needs room in the memory for requests once it is larger than this.
const SMALL_BYTES: usize = 4 << 10;

/// The messages in a body.
pub(super) struct Requests {
    body: Body,
    kind: MessageDescriptor,
    memory: RequestMemory,
    /// What has arrived after the last object.
    rest: Bytes,
}

impl Requests {
    pub(super) fn new(body: Body, kind: MessageDescriptor, memory: RequestMemory) -> Self {
        Self { body, kind, memory, rest: Bytes::new() }
    }

    /// Returns the only message. An empty body is an empty message.
    pub(super) async fn only(self) -> Result<Bytes, Status> {
        timeout(self.memory.longest(), self.read_to_end()).await.unwrap_or_else(|_| Err(Reservation::late()))
    }

    async fn read_to_end(mut self) -> Result<Bytes, Status> {
        // The message keeps its room until the body has ended.
        let mut reservation = None;
        let first = self.read(&mut reservation).await?.unwrap_or_default();
        match self.read(&mut reservation).await? {
            Some(_) => {
                Err(Status::invalid_argument("this call takes one JSON object, but the body has more"))
            }
            None => Ok(first),
        }
    }

    /// Returns the next message, or `None` at the end of the body.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        self.read(&mut None).await
    }

    /// The same, but leaves the room of a large message in `reservation`.
    async fn read(&mut self, reservation: &mut Option<Reservation>) -> Result<Option<Bytes>, Status> {
        let mut object = Object::default();
        while !object.read(&mut self.rest)? {
            if reservation.is_none() && object.text.len() > SMALL_BYTES {
                let left = self.body.size_hint().upper().unwrap_or(u64::MAX).min(OBJECT_BYTES as u64);
                *reservation =
                    self.memory.reservation((left as u32).saturating_add(object.text.len() as u32));
            }
            let frame =
                poll_fn(|context| match reservation.as_mut().map(|reservation| reservation.poll(context)) {
                    Some(Poll::Pending) => Poll::Pending,
                    Some(Poll::Ready(false)) => Poll::Ready(Some(Err(Reservation::late()))),
                    Some(Poll::Ready(true)) | None => Pin::new(&mut self.body).poll_frame(context),
                });
            match frame.await {
                Some(frame) => self.rest = frame?.into_data().unwrap_or_default(),
                None if object.text.is_empty() => return Ok(None),
                None => return Err(Status::invalid_argument("the body ends inside a JSON object")),
            }
        }
        // As in etcd, a client may know more fields than the server.
        let options = DeserializeOptions::new().deny_unknown_fields(false);
        let mut json = serde_json::Deserializer::from_slice(&object.text);
        match DynamicMessage::deserialize_with_options(self.kind.clone(), &mut json, &options) {
            Ok(message) => Ok(Some(message.encode_to_vec().into())),
            // The error may quote a whole value.
            Err(error) => {
                let (kind, error) = (self.kind.name(), error.to_string());
                Err(Status::invalid_argument(format!("the JSON is not a valid {kind}: {error:.300}")))
            }
        }
    }
}

/// Finds the end of an object that arrives in pieces, without parsing any piece twice.
#[derive(Default)]
struct Object {
    text: Vec<u8>,
    depth: usize,
    parts: usize,
    within: Within,
}

#[derive(Clone, Copy, Default)]
enum Within {
    #[default]
    Structure,
    String,
    Escape,
}

impl Object {
    /// Takes bytes from `data` until the object is complete, and returns whether it is.
    fn read(&mut self, data: &mut Bytes) -> Result<bool, Status> {
        let mut is_complete = false;
        let mut taken = 0;
        for &byte in data.iter() {
            taken += 1;
            is_complete = self.push(byte)?;
            if is_complete {
                break;
            }
        }
        data.advance(taken);
        if self.text.len() > OBJECT_BYTES || self.parts > OBJECT_PARTS {
            return Err(Status::invalid_argument("etcdserver: request is too large"));
        }
        Ok(is_complete)
    }

    fn push(&mut self, byte: u8) -> Result<bool, Status> {
        match (self.within, byte) {
            (Within::Structure, b' ' | b'\t' | b'\r' | b'\n') if self.depth == 0 => return Ok(false),
            (Within::Structure, b'{') => (self.depth, self.parts) = (self.depth + 1, self.parts + 1),
            _ if self.depth == 0 => {
                return Err(Status::invalid_argument("the body must consist of JSON objects"));
            }
            (Within::Structure, b'}') => self.depth -= 1,
            (Within::Structure, b',') => self.parts += 1,
            (Within::String, b'"') => self.within = Within::Structure,
            (Within::String, b'\\') => self.within = Within::Escape,
            (Within::Structure, b'"') | (Within::Escape, _) => self.within = Within::String,
            (Within::Structure | Within::String, _) => {}
        }
        self.text.push(byte);
        Ok(self.depth == 0)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt, stream};
    use http_body::Frame;
    use http_body_util::StreamBody;
    use prost_reflect::DescriptorPool;
    use tokio::task::yield_now;
    use tonic::Code;

    use super::*;

    /// Returns the messages of a body that stays pending after these pieces.
    fn endless(pieces: Vec<String>, memory: &RequestMemory) -> Requests {
        let kind = DescriptorPool::decode(etcd_proto::DESCRIPTORS)
            .unwrap()
            .get_message_by_name("etcdserverpb.PutRequest");
        let pieces = stream::iter(pieces).map(|piece| Ok::<_, Status>(Frame::data(Bytes::from(piece))));
        let body = Body::new(StreamBody::new(pieces.chain(stream::pending())));
        Requests::new(body, kind.unwrap(), memory.clone())
    }

    #[tokio::test]
    async fn a_small_body_that_never_ends_is_refused() {
        let memory = RequestMemory::new(1 << 20, usize::MAX).with_short_timeout();
        for text in ["", "{", "{}"] {
            let only = timeout(100 * memory.longest(), endless(vec![text.to_owned()], &memory).only());
            assert_eq!(only.await.expect("it waits for ever").unwrap_err().code(), Code::DeadlineExceeded);
        }
    }

    #[tokio::test]
    async fn the_only_object_keeps_its_room_until_the_body_ends() {
        let pieces = vec![format!(r#"{{"value":"{}"#, "a".repeat(2 * SMALL_BYTES)), r#""}"#.to_owned()];
        let memory = RequestMemory::new(1 << 20, usize::MAX);
        let mut only = Box::pin(endless(pieces, &memory).only());
        // The room is granted and released by a task, which runs in between.
        for _ in 0..5 {
            assert!(only.as_mut().now_or_never().is_none());
            yield_now().await;
        }
        assert!(memory.bytes() > 0);
    }

    #[test]
    fn objects_are_found_however_they_are_split() {
        let body = br#" {"a":{"b":"}\"{\\"}}
            {}{"c":"YQ=="} "#;
        for size in 1..body.len() {
            let (mut object, mut found) = (Object::default(), Vec::new());
            for mut piece in body.chunks(size).map(Bytes::copy_from_slice) {
                while object.read(&mut piece).unwrap() {
                    found.push(String::from_utf8(std::mem::take(&mut object).text).unwrap());
                }
            }
            assert_eq!(found, [r#"{"a":{"b":"}\"{\\"}}"#, "{}", r#"{"c":"YQ=="}"#], "{size}");
            assert!(object.text.is_empty());
        }
    }

    #[test]
    fn other_values_and_endless_objects_are_refused() {
        let (long, wide) = (" ".repeat(OBJECT_BYTES), "{},".repeat(OBJECT_PARTS));
        for body in ["[]".to_owned(), "}".to_owned(), format!("{{{long}"), format!("{{\"a\":[{wide}")] {
            assert!(Object::default().read(&mut body.into()).is_err());
        }
    }
}
