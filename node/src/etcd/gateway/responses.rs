//! Writes messages and errors as JSON, as etcd's gateway does.

use std::error::Error;
use std::io::Write;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use prost::encoding::{DecodeContext, decode_key, decode_varint, skip_field};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, SerializeOptions};
use serde_json::json;
use tonic::codegen::http::StatusCode;
use tonic::{Code, Status};

use super::grpc::Encoded;
use crate::net::Unread;

/// A larger message is converted part by part, since it would take many times its size.
const SMALL_BYTES: usize = 64 << 10;

type Failure = Box<dyn Error + Send + Sync>;

/// Whether JSON is a whole body, or a line of a stream.
#[derive(Clone, Copy)]
pub(super) enum Form {
    Body,
    Line,
}

/// The JSON of a message, in parts that are only made when the client has read the earlier ones.
pub(super) struct Json {
    /// The message, and then the messages in it that have been begun. Empty at the end.
    objects: Vec<Object>,
    before: &'static str,
    after: &'static str,
    unread: Option<Arc<Unread>>,
}

/// What is left to write of a message.
struct Object {
    kind: MessageDescriptor,
    rest: Bytes,
    is_begun: bool,
    /// Its encoded fields that are not messages. They are written last.
    plain: Vec<u8>,
    /// The field that was written last.
    open: Option<FieldDescriptor>,
}

/// What a step has done to an object.
enum Step {
    Continued,
    Entered(Object),
    Closed,
}

impl Json {
    pub(super) fn new(kind: MessageDescriptor, Encoded { bytes, unread }: Encoded, form: Form) -> Self {
        let (before, after) = match form {
            Form::Body => ("", ""),
            Form::Line => ("{\"result\":", "}\n"),
        };
        Self { objects: vec![Object::new(kind, bytes)], before, after, unread }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.objects.is_empty()
    }

    fn next_part(&mut self) -> Result<Bytes, Failure> {
        let mut json = Vec::from(std::mem::take(&mut self.before));
        while json.len() < SMALL_BYTES
            && let Some(object) = self.objects.last_mut()
        {
            match object.step(&mut json)? {
                Step::Continued => {}
                Step::Entered(inner) => self.objects.push(inner),
                Step::Closed => _ = self.objects.pop(),
            }
        }
        self.unread.iter().for_each(|unread| unread.moved());
        if self.is_complete() {
            json.extend(self.after.as_bytes());
            self.unread = None;
        }
        json.shrink_to_fit();
        Ok(json.into())
    }
}

impl Iterator for Json {
    type Item = Result<Bytes, Status>;

    fn next(&mut self) -> Option<Self::Item> {
        (!self.is_complete()).then(|| {
            self.next_part().map_err(|error| {
                self.objects.clear();
                Status::internal(format!("the response cannot be written as JSON: {error}"))
            })
        })
    }
}

impl Object {
    fn new(kind: MessageDescriptor, message: Bytes) -> Self {
        Self { kind, rest: message, is_begun: false, plain: Vec::new(), open: None }
    }

    fn step(&mut self, json: &mut Vec<u8>) -> Result<Step, Failure> {
        if !std::mem::replace(&mut self.is_begun, true) {
            if self.rest.len() <= SMALL_BYTES {
                return write_whole(&self.kind, self.rest.clone(), json).map(|()| Step::Closed);
            }
            json.push(b'{');
        }
        if self.rest.has_remaining() {
            self.next_field(json)
        } else {
            self.close(json).map(|()| Step::Closed)
        }
    }

    fn end_of_open_field(&self) -> &'static str {
        self.open.as_ref().map_or("", |field| if field.is_list() { "]," } else { "," })
    }

    fn next_field(&mut self, json: &mut Vec<u8>) -> Result<Step, Failure> {
        let start = self.rest.clone();
        let (number, wire_type) = decode_key(&mut self.rest)?;
        let mut value = self.rest.clone();
        skip_field(wire_type, number, &mut self.rest, DecodeContext::default())?;
        let Some((Kind::Message(inner), field)) =
            self.kind.get_field(number).map(|field| (field.kind(), field))
        else {
            self.plain.extend(&start[..start.len() - self.rest.len()]);
            return Ok(Step::Continued);
        };
        // The node encodes the elements of a list one after the other.
        if self.open.as_ref() == Some(&field) {
            json.push(b',');
        } else {
            let begin = if field.is_list() { "[" } else { "" };
            write!(json, "{}\"{}\":{begin}", self.end_of_open_field(), field.name())?;
            self.open = Some(field);
        }
        decode_varint(&mut value)?;
        Ok(Step::Entered(Self::new(inner, value.split_to(value.len() - self.rest.len()))))
    }

    fn close(&mut self, json: &mut Vec<u8>) -> Result<(), Failure> {
        json.extend(self.end_of_open_field().as_bytes());
        // The other fields go into the same object.
        let brace = json.len();
        write_whole(&self.kind, std::mem::take(&mut self.plain).into(), json)?;
        json.remove(brace);
        if json.ends_with(b",}") {
            json.remove(json.len() - 2);
        }
        Ok(())
    }
}

fn write_whole(kind: &MessageDescriptor, message: Bytes, json: &mut Vec<u8>) -> Result<(), Failure> {
    let options = SerializeOptions::new().use_proto_field_name(true);
    let message = DynamicMessage::decode(kind.clone(), message)?;
    Ok(message.serialize_with_options(&mut serde_json::Serializer::new(json), &options)?)
}

pub(super) fn error(status: &Status, form: Form) -> Bytes {
    let error = json!({"code": i32::from(status.code()), "message": status.message()});
    match form {
        Form::Body => error.to_string().into(),
        Form::Line => format!("{{\"error\":{error}}}\n").into(),
    }
}

pub(super) fn http_status(code: Code) -> StatusCode {
    match code {
        Code::Ok => StatusCode::OK,
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Cancelled => StatusCode::from_u16(499).unwrap_or(StatusCode::BAD_REQUEST),
        Code::Unknown | Code::Internal | Code::DataLoss => StatusCode::INTERNAL_SERVER_ERROR,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
    }
}

#[cfg(test)]
mod tests {
    use etcd_proto::etcdserverpb::response_op::Response;
    use etcd_proto::etcdserverpb::{RangeResponse, ResponseHeader, ResponseOp, TxnResponse};
    use etcd_proto::mvccpb::KeyValue;
    use prost::Message;
    use serde_json::Value;

    use super::super::methods;
    use super::*;

    #[test]
    fn a_large_message_is_the_same_when_written_in_parts() {
        let kind = methods::find("/v3/kv/txn").unwrap().1.output();
        let header = Some(ResponseHeader { revision: 7, ..ResponseHeader::default() });
        let kv = |bytes| KeyValue { key: "k".into(), value: vec![7; bytes].into(), ..KeyValue::default() };
        let ranges = [
            RangeResponse { header, kvs: vec![kv(100); 1_000], more: true, count: 5_000 },
            RangeResponse { kvs: vec![kv(0), kv(2 * SMALL_BYTES)], ..RangeResponse::default() },
            RangeResponse::default(),
        ];
        let responses = ranges.map(|range| ResponseOp { response: Some(Response::ResponseRange(range)) });
        for succeeded in [true, false] {
            let message = TxnResponse { header, succeeded, responses: responses.to_vec() }.encode_to_vec();
            let (bytes, mut whole) = (Bytes::from(message), Vec::new());
            write_whole(&kind, bytes.clone(), &mut whole).unwrap();
            let parts = Json::new(kind.clone(), Encoded { bytes, unread: None }, Form::Body);
            let parts: Vec<_> = parts.map(Result::unwrap).collect();
            assert!(parts.len() > 2);
            let parse = |json: &[u8]| serde_json::from_slice::<Value>(json).unwrap();
            assert_eq!(parse(&parts.concat()), parse(&whole));
        }
    }
}
