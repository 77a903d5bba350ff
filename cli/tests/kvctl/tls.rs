use testing::{Cluster, Options, wait_until};

use crate::{Printed, healthy, kvctl};

/// Starts a cluster whose nodes have a certificate that `kvctl certs` has made in `folder`.
async fn with_certificates(folder: &str, mode: &str) -> Cluster {
    let made = kvctl(&[], &["certs", folder]);
    assert!(made.success().contains("127.0.0.1"), "{made:?}");
    let flags = [
        "--tls-cert-file",
        &format!("{folder}/tls.crt"),
        "--tls-key-file",
        &format!("{folder}/tls.key"),
        "--tls-mode",
        mode,
    ];
    let flags = flags.map(str::to_owned).into();
    Cluster::start(3, Options { flags, ..Options::default() }).await
}

#[tokio::test]
async fn clients_choose_tls_unless_it_is_required() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path().to_str().unwrap();
    let ca = format!("{folder}/ca.crt");
    let secure = ["--tls-ca-file", &ca];
    for mode in ["permissive", "required"] {
        let cluster = with_certificates(folder, mode).await;
        let run = |arguments: &[&str]| kvctl(&cluster.nodes, arguments);
        run(&[&secure[..], &["put", "k", "v"]].concat()).success();
        assert_eq!(run(&[&secure[..], &["get", "k"]].concat()).success(), "v");
        assert_eq!(healthy(&cluster.nodes, &secure).await.success().matches("127.0.0.1").count(), 3);
        let plain = run(&["--timeout", "1s", "get", "k"]);
        match mode {
            "permissive" => assert_eq!(plain.success(), "v"),
            _ => assert_eq!(plain.code, 3, "{plain:?}"),
        }
        // The system does not trust this authority.
        let stranger = run(&["--timeout", "1s", "--tls", "get", "k"]);
        assert!(stranger.code == 3 && stranger.errors.contains("certificate"), "{stranger:?}");
        assert!(!stranger.errors.contains("check that the node is running"), "{stranger:?}");
    }
}

#[tokio::test]
async fn a_refused_certificate_is_not_taken_for_a_node_that_is_down() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let options = Options { authority: Some(path("own").into()), ..Options::default() };
    let cluster = Cluster::start(1, options).await;
    let made = kvctl(&[], &["-o", "json", "certs", &path("other"), "--admin", "ann"]);
    let [certificate, key] =
        ["cert_file", "key_file"].map(|name| made.json(name).as_str().unwrap().to_owned());
    let flags = ["--timeout", "1s", "--tls-cert-file", &certificate, "--tls-key-file", &key];
    for (authority, cause) in
        [("own/ca.crt", "refuses this client"), ("other/ca.crt", "certificate of the server")]
    {
        for command in [&["get", "k"][..], &["status"], &["admin", "status"], &["ranges"]] {
            let run = || {
                kvctl(&cluster.nodes, &[&flags, &["--tls-ca-file", &path(authority)][..], command].concat())
            };
            let refused =
                wait_until("the cause is named", async || Some(run()).filter(|of| of.errors.contains(cause)))
                    .await;
            assert!(
                refused.code == 3 && !refused.errors.contains("check that the node is running"),
                "{refused:?}"
            );
        }
    }
}

#[tokio::test]
async fn a_renewed_certificate_is_used_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path().to_str().unwrap();
    let cluster = with_certificates(folder, "required").await;
    let ca = format!("{folder}/ca.crt");
    let named = |name: &str| -> Printed {
        kvctl(&cluster.nodes, &["--timeout", "1s", "--tls-ca-file", &ca, "--tls-name", name, "get", "k"])
    };
    assert!(named("kv.example").errors.contains("kv.example"));
    kvctl(&[], &["certs", folder, "kv.example"]).success();
    // The key has no value, which is exit code 1.
    wait_until("the new certificate is used", async || (named("kv.example").code == 1).then_some(())).await;
}

#[tokio::test]
async fn status_warns_before_certificates_expire() {
    let folder = tempfile::tempdir().unwrap();
    // It has been valid for ten minutes already, and no certificate outlives it.
    let authority = tls::certificates::Authority::new("kv", time::Duration::seconds(100)).unwrap();
    std::fs::write(folder.path().join("ca.crt"), &authority.pair().certificate).unwrap();
    std::fs::write(folder.path().join("ca.key"), &authority.pair().key).unwrap();
    let folder = folder.path().to_str().unwrap();
    assert!(kvctl(&[], &["certs", folder]).success().contains("only until its authority expires"));
    let cluster = with_certificates(folder, "permissive").await;
    let status = healthy(&cluster.nodes, &[]).await;
    assert!(
        status.success().contains("warning: node 3: its certificate for clients is only valid"),
        "{status:?}"
    );
}

#[test]
fn certificates_are_made_for_the_given_names() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path().to_str().unwrap();
    let wrong = kvctl(&[], &["certs", folder, "http://a"]);
    assert!(wrong.code == 2 && wrong.errors.contains("http://a"), "{wrong:?}");
    let listed = kvctl(&[], &["certs", folder, "a.example,b.example,", " c.example 10.0.0.1"]);
    assert!(listed.success().contains("for a.example, b.example, c.example, 10.0.0.1."), "{listed:?}");
    assert!(kvctl(&[], &["certs", folder, "--client", " app\r"]).success().contains("for CN=app."));
    for blank in [&[" ,"][..], &["--admin", " "]] {
        assert_eq!(kvctl(&[], &[&["certs", folder], blank].concat()).code, 2, "{blank:?}");
    }
    std::fs::remove_file(format!("{folder}/ca.key")).unwrap();
    let incomplete = kvctl(&[], &["certs", folder]);
    assert!(incomplete.code == 5 && incomplete.errors.contains("ca.key is missing"), "{incomplete:?}");
}

#[tokio::test]
async fn settings_can_stand_in_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let cluster = with_certificates(&path("tls"), "required").await;
    let run = |settings: &str, arguments: &[&str]| {
        std::fs::write(path("settings.yaml"), settings).unwrap();
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_kvctl"));
        let output = command.args(arguments).env("KVCTL_CONFIG", path("settings.yaml")).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    };
    let endpoints: Vec<String> = cluster.nodes.iter().map(|node| node.client_address().to_string()).collect();
    // Paths are relative to the file.
    let settings = format!("endpoints: [{}]\ntls-ca-file: tls/ca.crt\n", endpoints.join(", "));
    assert_eq!(run(&settings, &["put", "k", "v"]).0, 0);
    assert_eq!(run(&settings, &["get", "k"]).1, "v");
    let (code, _, errors) = run(&settings, &["--endpoints", "127.0.0.1:1", "--timeout", "1s", "get", "k"]);
    assert!(code == 3 && errors.contains("127.0.0.1:1 "), "flags take precedence: {errors}");
    let (code, _, errors) = run("endpoint: a", &["get", "k"]);
    assert!(
        code == 2 && errors.contains("no setting \"endpoint\"; there are endpoints, timeout"),
        "{errors}"
    );
    let (code, _, errors) = run("tls_cert_file: x", &["get", "k"]);
    assert!(code == 2 && errors.contains("--tls-key-file"), "{errors}");
}
