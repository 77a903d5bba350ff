//! The KvBackupSchedule resource: backups and trial restores at regular times.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::backup::{Interval, id_rule, rate_rule};
use super::destination::Destination;

/// When to take backups, and how long to keep them.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "kvcluster.dev",
    version = "v1alpha1",
    kind = "KvBackupSchedule",
    plural = "kvbackupschedules",
    shortname = "kvbs",
    namespaced,
    doc = "Backs up a KvCluster at regular times. Deleting it deletes no data.",
    status = "KvBackupScheduleStatus",
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.cluster"),
    printcolumn(name = "State", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason"),
    printcolumn(name = "Newest", type_ = "date", json_path = ".status.newest"),
    printcolumn(name = "Verified", type_ = "date", json_path = ".status.verified"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    validation = Rule::new("size(self.metadata.name) <= 40 && !self.metadata.name.contains('.')").message(
        "the name of a KvBackupSchedule can have at most 40 characters and no dot, because its Jobs are named after it"
    )
)]
#[x_kube(
    validation = Rule::new("!(has(self.changes) && has(self.log) && self.log)")
        .message("set either changes or log: the log takes the changes all the time"),
    validation = Rule::new("has(self.trials) || !has(self.maxTrialAge)").message("maxTrialAge needs trials")
)]
#[serde(rename_all = "camelCase")]
pub struct KvBackupScheduleSpec {
    /// Name of the KvCluster, in the same namespace.
    #[schemars(length(min = 1, max = 40))]
    #[x_kube(validation = Rule::new("self == oldSelf").message("cluster cannot be changed: create another schedule"))]
    pub cluster: String,

    /// The bucket to write to.
    pub place: Destination,

    /// This cluster's id, to back it up although the destination has an earlier cluster of this name that it was not
    /// restored from. The condition Ready names the id when it is needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[x_kube(validation = id_rule("besideOthers"))]
    pub beside_others: Option<String>,

    /// When to take a full copy: a CronJob's schedule in UTC, as in `0 2 * * 0` or `@weekly`.
    #[schemars(length(max = 128))]
    #[x_kube(validation = cron_rule(), validation = date_rule())]
    pub bases: String,

    /// When to take the changes, at least twice a day. Default: `30 * * * *`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    #[x_kube(validation = cron_rule(), validation = date_rule())]
    pub changes: Option<String>,

    /// Takes the changes every 10 s instead, in a Deployment. The status follows every 5 minutes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub log: bool,

    /// When to prove the newest base by a trial restore. Default: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    #[x_kube(validation = cron_rule(), validation = date_rule())]
    pub trials: Option<String>,

    /// How long every moment stays restorable, as in `30d`. Default: for ever. Schedules of one cluster
    /// that share a destination all follow the longest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(
        // Somebody who writes 6m may well mean months.
        validation = Rule::new("self.matches('^[1-9][0-9]{0,4}[hd]$')")
            .message("keepFor must be a number of hours or days, as in 12h or 30d")
    )]
    pub keep_for: Option<String>,

    /// Maximum rate at which keys and values are read. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = rate_rule())]
    pub bytes_per_second: Option<u64>,

    /// Age of the newest restorable moment at which Ready turns false and an alert fires. Default: 2 hours more than
    /// the longest pause between runs and at least `3h`, or `30m` with `log`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(validation = age_rule())]
    pub max_age: Option<String>,

    /// Age of the last successful trial at which an alert fires. Default: a day more than the longest pause between
    /// trials, and at least `8d`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8))]
    #[x_kube(validation = age_rule())]
    pub max_trial_age: Option<String>,

    /// Starts no more runs, and stops the log. A pause of more than three days leaves a gap.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

/// The operator checks the values of the fields.
fn cron_rule() -> kube::core::Rule {
    let macros = "@(yearly|annually|monthly|weekly|daily|midnight|hourly|every ([0-9.]+(h|m|s|ms))+)";
    let fields = "[-0-9*?,/]+([[:space:]]+[-0-9A-Za-z*?,/]+){4}";
    kube::core::Rule::new(format!("self.trim().matches('^({macros}|{fields})$')")).message(
        "a schedule needs five cron fields (minute, hour, day, month, weekday) in UTC, as in \"0 2 * * *\", or a \
         macro such as @daily",
    )
}

/// Refuses the days that their months lack, as people write them. The operator finds the other spellings.
fn date_rule() -> kube::core::Rule {
    let (gap, short) = ("[[:space:]]+", "0?[2469]|11|feb|apr|jun|sep|nov");
    let dates = format!("3[01]([-,]3[01])*{gap}(0?2|feb)|31{gap}({short})(,({short}))*");
    kube::core::Rule::new(format!(
        "!self.trim().matches('(?i)^([^[:space:]]+{gap}){{2}}({dates}){gap}[*?]$')"
    ))
    .message("a schedule must not name a day that its months do not have, because it would never run")
}

fn age_rule() -> kube::core::Rule {
    kube::core::Rule::new("self.matches('^[1-9][0-9]{0,4}[mhd]$')")
        .message("an age must be a number of minutes, hours or days, as in 30m, 3h or 8d")
}

/// What the destination holds of the cluster, as the last successful run has read it.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct KvBackupScheduleStatus {
    /// Ready says whether this cluster has a recent backup and the last runs have succeeded, or why not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,

    /// The destination that the other fields describe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<String>,

    /// The id of the cluster that they describe. A restore or a recovery gives the cluster a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,

    /// When the destination or the cluster last changed, so that the earlier backups no longer counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,

    /// When the destination was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_at: Option<Time>,

    /// The 16 newest intervals that can be restored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restorable: Vec<Interval>,

    /// The newest moment in these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest: Option<Time>,

    /// When a trial restore last succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified: Option<Time>,

    /// The end of the last gap, in which nothing can be restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_gap: Option<Time>,

    /// Whether the latest state is ambiguous, as when copies of the cluster have written to the destination.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forked: bool,

    /// How the last attempt of each kind of run has ended, even if its Job is gone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub last_runs: Vec<LastRun>,

    /// Why the last run could not delete the backups that are no longer needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prune_error: Option<String>,
}

/// An attempt of a run.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, PartialEq)]
pub struct LastRun {
    /// Its kind: base, changes, trial or list.
    pub run: String,
    /// When it began.
    pub started: Time,
    /// A hash of its settings. A run that has failed is repeated at once when they change.
    pub inputs: String,
    /// Why it has failed. Absent if it has succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}
