//! Metrics for each KvBackupSchedule. They are times, so that their age grows even if nothing runs.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::gauge::ConstGauge;

use super::ClusterKey;

/// The state of a schedule. Times are in seconds since 1970, and ages in seconds.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ScheduleSample {
    /// The name of its KvCluster.
    pub cluster: String,
    /// The newest restorable moment.
    pub newest: i64,
    /// The age at which that is overdue.
    pub max_age: i64,
    /// The last successful trial. `None` if the schedule has no trials.
    pub verified: Option<i64>,
    /// The age at which that is overdue.
    pub max_trial_age: Option<i64>,
    /// The end of the last gap.
    pub gap: Option<i64>,
    /// Whether the latest state is ambiguous.
    pub forked: bool,
}

/// Name, help and value.
type Family = (&'static str, &'static str, fn(&ScheduleSample) -> Option<i64>);

const FAMILIES: [Family; 6] = [
    ("backup_newest_timestamp_seconds", "The newest restorable moment", |sample| Some(sample.newest)),
    ("backup_max_age_seconds", "The age at which that is overdue", |sample| Some(sample.max_age)),
    ("backup_verified_timestamp_seconds", "The last successful trial restore", |sample| sample.verified),
    ("backup_max_trial_age_seconds", "The age at which that is overdue", |sample| sample.max_trial_age),
    ("backup_gap_timestamp_seconds", "The end of the last gap", |sample| sample.gap),
    ("backup_forked", "Whether the latest state is ambiguous", |sample| Some(sample.forked.into())),
];

/// The state of all schedules, by their namespace and name.
#[derive(Clone, Debug, Default)]
pub struct Schedules(Arc<Mutex<BTreeMap<ClusterKey, ScheduleSample>>>);

impl Schedules {
    fn samples(&self) -> MutexGuard<'_, BTreeMap<ClusterKey, ScheduleSample>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Updates the state of a schedule.
    pub fn set(&self, key: ClusterKey, sample: ScheduleSample) {
        self.samples().insert(key, sample);
    }

    /// Removes a deleted schedule.
    pub fn forget(&self, key: &ClusterKey) {
        self.samples().remove(key);
    }
}

impl Collector for Schedules {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let samples = self.samples();
        for (name, help, value) in FAMILIES {
            if samples.values().all(|sample| value(sample).is_none()) {
                continue;
            }
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (key, sample) in samples.iter() {
                let Some(value) = value(sample) else { continue };
                let labels =
                    [("namespace", &key.namespace), ("cluster", &sample.cluster), ("schedule", &key.name)];
                ConstGauge::new(value)
                    .encode(family.encode_family(&labels.map(|(name, value)| (name, value.as_str())))?)?;
            }
        }
        Ok(())
    }
}
