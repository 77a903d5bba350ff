//! Encodes envelopes: a header, and the messages.

use bytes::Bytes;

use super::error::DecodeError;
use super::message::MIN_MESSAGE;
use super::reader::Reader;
use super::writer::Writer;
use super::{FORMAT, MAX_MESSAGES};
use crate::identity::{ClusterId, Header, Peer, Target};
use crate::message::Envelope;

/// The usual sizes of a header and of a heartbeat.
const TYPICAL_HEADER: usize = 80;
const TYPICAL_MESSAGE: usize = 20;

/// Appends an envelope to `out`.
///
/// # Panics
/// Panics if there are more than [`MAX_MESSAGES`] messages, or if the entries of an append are not
/// consecutive.
pub fn encode_envelope(envelope: &Envelope, out: &mut Vec<u8>) {
    let (header, messages) = (&envelope.header, &envelope.messages);
    assert!(messages.len() <= MAX_MESSAGES, "an envelope holds at most {MAX_MESSAGES} messages");
    out.reserve(TYPICAL_HEADER + messages.len() * TYPICAL_MESSAGE);
    let mut writer = Writer::new(out);
    writer.byte(FORMAT);
    writer.bytes(&header.cluster.0.to_le_bytes());
    writer.number(header.from.node.0);
    writer.disk(header.from.disk);
    writer.boot(header.from.boot);
    writer.number(header.to.node.0);
    writer.disk(header.to.disk);
    writer.count(messages.len());
    for message in messages {
        writer.message(message);
    }
}

/// Decodes an envelope. Commands share the memory of `bytes` without a copy if they make up a good part of
/// it.
///
/// # Errors
/// Returns an error if the bytes are not exactly what [`encode_envelope`] produces.
#[expect(clippy::needless_pass_by_value, reason = "the envelope takes over the memory")]
pub fn decode_envelope(bytes: Bytes) -> Result<Envelope, DecodeError> {
    let mut reader = Reader::new(&bytes)?;
    let cluster = ClusterId(reader.random()?);
    let from = Peer { node: reader.node()?, disk: reader.disk()?, boot: reader.boot()? };
    let to = Target { node: reader.node()?, disk: reader.disk()? };
    let count = reader.count("messages", MAX_MESSAGES, MIN_MESSAGE)?;
    let mut messages = Vec::with_capacity(count);
    for _ in 0..count {
        messages.push(reader.message(&bytes)?);
    }
    reader.end()?;
    Ok(Envelope { header: Header { cluster, from, to }, messages })
}
