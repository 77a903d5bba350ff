//! Overwrites the `:authority` of HTTP/2 requests as they arrive.
//!
//! etcd ignores that header, and some of its clients fill it with a list of endpoints: Go's client 3.5.0 always, and
//! gRPC's C core for a target such as `ipv4:A,B`. The crate `h2` resets such streams before any service sees them.
//!
//! The value becomes as many letters as it has bytes on the wire, so no frame changes its length. Its entry in HPACK's
//! table (RFC 7541) gets no larger than the client's, so the node still has all entries that the client may refer to.

use super::preface::PREFACE;

const NAME: &[u8] = b":authority";
/// Shorter values stay. They are no lists, and only they may be longer in Huffman's code than without it.
const SHORTEST: u8 = 12;
/// The length of the head of a frame.
const HEAD: usize = 9;
const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;

/// Follows what a client of HTTP/2 sends, in pieces of any size. It leaves all validation to `h2`.
#[derive(Debug, Default)]
pub(super) struct Authorities {
    /// How much of the preface has arrived.
    preface: usize,
    head: [u8; HEAD],
    /// How much of the current frame has arrived.
    arrived: usize,
    padding: usize,
    field: Field,
}

impl Authorities {
    /// Takes the next bytes of the connection.
    pub(super) fn overwrite(&mut self, data: &mut [u8]) {
        let mut at = data.len().min(PREFACE.len() - self.preface);
        self.preface += at;
        while at < data.len() {
            let taken = match self.head.get_mut(self.arrived) {
                Some(byte) => {
                    *byte = data[at];
                    1
                }
                None => self.take_payload(&mut data[at..]),
            };
            (self.arrived, at) = (self.arrived + taken, at + taken);
            if self.arrived == HEAD + self.length() {
                (self.arrived, self.padding) = (0, 0);
            }
        }
    }

    fn length(&self) -> usize {
        u32::from_be_bytes([0, self.head[0], self.head[1], self.head[2]]) as usize
    }

    /// Returns how much of `data` belongs to the current frame.
    fn take_payload(&mut self, data: &mut [u8]) -> usize {
        let (offset, length) = (self.arrived - HEAD, self.length());
        let taken = data.len().min(length - offset);
        let flags = match self.head[3] {
            HEADERS => self.head[4],
            CONTINUATION => 0,
            _ => return taken,
        };
        let is_padded = flags & PADDED != 0;
        let start = usize::from(is_padded) + if flags & PRIORITY == 0 { 0 } else { 5 };
        if is_padded && offset == 0 {
            self.padding = data[0].into();
        }
        for (offset, byte) in (offset..).zip(&mut data[..taken]) {
            if offset >= start && offset + self.padding < length {
                self.field = self.field.after(byte);
            }
        }
        taken
    }
}

/// What the next byte of a header block belongs to.
#[derive(Clone, Copy, Debug, Default)]
enum Field {
    #[default]
    Start,
    /// An index or a size that does not fit into the first byte.
    Number {
        has_value: bool,
    },
    Length(Text),
    LongLength {
        of: Text,
        sum: u32,
        shift: u32,
    },
    Text {
        of: Text,
        left: u32,
    },
}

#[derive(Clone, Copy, Debug)]
enum Text {
    /// A name that is [`NAME`] so far.
    Name,
    OtherName,
    Authority,
    OtherValue,
}

impl Field {
    fn after(self, byte: &mut u8) -> Self {
        let (has_more, low) = (*byte & 0x80 != 0, *byte & 0x7f);
        match self {
            Self::Start => match *byte {
                0x00 | 0x10 | 0x40 => Self::Length(Text::Name),
                // The name is the first of the static table.
                0x01 | 0x11 | 0x41 => Self::Length(Text::Authority),
                0x0f | 0x1f | 0x7f => Self::Number { has_value: true },
                0x3f | 0xff => Self::Number { has_value: false },
                0x20..0x3f | 0x80..0xff => Self::Start,
                _ => Self::Length(Text::OtherValue),
            },
            Self::Number { .. } if has_more => self,
            Self::Number { has_value: true } => Self::Length(Text::OtherValue),
            Self::Number { has_value: false } => Self::Start,
            Self::Length(of) => {
                let of = match of {
                    Text::Name if usize::from(*byte) != NAME.len() => Text::OtherName,
                    Text::Authority if low < SHORTEST => Text::OtherValue,
                    Text::Authority => {
                        // This drops the flag for Huffman's code.
                        *byte = low;
                        of
                    }
                    _ => of,
                };
                if low == 0x7f {
                    Self::LongLength { of, sum: 0x7f, shift: 0 }
                } else {
                    Self::text(of, low.into())
                }
            }
            Self::LongLength { of, sum, shift } => {
                let (sum, shift) = (sum.saturating_add(u32::from(low) << shift), (shift + 7).min(28));
                if has_more { Self::LongLength { of, sum, shift } } else { Self::text(of, sum) }
            }
            Self::Text { of: Text::Name, left } if *byte != NAME[NAME.len() - left as usize] => {
                Self::text(Text::OtherName, left - 1)
            }
            Self::Text { of, left } => {
                if matches!(of, Text::Authority) {
                    *byte = b'x';
                }
                Self::text(of, left - 1)
            }
        }
    }

    fn text(of: Text, left: u32) -> Self {
        match (of, left) {
            (_, 1..) => Self::Text { of, left },
            (Text::Name, 0) => Self::Length(Text::Authority),
            (Text::OtherName, 0) => Self::Length(Text::OtherValue),
            (Text::Authority | Text::OtherValue, 0) => Self::Start,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, flags: u8, payload: &[&[u8]]) -> Vec<u8> {
        let payload = payload.concat();
        [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags, 0, 0, 0, 1], &payload].concat()
    }

    /// Returns what a client sends whose authority is made of `letter`.
    fn connection(letter: u8, huffman: u8) -> Vec<u8> {
        let value = [&[20 | huffman][..], &[letter; 20]].concat();
        let lookalike = [&[0x41, 20][..], &[b'#'; 20]].concat();
        let others: [&[u8]; 8] = [
            &[0x3f, 0xe1, 0x1f, 0x83, 0xff, 0x81, 0x01],
            &[0x7f, 0x01, 22],
            &lookalike,
            b"\x40\x0a:authoritx\x16",
            &lookalike,
            b"\x00\x01a\x00",
            b"\x01\x06a:2379\x44\x16",
            &lookalike,
        ];
        [
            PREFACE.to_vec(),
            frame(4, 0, &[]),
            frame(HEADERS, 0, &[&others.concat(), &[0x41], &value]),
            frame(0, 0, &[&lookalike]),
            frame(
                HEADERS,
                PADDED | PRIORITY,
                &[&[2, 0, 0, 0, 1, 1], b"\x40\x0a:authority", &value[..9], &[0; 2]],
            ),
            frame(
                CONTINUATION,
                0,
                &[&value[9..], &[0x11, 0x7f | huffman, 0x81, 0x01], &[letter; 256], &[0x83]],
            ),
        ]
        .concat()
    }

    #[test]
    fn only_authorities_change_however_the_bytes_are_split() {
        let (sent, expected) = (connection(b'#', 0x80), connection(b'x', 0));
        for size in 1..=sent.len() {
            let (mut authorities, mut data) = (Authorities::default(), sent.clone());
            data.chunks_mut(size).for_each(|piece| authorities.overwrite(piece));
            assert_eq!(data, expected, "{size}");
        }
    }

    #[test]
    fn damaged_frames_cause_no_panic() {
        let sent = connection(b'#', 0x80);
        for (at, byte) in (0..sent.len()).flat_map(|at| [0, 1, 0x0a, 0x7f, 0xff].map(|byte| (at, byte))) {
            let mut data = sent.clone();
            data[at..].iter_mut().take(1 + at % 8).for_each(|old| *old = byte);
            Authorities::default().overwrite(&mut data);
        }
    }
}
