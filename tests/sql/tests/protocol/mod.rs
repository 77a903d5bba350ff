//! The protocol, compared with PostgreSQL's message by message.

mod errors;
pub mod script;

use sql_tests::{Gateway, Postgres};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use self::script::{converse, decode, encode, encode_all};

pub const START: &str = "Start 3.0 | user=postgres | TimeZone=UTC";

/// Returns what follows the first `ReadyForQuery`.
fn after_start(mut lines: Vec<String>) -> Vec<String> {
    lines.split_off(lines.iter().position(|line| line == "Z I").unwrap() + 1)
}

#[tokio::test]
async fn conversations_are_those_of_postgresql() {
    let (postgres, (_cluster, gateway)) = tokio::join!(Postgres::start(), Gateway::with_node(&[]));
    let scripts = std::fs::read_to_string("tests/protocol/conversations.txt").unwrap();
    let mut differences = String::new();
    for script in scripts.split("\n\n") {
        let lines = Vec::from_iter(script.lines().filter(|line| !line.starts_with('#')));
        let Some(first) = lines.first() else { continue };
        let start = if first.starts_with("Start") { Vec::new() } else { encode(START) };
        let request = [start, encode_all(&lines), encode("Raw X")].concat();
        let (expected, actual) =
            tokio::join!(converse(postgres.address, &request), converse(gateway.address, &request));
        if expected != actual {
            let same = expected.iter().zip(&actual).take_while(|(a, b)| a == b).count().saturating_sub(2);
            let [expected, actual] = [expected, actual].map(|lines| lines[same..].join("\n    "));
            differences += &format!("{script}\n  PostgreSQL:\n    {expected}\n  kv-sql:\n    {actual}\n\n");
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

#[tokio::test]
async fn each_type_is_the_same_as_text_and_binary() {
    let (postgres, (_cluster, gateway)) = tokio::join!(Postgres::start(), Gateway::with_node(&[]));
    let mut connection = postgres.connect().await;
    let samples = "bool t, int2 -3, int4 70000, int8 -5000000000, float4 1.5, float8 -1e300, numeric -12345.6700, text é, \
        varchar a, bpchar b, name c, \"char\" d, bytea abc, uuid 00112233-4455-6677-8899-aabbccddeeff, date 1999-12-31, \
        time 01:02:03.4, timestamp 2001-02-03T04:05:06, timestamptz infinity, interval P1Y2DT3S, json [1], jsonb [1.0], oid 7";
    let mut differences = Vec::new();
    for (ty, text) in samples.split(", ").map(|sample| sample.split_once(' ').unwrap()) {
        for (ty, text) in [(ty.to_owned(), text.to_owned()), (format!("{ty}[]"), format!("{{{text},NULL}}"))]
        {
            let response = connection
                .send(&format!("SELECT '{text}'::{ty}"), sql_tests::Protocol::Binary)
                .await
                .unwrap();
            let binary = String::from_iter(
                response.rows[0][0].as_ref().unwrap().iter().map(|byte| format!("\\x{byte:02x}")),
            );
            let (short, long) = (&binary[..binary.len() - 4], format!("{binary}\\x41"));
            let mut request = encode(START);
            for (value, format) in [(&*text, 0), ("NULL", 1), (&binary, 1), (short, 1), (&long, 1)] {
                let run = format!("Run SELECT $1::{ty}, $1 | | {value} | {format} | 0 1");
                request.extend(encode_all(&[&run, "Sync"]));
            }
            let (expected, actual) =
                tokio::join!(converse(postgres.address, &request), converse(gateway.address, &request));
            differences.extend(
                expected.iter().zip(&actual).find(|(a, b)| a != b).map(|pair| format!("{ty}: {pair:?}")),
            );
            assert!(actual.iter().filter(|line| *line == "Z I").count() == 6, "{ty}: {actual:?}");
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[tokio::test]
async fn what_is_not_supported_is_refused_and_the_connection_lives_on() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    for (lines, refusal) in [
        (&["Query COPY t FROM '/file'", "Raw d 1", "Raw c"][..], &["E ERROR 0A000", "Z I"][..]),
        (
            &["Parse | COPY t TO PROGRAM 'true'", "Bind", "Execute", "Sync"],
            &["1", "2", "E ERROR 0A000", "Z I"],
        ),
        (&[r"Raw F \x00\x00\x03\xbd\x00\x00\x00\x00\x00\x00"], &["E ERROR 0A000", "Z I"]),
        (&["Query SET client_encoding = 'LATIN1'"], &["E ERROR 0A000", "Z I"]),
    ] {
        let request = [encode(START), encode_all(lines), encode("Query BEGIN")].concat();
        let responses = after_start(converse(gateway.address, &request).await);
        assert_eq!(responses, [refusal, &[r"C BEGIN\x00", "Z T"]].concat(), "{lines:?}");
    }
}

#[tokio::test]
async fn encryption_is_declined_and_any_user_will_do() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let (mut socket, mut response) = (TcpStream::connect(gateway.address).await.unwrap(), Vec::new());
    for request in [80_877_104_u32, 80_877_103] {
        socket.write_all(&script::message(b"", &request.to_be_bytes())).await.unwrap();
        assert_eq!(socket.read_u8().await.unwrap(), b'N');
    }
    let lines =
        ["Start 3.2 | user=é | database=postgres", "Query SELECT user || current_database()", "Raw X"];
    // Each byte arrives alone.
    socket.set_nodelay(true).unwrap();
    for byte in encode_all(&lines) {
        socket.write_u8(byte).await.unwrap();
    }
    socket.read_to_end(&mut response).await.unwrap();
    assert_eq!(after_start(decode(&response))[1], r"D \x00\x01\x00\x00\x00\n\xc3\xa9postgres");
}

#[tokio::test]
async fn application_name_may_be_in_another_encoding() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let request = [
        encode(r"Start 3.0 | user=a | database=postgres | application_name=caf\xe9"),
        script::message(b"X", &[]),
    ]
    .concat();
    let responses = converse(gateway.address, &request).await;
    assert!(responses.last().is_some_and(|last| last.starts_with('Z')), "{responses:?}");
}

#[tokio::test]
async fn bad_first_messages_are_refused() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    for (line, state) in [
        (r"Bytes GET / HTTP/1.1\x0d\x0a\x0d\x0a", "08P01"),
        (r"Bytes \x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "08P01"),
        (r"Bytes \x00\x00\x00\x00\x00\x00\x00\x00", "08P01"),
        (r"Bytes \x00\x00\x00\x04\x00\x03\x00\x00", "08P01"),
        (r"Bytes \x00\x10\x00\x00\x00\x03\x00\x00", "08P01"),
        ("Start 2.0 | user=a", "0A000"),
        (r"Start 3.0 | user=\xff", "22021"),
        ("Start 3.0 | user=a", "3D000"),
        ("Start 3.0 | user=a | database=postgres | client_encoding=LATIN1", "0A000"),
        ("Start 3.0 | user=a | database=postgres | replication=database", "0A000"),
    ] {
        let responses = converse(gateway.address, &encode(line)).await;
        assert_eq!(responses.last(), Some(&format!("E FATAL {state}")), "{line}");
    }
}

#[tokio::test]
async fn damaged_messages_never_end_a_connection_without_a_word() {
    let (_cluster, gateway) = Gateway::with_node(&[]).await;
    let lines = [
        r"Parse s | SELECT $1, $2 | 23 25",
        r"Bind p | s | \x00\x00\x00\x01 a | 1 0 | 1",
        "Describe P | p",
        "Execute p | 1",
    ];
    let mut request = encode(START);
    let mut batches = 0;
    for (position, line) in lines.iter().enumerate() {
        let whole = encode(line);
        let (kind, body) = (&whole[..1], &whole[5..]);
        for at in 0..body.len() {
            let changed = [0, 0x7f, 0xff].map(|byte| [&body[..at], &[byte], &body[at + 1..]].concat());
            for body in changed.iter().map(Vec::as_slice).chain([&body[..at]]) {
                let (before, after) = (encode_all(&lines[..position]), encode_all(&lines[position + 1..]));
                request.extend(
                    [encode("Close S | s"), before, script::message(kind, body), after, encode("Sync")]
                        .concat(),
                );
                batches += 1;
            }
        }
    }
    let responses = after_start(converse(gateway.address, &request).await);
    assert_eq!(responses.iter().filter(|line| *line == "Z I").count(), batches);
    assert!(!responses.contains(&"E ERROR XX000".to_owned()));
}
