//! Turns the lines of a script into messages, and the responses into lines.

use std::net::SocketAddr;

use bytes::{Buf, BufMut};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Replaces `\xNN` by its byte.
fn unescape(text: &str) -> Vec<u8> {
    let mut parts = text.split("\\x");
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).unwrap());
        bytes.extend(&part.as_bytes()[2..]);
    }
    bytes
}

fn string(text: &str) -> Vec<u8> {
    [unescape(text), vec![0]].concat()
}

fn list(words: &str, encode: impl Fn(&str) -> Vec<u8>) -> Vec<u8> {
    let count = words.split_whitespace().count() as u16;
    count.to_be_bytes().into_iter().chain(words.split_whitespace().flat_map(encode)).collect()
}

pub fn message(kind: &[u8], body: &[u8]) -> Vec<u8> {
    [kind, &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

/// Encodes a line. `conversations.txt` explains them.
pub fn encode(line: &str) -> Vec<u8> {
    let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
    let field = |position| rest.split('|').nth(position).unwrap_or_default().trim();
    let formats = |words| list(words, |word| word.parse::<i16>().unwrap().to_be_bytes().into());
    let value = |word: &str| match word {
        "NULL" => vec![0xff; 4],
        _ => [&(unescape(word).len() as u32).to_be_bytes()[..], &unescape(word)].concat(),
    };
    let (kind, body) = match word {
        "Bytes" => return unescape(rest),
        "Raw" => (&rest[..1], unescape(rest[1..].trim())),
        "Start" => {
            let version = field(0).split('.').flat_map(|part| part.parse::<u16>().unwrap().to_be_bytes());
            let pairs = rest.split('|').skip(1).flat_map(|pair| pair.trim().splitn(2, '=')).flat_map(string);
            ("", version.chain(pairs).chain([0]).collect())
        }
        "Query" => ("Q", string(rest)),
        "Parse" => {
            let types = list(field(2), |oid| oid.parse::<u32>().unwrap().to_be_bytes().into());
            ("P", [string(field(0)), string(field(1)), types].concat())
        }
        "Bind" => {
            let parameters = [formats(field(3)), list(field(2), value)].concat();
            ("B", [string(field(0)), string(field(1)), parameters, formats(field(4))].concat())
        }
        "Execute" => {
            let mut body = string(field(0));
            body.put_i32(field(1).parse().unwrap_or(0));
            ("E", body)
        }
        "Describe" | "Close" => (&word[..1], [field(0).as_bytes(), &string(field(1))].concat()),
        "Sync" => ("S", Vec::new()),
        "Flush" => ("H", Vec::new()),
        "Run" => {
            let (parse, bind) = (format!("Parse |{}|{}", field(0), field(1)), rest.splitn(3, '|').nth(2));
            return encode_all(&[
                &parse,
                "Describe S",
                &format!("Bind ||{}", bind.unwrap_or_default()),
                "Execute",
            ]);
        }
        _ => panic!("unknown line: {line}"),
    };
    message(kind.as_bytes(), &body)
}

pub fn encode_all(lines: &[&str]) -> Vec<u8> {
    lines.iter().flat_map(|line| encode(line)).collect()
}

/// Sends bytes on a new connection, and returns all responses until the server hangs up.
pub async fn converse(address: SocketAddr, request: &[u8]) -> Vec<String> {
    let (mut socket, mut response) = (TcpStream::connect(address).await.unwrap(), Vec::new());
    socket.write_all(request).await.unwrap();
    socket.shutdown().await.unwrap();
    // A server that leaves bytes unread resets the connection.
    let _ = socket.read_to_end(&mut response).await;
    decode(&response)
}

/// Returns a line for each message, without what differs between any two servers.
pub fn decode(mut response: &[u8]) -> Vec<String> {
    let mut lines = Vec::new();
    while response.len() >= 5 {
        let (kind, length) = (response.get_u8(), response.get_u32() as usize - 4);
        let mut body = response.split_off(..length).expect("a message is cut off");
        let text = match kind {
            // Its place among the settings is free.
            b'K' => continue,
            b'S' if body.starts_with(b"server_version\0") => "server_version".to_owned(),
            b'E' | b'N' => {
                let fields = body.split(|byte| *byte == 0).filter(|field| matches!(field, [b'V' | b'C', ..]));
                Vec::from_iter(fields.map(|field| field[1..].escape_ascii().to_string())).join(" ")
            }
            b'T' => Vec::from_iter((0..body.get_u16()).map(|_| column(&mut body))).join(", "),
            _ => body.escape_ascii().to_string(),
        };
        lines.push(format!("{} {text}", char::from(kind)).trim_end().to_owned());
    }
    lines.chunk_by_mut(|a, b| a.starts_with("S ") && b.starts_with("S ")).for_each(<[_]>::sort);
    lines
}

fn column(body: &mut &[u8]) -> String {
    let name = body.split_off(..=body.iter().position(|byte| *byte == 0).unwrap()).unwrap();
    let has_table = body.get_u32() != 0;
    format!("{} {has_table} {}", name.escape_ascii(), body.split_off(..14).unwrap().escape_ascii())
}
