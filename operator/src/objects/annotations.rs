//! Annotation keys.

/// On a StatefulSet and its pod: the hash of the pod settings that users control.
pub const TEMPLATE_HASH: &str = "kvcluster.dev/template-hash";
/// On a StatefulSet: what the operator applied last, to detect changes by others.
pub const APPLIED: &str = "kvcluster.dev/applied";
/// On a StatefulSet: when its current template was applied.
pub const TEMPLATE_SINCE: &str = "kvcluster.dev/template-since";
/// On a StatefulSet: the revision of a template that somebody else edited. Pods of this revision must be recreated.
pub const FOREIGN_REVISION: &str = "kvcluster.dev/foreign-revision";
/// On a volume claim: the size that the operator requested to expand the volume.
pub const ASKED_SIZE: &str = "kvcluster.dev/asked-size";
/// On a volume claim, with the value "true": no node has been told to use it yet, so it is empty.
pub const UNUSED: &str = "kvcluster.dev/unused";
/// On the StatefulSet of a member, with the value "true", set by a user: replace this member with a new one.
pub const REPLACE: &str = "kvcluster.dev/replace";
/// On a pod and its template, with the value "true": the pod mounts the Secret with its certificates.
pub const TLS_FOLDER: &str = "kvcluster.dev/tls-folder";
/// On a pod and its template: the region in which the pod has to run.
pub const ASSIGNED_REGION: &str = "kvcluster.dev/assigned-region";
/// On a pod: the version of that Secret that the kubelet was last prompted to mount.
pub const TLS_VERSION: &str = "kvcluster.dev/tls-version";
/// On a KvCluster, set by a user: the fingerprint of an authority to replace.
pub const REPLACE_AUTHORITY: &str = "kvcluster.dev/replace-authority";
/// On a KvCluster, set by a user: the fingerprint of an authority to replace without waiting for clients, or of a
/// former authority of clients to stop trusting.
pub const RETIRE_AUTHORITY: &str = "kvcluster.dev/retire-authority";
/// On a KvCluster, set by a user: the name of an administrator who needs a certificate.
pub const ADMINISTRATOR: &str = "kvcluster.dev/administrator";
/// On the objects that run kvctl or kv-sql: the hash of what they were made from.
pub const INPUTS: &str = "kvcluster.dev/inputs";
/// On a Job of a KvCluster: what it does.
pub const TASK: &str = "kvcluster.dev/task";
/// On the pods of a KvBackupSchedule: the destination that they use.
pub const PLACE: &str = "kvcluster.dev/place";
/// On the pods of a KvBackupSchedule: the id of the cluster that they were made for.
pub const BACKED_UP: &str = "kvcluster.dev/backed-up";
