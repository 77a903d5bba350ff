//! The file that `kvctl access apply` reads.

use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;

use ::access::{check_policy, check_spaces};
use proto::admin::v1::{AccessMode, Grant, Policy, TlsMode, TokenIssuer, Verb};
use serde::Deserialize;
use serde_yaml::{Deserializer, Value};

use crate::bytes::parse;
use crate::data::contents;
use crate::failure::Failure;

pub const SYNTAX: &str = "\
The file is in YAML or JSON. Whatever it leaves out stays as it is; a list of grants replaces all earlier ones.

  tls: required                  # off, permissive or required
  access: enforced               # open, report or enforced
  audit: true                    # log administrative calls
  maxTokenLifetime: 24h          # refuse tokens that were issued for longer; null: no limit
  grants:
    - name: shop
      subjects: [\"certificate:CN=shop\"]
      prefixes: [shop/]          # \"\" covers all keys; hexPrefixes takes hexadecimal digits
      verbs: [read, write]       # or etcd-read, etcd-write, admin

Grants can also be KvAccess objects, separated by `---`. On Kubernetes, apply those with kubectl instead: the operator
overwrites what this command sets.";

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Changes {
    tls: Option<String>,
    access: Option<String>,
    audit: Option<bool>,
    /// `Some(None)`: the field is there, but all of its entries were deleted.
    #[serde(default, deserialize_with = "present")]
    grants: Option<Option<Vec<WrittenGrant>>>,
    #[serde(default, deserialize_with = "present")]
    token_issuer: Option<Option<WrittenIssuer>>,
    #[serde(default, deserialize_with = "present")]
    max_token_lifetime: Option<Option<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct WrittenGrant {
    #[serde(default)]
    name: String,
    /// Only in a KvAccess.
    cluster: Option<String>,
    subjects: Vec<String>,
    /// An entry that was left blank is `None`, and must not be taken for the empty prefix.
    #[serde(default)]
    prefixes: Vec<Option<String>>,
    #[serde(default)]
    hex_prefixes: Vec<Option<String>>,
    verbs: Vec<String>,
}

#[derive(Deserialize, Clone)]
#[serde(deny_unknown_fields)]
struct WrittenIssuer {
    issuer: String,
    audience: String,
    keys: String,
}

/// A Kubernetes object.
#[derive(Deserialize)]
struct KvAccess {
    metadata: Metadata,
    spec: WrittenGrant,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
}

fn present<'de, D: serde::Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

/// Parses one of some words in any letter case.
fn one_of<T: Copy, const N: usize>(text: &str, choices: [(&str, T); N]) -> Result<T, String> {
    let names = choices.map(|(name, _)| name);
    let (others, last) = (names[..N - 1].join(", "), names[N - 1]);
    let found = choices.iter().find(|(name, _)| name.eq_ignore_ascii_case(text.trim()));
    found.map(|(_, value)| *value).ok_or_else(|| format!("{text:?} is not {others} or {last}"))
}

pub fn verb(text: &str) -> Result<Verb, String> {
    let verbs = [Verb::Read, Verb::Write, Verb::EtcdRead, Verb::EtcdWrite, Verb::Admin];
    one_of(text, verbs.map(|verb| (::access::verb_name(verb), verb)))
}

pub fn tls_name(mode: TlsMode) -> &'static str {
    match mode {
        TlsMode::Off => "off",
        TlsMode::Unspecified | TlsMode::Permissive => "permissive",
        TlsMode::Required => "required",
    }
}

pub fn access_name(mode: AccessMode) -> &'static str {
    match mode {
        AccessMode::Unspecified | AccessMode::Open => "open",
        AccessMode::Report => "report",
        AccessMode::Enforced => "enforced",
    }
}

fn token_seconds(text: &str) -> Result<u32, Failure> {
    let wrong = |right: &str| Failure::Usage(format!("maxTokenLifetime is {text:?}: {right}"));
    match user_input::duration(text).map_err(|right| wrong(&right.to_string()))?.as_secs() {
        0 => Err(wrong("use at least 1s, or null for no limit")),
        seconds => Ok(u32::try_from(seconds).unwrap_or(u32::MAX)),
    }
}

/// Reads and checks a file.
pub fn read(path: &Path) -> Result<Changes, Failure> {
    let content = contents(path)?;
    let wrong = |problem: String| Failure::Usage(format!("{}: {problem}", path.display()));
    let text = user_input::file_text(&content).map_err(|error| wrong(error.to_string()))?;
    let changes = documents(&text).map_err(|error| wrong(user_input::explain_yaml(&text, error)))?;
    changes.applied_to(Policy::default()).map_err(|error| wrong(error.to_string()))?;
    Ok(changes)
}

/// Combines the documents of a file.
fn documents(text: &str) -> Result<Changes, Box<dyn Error>> {
    const OTHER: &str = "this is not a policy or a KvAccess: see `kvctl access apply --help`";
    let (mut changes, mut objects): (Option<Changes>, Vec<WrittenGrant>) = (None, Vec::new());
    // Each is parsed twice, because errors only have line numbers if they come straight from the text.
    for (untyped, document) in Deserializer::from_str(text).zip(Deserializer::from_str(text)) {
        match Value::deserialize(untyped)? {
            Value::Null => {}
            value if value["kind"] == "KvAccess" => {
                let KvAccess { metadata, spec } = KvAccess::deserialize(document)?;
                objects.push(WrittenGrant { name: metadata.name, ..spec });
            }
            // The parser would quote a single text, which may be a key or a token.
            value if !value.is_mapping() || !value["kind"].is_null() => return Err(OTHER.into()),
            _ if changes.is_some() => {
                return Err("only one document can have modes and a list of grants".into());
            }
            _ => changes = Some(Changes::deserialize(document)?),
        }
    }
    if objects.is_empty() {
        return Ok(changes.ok_or(OTHER)?);
    }
    if objects.iter().filter_map(|grant| grant.cluster.as_ref()).collect::<BTreeSet<_>>().len() > 1 {
        return Err("the KvAccess objects are for different clusters: put them into separate files".into());
    }
    let mut changes = changes.unwrap_or_default();
    changes.grants.get_or_insert_default().get_or_insert_default().extend(objects);
    Ok(changes)
}

impl Changes {
    pub fn applied_to(&self, mut policy: Policy) -> Result<Policy, Failure> {
        if let Some(text) = &self.tls {
            let modes =
                [TlsMode::Off, TlsMode::Permissive, TlsMode::Required].map(|mode| (tls_name(mode), mode));
            policy.set_tls(one_of(text, modes).map_err(Failure::Usage)?);
        }
        if let Some(text) = &self.access {
            let modes = [AccessMode::Open, AccessMode::Report, AccessMode::Enforced]
                .map(|mode| (access_name(mode), mode));
            policy.set_access(one_of(text, modes).map_err(Failure::Usage)?);
        }
        policy.audit = self.audit.unwrap_or(policy.audit);
        if let Some(grants) = &self.grants {
            policy.grants = grants.iter().flatten().map(WrittenGrant::parse).collect::<Result<_, _>>()?;
        }
        if let Some(written) = self.token_issuer.clone() {
            policy.token_issuer = written.map(|WrittenIssuer { issuer, audience, keys }| TokenIssuer {
                issuer: issuer.trim().to_owned(),
                audience: audience.trim().to_owned(),
                keys,
            });
        }
        if let Some(written) = &self.max_token_lifetime {
            policy.max_token_seconds = Some(written.as_deref().map_or(Ok(0), token_seconds)?);
        }
        check_policy(&policy).map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(policy)
    }
}

impl WrittenGrant {
    fn parse(&self) -> Result<Grant, Failure> {
        for subject in &self.subjects {
            check_spaces(subject).map_err(|error| Failure::Usage(error.to_string()))?;
        }
        let blank = || {
            Failure::Usage(format!("grant {:?} has a blank prefix: write \"\" to cover all keys", self.name))
        };
        let prefix = |text: &Option<String>, hex| parse(text.as_deref().ok_or_else(blank)?, hex);
        let texts = self.prefixes.iter().map(|text| prefix(text, false));
        let prefixes = texts.chain(self.hex_prefixes.iter().map(|digits| prefix(digits, true)));
        let verbs = self.verbs.iter().map(|text| verb(text).map(i32::from).map_err(Failure::Usage));
        Ok(Grant {
            name: self.name.clone(),
            subjects: self.subjects.clone(),
            prefixes: prefixes.collect::<Result<_, _>>()?,
            verbs: verbs.collect::<Result<_, _>>()?,
        })
    }
}
