//! Writes messages and errors as JSON, as etcd's gateway does.

use std::error::Error;
use std::io::Write;

use bytes::{Buf, Bytes};
use prost::encoding::{DecodeContext, decode_key, decode_varint, skip_field};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, SerializeOptions};
use serde_json::json;
use tonic::codegen::http::StatusCode;
use tonic::{Code, Status};

use crate::etcd::{Etcd, errors};

/// A larger message is converted part by part, since it would take many times its size, and on another thread.
const SMALL_BYTES: usize = 64 << 10;

type Failure = Box<dyn Error + Send + Sync>;

/// Whether JSON is a whole body, or a line of a stream.
#[derive(Clone, Copy)]
pub(super) enum Form {
    Body,
    Line,
}

/// Converts an encoded message.
pub(super) async fn message(
    etcd: Etcd,
    kind: MessageDescriptor,
    message: Bytes,
    form: Form,
) -> Result<Bytes, Status> {
    let is_small = message.len() <= SMALL_BYTES;
    let convert = move || {
        let (before, after) = match form {
            Form::Body => ("", ""),
            Form::Line => ("{\"result\":", "}\n"),
        };
        let mut json = Vec::from(before);
        write(&kind, message, &mut json)?;
        json.extend(after.as_bytes());
        json.shrink_to_fit();
        Ok::<_, Failure>(json.into())
    };
    let converted = if is_small {
        convert()
    } else {
        etcd.0.node.spans.run(convert).await.ok_or_else(errors::stopped)?
    };
    converted.map_err(|error| Status::internal(format!("the response cannot be written as JSON: {error}")))
}

fn write(kind: &MessageDescriptor, message: Bytes, json: &mut Vec<u8>) -> Result<(), Failure> {
    if message.len() <= SMALL_BYTES {
        return write_whole(kind, message, json);
    }
    let (mut rest, mut plain, mut open) = (message, Vec::new(), None::<FieldDescriptor>);
    let end_of = |field: FieldDescriptor| if field.is_list() { "]," } else { "," };
    json.push(b'{');
    while rest.has_remaining() {
        let start = rest.clone();
        let (number, wire_type) = decode_key(&mut rest)?;
        let mut value = rest.clone();
        skip_field(wire_type, number, &mut rest, DecodeContext::default())?;
        let Some((Kind::Message(inner), field)) = kind.get_field(number).map(|field| (field.kind(), field))
        else {
            plain.extend(&start[..start.len() - rest.len()]);
            continue;
        };
        // The node encodes the elements of a list one after the other.
        if open.as_ref() == Some(&field) {
            json.push(b',');
        } else {
            let (end, begin) = (open.map_or("", end_of), if field.is_list() { "[" } else { "" });
            write!(json, "{end}\"{}\":{begin}", field.name())?;
            open = Some(field);
        }
        decode_varint(&mut value)?;
        write(&inner, value.split_to(value.len() - rest.len()), json)?;
    }
    json.extend(open.map_or("", end_of).as_bytes());
    // The other fields go into the same object.
    let brace = json.len();
    write_whole(kind, plain.into(), json)?;
    json.remove(brace);
    if json.ends_with(b",}") {
        json.remove(json.len() - 2);
    }
    Ok(())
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
    use etcd_api::etcdserverpb::response_op::Response;
    use etcd_api::etcdserverpb::{RangeResponse, ResponseHeader, ResponseOp, TxnResponse};
    use etcd_api::mvccpb::KeyValue;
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
            let [in_parts, whole] = [write, write_whole].map(|write| {
                let mut json = Vec::new();
                write(&kind, message.clone().into(), &mut json).unwrap();
                serde_json::from_slice::<Value>(&json).unwrap()
            });
            assert_eq!(in_parts, whole);
        }
    }
}
