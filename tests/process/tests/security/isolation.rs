//! What a client sees does not depend on keys, sessions and holds of others.

use std::fs;

use bytes::Bytes;
use proto::v1::condition::Test;
use proto::v1::kv_client::KvClient;
use proto::v1::operation::Kind;
use proto::v1::*;
use rand::prelude::*;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::security::site::{Site, get};

const INSIDE: [&[u8]; 5] = [b"app/", b"app/\0", b"app/a", b"app/b", b"app/\xff"];
/// Includes the closest neighbours on both sides.
const OUTSIDE: [&[u8]; 7] = [b"\0", b"app", b"app.\xff", b"app0", b"app0\0", b"bank/a", b"\xff"];

fn key(random: &mut StdRng) -> Bytes {
    Bytes::from_static(match random.random_range(0..10) {
        0 => b"",
        1 => b"app0",
        2 | 3 => OUTSIDE.choose(random).unwrap(),
        _ => INSIDE.choose(random).unwrap(),
    })
}

/// Makes a random call, and returns all of its answer except for timestamps.
async fn random_call(kv: &mut KvClient<Channel>, random: &mut StdRng) -> Result<String, Status> {
    let (key, end, tested) = (key(random), key(random), key(random));
    let (value, test) = (Bytes::from(vec![random.random()]), Some(Test::Exists(random.random())));
    let shown = |failure: Option<ConditionFailure>| {
        format!("{:?}", failure.map(|failure| failure.current.map(|found| found.value)))
    };
    Ok(match random.random_range(0..10) {
        0 => format!(
            "{:?}",
            kv.get(GetRequest { key, ..Default::default() })
                .await?
                .into_inner()
                .value
                .map(|found| found.value)
        ),
        1 | 2 => kv.put(PutRequest { key, value, ..Default::default() }).await.map(|_| String::new())?,
        3 => kv.delete(DeleteRequest { key, ..Default::default() }).await?.into_inner().deleted.to_string(),
        4 => kv
            .delete_range(DeleteRangeRequest { start: key, end, ..Default::default() })
            .await?
            .into_inner()
            .deleted
            .to_string(),
        5 => {
            let condition = Some(Condition { key: Bytes::new(), test });
            shown(
                kv.conditional_put(ConditionalPutRequest { key, value, condition, ..Default::default() })
                    .await?
                    .into_inner()
                    .failure,
            )
        }
        6 => {
            let kind = match random.random_range(0..3) {
                0 => Kind::Put(PutOperation { key, value }),
                1 => Kind::PutWithTtl(PutWithTtlOperation { key, value, ttl_millis: 3_600_000 }),
                _ => Kind::DeleteRange(DeleteRangeOperation { start: key, end }),
            };
            let (conditions, operations) =
                (vec![Condition { key: tested, test }], vec![Operation { kind: Some(kind) }]);
            let written =
                kv.write(WriteRequest { conditions, operations, ..Default::default() }).await?.into_inner();
            format!("{} {}", written.deleted, shown(written.failure))
        }
        _ => {
            let (reverse, limit) = (random.random(), random.random_range(0..3));
            let page = kv
                .scan(ScanRequest { start: key, end, reverse, limit, ..Default::default() })
                .await?
                .into_inner();
            let rows: Vec<_> = page.rows.into_iter().map(|row| (row.key, row.value)).collect();
            format!("{rows:?} {:?}", page.resume)
        }
    })
}

/// Two clusters differ only in keys outside the client's prefix, and get the same calls.
#[tokio::test]
async fn no_sequence_of_calls_depends_on_keys_outside_the_prefixes() {
    let flags = ["--delete-range-keys=2"];
    let (empty, full) = tokio::join!(Site::enforced(1, &flags), Site::enforced(1, &flags));
    let mut administrator = full.cluster.node(1).kv();
    for key in OUTSIDE {
        administrator
            .put(PutRequest { key: key.into(), value: "secret".into(), ..Default::default() })
            .await
            .unwrap();
    }
    let seed = rand::random();
    let mut worlds = [&empty, &full].map(|site| (site.kv(1, "app"), StdRng::seed_from_u64(seed)));
    let mut answered = 0;
    for step in 0..3_000 {
        let mut answers = Vec::new();
        for (kv, random) in &mut worlds {
            answers.push(
                random_call(kv, random)
                    .await
                    .map_err(|status| (status.code(), Bytes::copy_from_slice(status.details()))),
            );
        }
        assert_eq!(answers[0], answers[1], "seed {seed}, step {step}");
        answered += usize::from(answers[0].is_ok());
    }
    assert!((500..2_500).contains(&answered), "{answered}");
    let rows = administrator.scan(ScanRequest::default()).await.unwrap().into_inner().rows;
    assert_eq!(rows.iter().filter(|row| row.value == "secret").count(), OUTSIDE.len());
}

#[tokio::test]
async fn sessions_and_holds_belong_to_their_callers_on_every_node() {
    let site = Site::enforced(3, &[]).await;
    let mut bank = site.kv(site.cluster.leader().await.node % 3 + 1, "bank");
    let session = bank.open_session(OpenSessionRequest::default()).await.unwrap().into_inner().session;
    let hold = HoldRequest { timestamp: session, duration_millis: 60_000, ..Default::default() };
    let release =
        ReleaseHoldRequest { hold: bank.hold(hold).await.unwrap().into_inner().hold, ..Default::default() };
    let attempt = Some(Attempt { session, number: 1, ..Default::default() });
    let put = |key: &'static str| PutRequest { key: key.into(), attempt, ..Default::default() };
    let settle = SettleRequest { attempt, ..Default::default() };
    bank.put(put("bank/a")).await.unwrap();
    for node in 1..=3 {
        let mut app = site.kv(node, "app");
        let refused = [
            app.settle(settle.clone()).await.unwrap_err(),
            app.close_session(CloseSessionRequest { session, ..Default::default() }).await.unwrap_err(),
            app.release_hold(release.clone()).await.unwrap_err(),
        ];
        assert_eq!(refused.map(|status| status.code()), [Code::PermissionDenied; 3]);
        assert!(app.put(put("app/a")).await.unwrap_err().message().contains("open a new session"));
        assert_eq!(app.get(get("app/a")).await.unwrap().into_inner().value, None);
        for mut kv in [site.kv(node, "bank"), site.cluster.node(node).kv()] {
            assert!(kv.settle(settle.clone()).await.unwrap().into_inner().answer.is_some());
        }
    }
    bank.release_hold(release).await.unwrap();
}

#[tokio::test]
async fn the_library_explains_a_wrong_token() {
    let site = Site::enforced(1, &[]).await;
    let file = site.path("token");
    fs::write(&file, site.issuer.token(0, &[])).unwrap();
    let plain = site.client().token_file(&file).connect().await.unwrap_err();
    assert!(plain.to_string().contains("only sent over TLS"), "{plain}");
    let client = site.client().tls(site.tls()).token_file(&file).connect().await.unwrap();
    let refused = client.put("app/k", "v").await.unwrap_err();
    assert!(
        matches!(&refused, kvcluster::Error::Denied { message } if message.contains("expired")),
        "{refused}"
    );
}
