//! A cluster with certificates, and the credentials of its callers.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kvcluster::{Builder, Client, Tls};
use proto::admin::v1::*;
use proto::v1::GetRequest;
use proto::v1::kv_client::KvClient;
use tempfile::TempDir;
use testing::{Cluster, Issuer, Options, wait_until};
use time::{Duration, OffsetDateTime};
use tls::certificates::{Folder, Purpose};
use tonic::transport::Channel;

pub const HOUR: Duration = Duration::hours(1);

/// These tests expect no election, even on a busy machine.
const PATIENT: &str = "--election-timeout=3s";

pub struct Site {
    pub cluster: Cluster,
    pub issuer: Issuer,
    folder: TempDir,
}

/// Returns the time after this many seconds, as tokens state it.
pub fn after(seconds: i64) -> i64 {
    OffsetDateTime::now_utc().unix_timestamp() + seconds
}

pub fn get(key: &'static str) -> GetRequest {
    GetRequest { key: key.into(), ..GetRequest::default() }
}

pub fn member(node: u64) -> Purpose {
    Purpose::Member { node, names: vec!["127.0.0.1".into()] }
}

pub fn channel(address: SocketAddr, tls: Option<&Tls>) -> Channel {
    let tls = tls.map(|tls| Arc::new(tls::Client::new(tls.clone()).unwrap()));
    tls::channel(Channel::from_shared(format!("http://{address}")).unwrap(), tls.as_ref())
}

/// Replaces a file in one step, as Kubernetes does.
pub fn replace(path: &Path, content: impl AsRef<[u8]>) {
    fs::write(path.with_extension("next"), content).unwrap();
    fs::rename(path.with_extension("next"), path).unwrap();
}

impl Site {
    /// Starts members with certificates of the authority "own", who also accept clients of the authority "company".
    pub async fn start(voters: usize, flags: &[&str]) -> Self {
        let folder = TempDir::new().unwrap();
        let company = Folder::make(&folder.path().join("company"), &["company.test".into()], HOUR).unwrap();
        let trust = format!("--tls-client-ca-file={}", company.authority.display());
        let flags = flags.iter().map(ToString::to_string).chain([trust, PATIENT.into()]).collect();
        let options =
            Options { flags, authority: Some(folder.path().join("own")), etcd: true, ..Options::default() };
        Self { cluster: Cluster::start(voters, options).await, issuer: Issuer::new("key"), folder }
    }

    pub async fn enforced(voters: usize, flags: &[&str]) -> Self {
        let site = Self::start(voters, flags).await;
        site.apply(site.policy(TlsMode::Permissive, AccessMode::Enforced)).await;
        site
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns TLS without a certificate.
    pub fn tls(&self) -> Tls {
        Tls::new().authorities(self.path("own/ca.crt"))
    }

    /// Makes or renews a certificate.
    pub fn certify(&self, authority: &str, name: &str, purpose: &Purpose, life: Duration) -> Tls {
        let files = Folder::issue(&self.path(authority), name, purpose, life).unwrap();
        self.tls().identity(files.certificate, files.key)
    }

    /// Connects to a node as the client with this name.
    pub fn kv(&self, node: u64, name: &str) -> KvClient<Channel> {
        let tls = self.certify("own", name, &Purpose::Client, HOUR);
        KvClient::new(channel(self.cluster.node(node).client_address(), Some(&tls)))
    }

    pub fn client(&self) -> Builder {
        Client::builder(self.cluster.nodes.iter().map(|node| node.client_address().to_string()))
    }

    pub fn policy(&self, tls: TlsMode, access: AccessMode) -> Policy {
        let grant = |name: &str, verbs: &[Verb]| Grant {
            name: name.into(),
            subjects: vec![format!("certificate:CN={name}"), format!("serviceaccount:data/{name}")],
            prefixes: vec![format!("{name}/").into()],
            verbs: verbs.iter().map(|verb| i32::from(*verb)).collect(),
        };
        let both = [Verb::Read, Verb::Write];
        let grants = vec![grant("app", &both), grant("bank", &both), grant("ops", &[Verb::Admin])];
        Policy {
            tls: tls.into(),
            access: access.into(),
            grants,
            token_issuer: Some(self.issuer.public()),
            audit: true,
            ..Policy::default()
        }
    }

    /// Sets a policy on the leader.
    pub async fn set(&self, leader: u64, policy: &Policy) {
        wait_until("the policy is set", async || {
            let leader = self.cluster.node(leader);
            let replaces = leader.status().await?.security?.policy_version;
            leader
                .security()
                .set_policy(SetPolicyRequest { policy: Some(policy.clone()), replaces })
                .await
                .ok()
        })
        .await;
    }

    /// Sets a policy, and waits until it is in effect on all nodes.
    pub async fn apply(&self, policy: Policy) {
        self.set(self.cluster.leader().await.node, &policy).await;
        for node in &self.cluster.nodes {
            wait_until("the policy is in effect", async || {
                let found = node.security().get_policy(GetPolicyRequest {}).await.ok()?.into_inner();
                node.kv().get(get("any")).await.ok()?;
                (found.policy? == policy && found.status?.member_tls() == access::stage::wanted(&policy))
                    .then_some(())
            })
            .await;
        }
    }

    /// Adds a member with the next id, and removes it again.
    pub async fn add_and_remove(&mut self) {
        self.cluster.add_process().await;
        self.add_learner().await.unwrap();
        let leader = self.cluster.leader().await;
        let removal =
            MemberRequest { planned_on: leader.configuration_at, node: self.cluster.nodes.len() as u64 };
        self.cluster.node(leader.node).admin().remove(removal).await.unwrap();
    }

    /// Adds the process that was started last as a learner.
    pub async fn add_learner(&self) -> Result<u64, tonic::Status> {
        let new = self.cluster.nodes.last().unwrap().status().await.unwrap();
        self.cluster.add_learner(new).await
    }
}
