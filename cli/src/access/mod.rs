//! Commands that show, explain and change who may do what.

mod file;
mod show;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use ::access::{Caller, Missing, Need, Rules, check_spaces, check_subject, stage};
use admin_client::{Dialer, Node, leader, leader_now};
use clap::{Args, Subcommand};
use proto::admin::v1::{
    GetPolicyRequest, GetPolicyResponse, MemberTls, Policy, SecurityStatus, SetPolicyRequest, StoredPolicy,
    TlsMode, Verb,
};
use tonic::Code;

use crate::connection::Endpoints;
use crate::failure::{Failure, NO, change_failure, read_failure};
use crate::output::{Format, Object, print};
use crate::retry::while_unavailable;

#[derive(Args, Debug)]
pub struct AccessArgs {
    #[command(flatten)]
    pub endpoints: Endpoints,
    #[command(subcommand)]
    command: Option<AccessCommand>,
}

#[derive(Subcommand, Debug)]
enum AccessCommand {
    /// Show the modes, the grants, the calls that lacked a right, and callers without TLS (the default)
    Show,
    /// Say whether a caller has a right, and by which grant; the exit code is 1 if it does not
    Explain {
        /// certificate:CN=NAME, serviceaccount:NAMESPACE/NAME or anonymous
        caller: String,
        /// read, write, etcd-read, etcd-write or admin
        #[arg(value_parser = file::verb)]
        verb: Verb,
        /// The key; not needed for admin
        #[arg(allow_negative_numbers = true)]
        key: Option<String>,
    },
    /// Set modes and grants from a file, and wait until they are in effect; safe to repeat
    #[command(after_help = file::SYNTAX)]
    Apply {
        /// The file; `-` reads standard input
        file: PathBuf,
    },
}

pub async fn run(args: AccessArgs, dialer: &Dialer, format: Format) -> Result<ExitCode, Failure> {
    let endpoints = &args.endpoints.list;
    match args.command.unwrap_or(AccessCommand::Show) {
        AccessCommand::Show => show::show(endpoints, dialer, format).await?,
        AccessCommand::Apply { file } => apply(endpoints, dialer, format, &file).await?,
        AccessCommand::Explain { caller, verb, key } => {
            check_subject(&caller)
                .and(check_spaces(&caller))
                .map_err(|error| Failure::Usage(error.to_string()))?;
            let key = key.map(|key| crate::bytes::parse(&key, format.hex)).transpose()?;
            let need = match (verb, &key) {
                (Verb::Admin, _) => Need::ADMIN,
                (_, Some(key)) => Need::Key(verb, key),
                (_, None) => return Err(Failure::Usage("name the key after the verb".to_owned())),
            };
            let caller = Caller::named(&caller).unwrap_or(Caller::Anonymous);
            return explain(&mut leader(endpoints, dialer).await?.0, format, &caller, need).await;
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn get_policy(node: &mut Node) -> Result<GetPolicyResponse, Failure> {
    Ok(node.security.get_policy(GetPolicyRequest {}).await.map_err(read_failure)?.into_inner())
}

async fn policy_of(node: &mut Node) -> Result<(Policy, SecurityStatus), Failure> {
    let response = get_policy(node).await?;
    Ok((response.policy.unwrap_or_default(), response.status.unwrap_or_default()))
}

async fn explain(
    leader: &mut Node,
    format: Format,
    caller: &Caller,
    need: Need<'_>,
) -> Result<ExitCode, Failure> {
    let (policy, status) = policy_of(leader).await?;
    let rules = Rules::new(
        status.policy_version,
        StoredPolicy { policy: Some(policy), member_tls: status.member_tls },
    );
    let grant = rules.grant(caller, need);
    let is_enforced = status.access_enforced || need == Need::ADMIN && status.certified_node > 0;
    let object =
        Object::default().with("granted", grant.is_some()).with("grant", grant).with("enforced", is_enforced);
    print(format, object, || match grant {
        Some(grant) => format!("yes, by the grant {grant:?}"),
        None if is_enforced => format!("no, {}", Missing::new(caller, need)),
        None => "no grant allows it, but access is not enforced".to_owned(),
    })?;
    Ok(if grant.is_some() { ExitCode::SUCCESS } else { NO.into() })
}

async fn apply(endpoints: &[String], dialer: &Dialer, format: Format, path: &Path) -> Result<(), Failure> {
    let changes = file::read(path)?;
    let set = async || {
        let (mut node, _) = leader_now(endpoints, dialer).await?;
        let found = get_policy(&mut node).await?;
        let policy = changes.applied_to(found.policy.unwrap_or_default())?;
        if policy.max_token_seconds() > 0 && !found.limits_tokens {
            return Err(Failure::Refused("the leader cannot limit tokens: upgrade all members first".into()));
        }
        let replaces = found.status.unwrap_or_default().policy_version;
        let request = SetPolicyRequest { policy: Some(policy.clone()), replaces };
        match node.security.set_policy(request).await {
            Ok(_) => Ok(policy),
            // The leader has refused for now, for example because it has just moved to another stage of TLS.
            Err(status) if status.code() == Code::Unavailable && !status.details().is_empty() => {
                Err(Failure::Unavailable(status.message().to_owned()))
            }
            Err(status) => Err(change_failure(status)),
        }
    };
    let policy = while_unavailable(dialer.timeout, set).await?;
    let in_effect = async || {
        let (_, status) = policy_of(&mut leader_now(endpoints, dialer).await?.0).await?;
        if is_in_effect(&policy, &status) {
            return Ok(());
        }
        let why = Some(status.waiting_for).filter(|why| !why.is_empty());
        Err(Failure::Unavailable(why.unwrap_or_else(|| "the members are still changing over".to_owned())))
    };
    while_unavailable(dialer.timeout, in_effect).await.map_err(|failure| {
        Failure::Unknown(format!("the policy is stored, but its modes are not in effect yet: {failure}. `kvctl access` shows when they are"))
    })?;
    Ok(print(format, Object::default().with("grants", policy.grants.len()), || {
        "the policy is in effect".to_owned()
    })?)
}

fn is_in_effect(policy: &Policy, status: &SecurityStatus) -> bool {
    let needs_enforcing = policy.access() == proto::admin::v1::AccessMode::Enforced;
    match stage::wanted(policy) {
        MemberTls::Unused => status.member_tls() == MemberTls::Unused,
        // Permissive promises nothing while a member has no certificate.
        _ => {
            (status.access_enforced || !needs_enforcing)
                && (status.tls_required || policy.tls() != TlsMode::Required)
        }
    }
}
