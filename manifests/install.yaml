# KvCluster's operator and custom resource, rendered from charts/kvcluster by dev/chart; do not edit.
#   kubectl apply --server-side -f install.yaml
apiVersion: v1
kind: Namespace
metadata:
  name: kvcluster-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvcluster
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
automountServiceAccountToken: false
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvaccesses.kvcluster.dev
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/version: 0.3.0
spec:
  group: kvcluster.dev
  names:
    kind: KvAccess
    plural: kvaccesses
    shortNames:
    - kva
    singular: kvaccess
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.cluster
      name: Cluster
      type: string
    - jsonPath: .spec.verbs
      name: Verbs
      type: string
    - jsonPath: .spec.prefixes
      name: Prefixes
      type: string
    - description: Whether the cluster has the grant
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Grants callers of a KvCluster rights on keys.
        properties:
          spec:
            description: The rights to grant.
            properties:
              cluster:
                description: Name of the KvCluster, in the same namespace.
                maxLength: 40
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'cluster cannot be changed: create another KvAccess'
                  rule: self == oldSelf
              prefixes:
                description: The grant covers the keys that begin with one of these, in UTF-8. The empty prefix covers all keys.
                items:
                  maxLength: 1024
                  type: string
                maxItems: 256
                type: array
              subjects:
                description: |-
                  The callers: `serviceaccount:NAMESPACE/NAME`, `certificate:CN=NAME`, or `anonymous`, which includes everybody. A
                  certificate without a common name is `certificate:URI=NAME` or `certificate:DNS=NAME`.
                items:
                  maxLength: 512
                  type: string
                maxItems: 256
                minItems: 1
                type: array
              verbs:
                description: |-
                  The rights. read: get and scan keys, and use them in conditions. write: put and delete keys. admin: manage members
                  and the policy, regardless of prefixes. etcd-read and etcd-write: like read and write, for the keys of etcd's API.
                items:
                  description: A right.
                  enum:
                  - read
                  - write
                  - admin
                  - etcd-read
                  - etcd-write
                  type: string
                maxItems: 5
                minItems: 1
                type: array
            required:
            - cluster
            - subjects
            - verbs
            type: object
            x-kubernetes-validations:
            - message: every verb but admin needs at least one prefix; the empty prefix "" covers all keys
              rule: self.verbs.all(verb, verb == 'admin') || has(self.prefixes) && size(self.prefixes) > 0
            - message: admin cannot be granted to anonymous
              rule: '!(''admin'' in self.verbs && ''anonymous'' in self.subjects)'
          status:
            description: The observed state of the grant.
            properties:
              conditions:
                description: |-
                  The condition Ready says whether the cluster has the grant, or why not. It is missing until a running cluster of
                  that name has been found.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
            type: object
        required:
        - spec
        title: KvAccess
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvbackups.kvcluster.dev
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/version: 0.3.0
spec:
  group: kvcluster.dev
  names:
    kind: KvBackup
    plural: kvbackups
    shortNames:
    - kvb
    singular: kvbackup
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.cluster
      name: Cluster
      type: string
    - jsonPath: .spec.place.url
      name: Place
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Takes one backup of a KvCluster. Deleting it deletes no data.
        properties:
          spec:
            description: The backup to take.
            properties:
              besideOthers:
                description: |-
                  This cluster's id, to back it up although the destination has an earlier cluster of this name that it was not
                  restored from. The condition Ready names the id when it is needed.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: 'besideOthers must be the id of a cluster: 32 hexadecimal digits in lower case'
                  rule: self.matches('^[0-9a-f]{32}$')
              bytesPerSecond:
                description: 'Maximum rate at which keys and values are read. Default: no limit.'
                format: int64
                minimum: 0.0
                type: integer
                x-kubernetes-validations:
                - message: bytesPerSecond is in bytes, and must be at least 65536
                  rule: self >= 65536
              cluster:
                description: Name of the KvCluster, in the same namespace.
                maxLength: 40
                minLength: 1
                type: string
              place:
                description: The bucket to write to.
                properties:
                  caSecret:
                    description: Secret whose entry `ca.crt` has the private authority that has signed the certificate of the bucket's server.
                    maxLength: 253
                    minLength: 1
                    type: string
                  credentialsSecret:
                    description: Secret whose entries become variables of kvctl, such as `AWS_ACCESS_KEY_ID`.
                    maxLength: 253
                    minLength: 1
                    type: string
                  keySecret:
                    description: Secret whose entry `keys` is the key file of an encrypted backup. A new destination needs this, or `unencrypted`.
                    maxLength: 253
                    minLength: 1
                    type: string
                  machineCredentials:
                    description: Uses the credentials of the pod or its machine.
                    type: boolean
                  serviceAccountName:
                    description: |-
                      ServiceAccount of the pods, for `machineCredentials`. With `az://`, the pods then ask for Azure's workload
                      identity.
                    maxLength: 253
                    minLength: 1
                    type: string
                  unencrypted:
                    description: Lets a new destination do without `keySecret`. Whoever can read the bucket can then read all data.
                    type: boolean
                  url:
                    description: '`s3://BUCKET/PATH`, `gs://BUCKET/PATH` or `az://CONTAINER/PATH`. Several clusters can share one.'
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: place.url must be s3://BUCKET/PATH, gs://BUCKET/PATH or az://CONTAINER/PATH, without credentials
                      rule: self.matches('^(s3|gs|az)://[^/@[:space:]]+(/[^[:space:]]*)?$')
                required:
                - url
                type: object
                x-kubernetes-validations:
                - message: 'place needs credentialsSecret, or machineCredentials: true'
                  rule: has(self.credentialsSecret) || has(self.machineCredentials) && self.machineCredentials
                - message: set either place.keySecret or place.unencrypted
                  rule: '!(has(self.keySecret) && has(self.unencrypted) && self.unencrypted)'
              type:
                default: Standalone
                description: What to take.
                enum:
                - Standalone
                - Base
                - Changes
                type: string
            required:
            - cluster
            - place
            type: object
            x-kubernetes-validations:
            - message: 'a KvBackup cannot be changed: create another one'
              rule: self == oldSelf
          status:
            description: The observed state of the backup.
            properties:
              clusterId:
                description: Id under which the destination has the backup.
                type: string
              conditions:
                description: Ready is true once the backup is complete. Its reasons Complete and Failed are final.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              restorable:
                description: What could be restored of this cluster afterwards.
                items:
                  description: Every moment in it can be restored.
                  properties:
                    from:
                      description: The first moment.
                      type: string
                    to:
                      description: The last moment.
                      type: string
                  required:
                  - from
                  - to
                  type: object
                type: array
            type: object
        required:
        - spec
        title: KvBackup
        type: object
        x-kubernetes-validations:
        - message: the name of a KvBackup can have at most 56 characters and no dot, because its Job is named after it
          rule: size(self.metadata.name) <= 56 && !self.metadata.name.contains('.')
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvbackupschedules.kvcluster.dev
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/version: 0.3.0
spec:
  group: kvcluster.dev
  names:
    kind: KvBackupSchedule
    plural: kvbackupschedules
    shortNames:
    - kvbs
    singular: kvbackupschedule
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.cluster
      name: Cluster
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: State
      type: string
    - jsonPath: .status.newest
      name: Newest
      type: date
    - jsonPath: .status.verified
      name: Verified
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Backs up a KvCluster at regular times. Deleting it deletes no data.
        properties:
          spec:
            description: When to take backups, and how long to keep them.
            properties:
              bases:
                description: 'When to take a full copy: a CronJob''s schedule in UTC, as in `0 2 * * 0` or `@weekly`.'
                maxLength: 128
                type: string
                x-kubernetes-validations:
                - message: a schedule needs five cron fields (minute, hour, day, month, weekday) in UTC, as in "0 2 * * *", or a macro such as @daily
                  rule: self.trim().matches('^(@(yearly|annually|monthly|weekly|daily|midnight|hourly|every ([0-9.]+(h|m|s|ms))+)|[-0-9*?,/]+([[:space:]]+[-0-9A-Za-z*?,/]+){4})$')
                - message: a schedule must not name a day that its months do not have, because it would never run
                  rule: '!self.trim().matches(''(?i)^([^[:space:]]+[[:space:]]+){2}(3[01]([-,]3[01])*[[:space:]]+(0?2|feb)|31[[:space:]]+(0?[2469]|11|feb|apr|jun|sep|nov)(,(0?[2469]|11|feb|apr|jun|sep|nov))*)[[:space:]]+[*?]$'')'
              besideOthers:
                description: |-
                  This cluster's id, to back it up although the destination has an earlier cluster of this name that it was not
                  restored from. The condition Ready names the id when it is needed.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: 'besideOthers must be the id of a cluster: 32 hexadecimal digits in lower case'
                  rule: self.matches('^[0-9a-f]{32}$')
              bytesPerSecond:
                description: 'Maximum rate at which keys and values are read. Default: no limit.'
                format: int64
                minimum: 0.0
                type: integer
                x-kubernetes-validations:
                - message: bytesPerSecond is in bytes, and must be at least 65536
                  rule: self >= 65536
              changes:
                description: 'When to take the changes, at least twice a day. Default: `30 * * * *`.'
                maxLength: 128
                type: string
                x-kubernetes-validations:
                - message: a schedule needs five cron fields (minute, hour, day, month, weekday) in UTC, as in "0 2 * * *", or a macro such as @daily
                  rule: self.trim().matches('^(@(yearly|annually|monthly|weekly|daily|midnight|hourly|every ([0-9.]+(h|m|s|ms))+)|[-0-9*?,/]+([[:space:]]+[-0-9A-Za-z*?,/]+){4})$')
                - message: a schedule must not name a day that its months do not have, because it would never run
                  rule: '!self.trim().matches(''(?i)^([^[:space:]]+[[:space:]]+){2}(3[01]([-,]3[01])*[[:space:]]+(0?2|feb)|31[[:space:]]+(0?[2469]|11|feb|apr|jun|sep|nov)(,(0?[2469]|11|feb|apr|jun|sep|nov))*)[[:space:]]+[*?]$'')'
              cluster:
                description: Name of the KvCluster, in the same namespace.
                maxLength: 40
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'cluster cannot be changed: create another schedule'
                  rule: self == oldSelf
              keepFor:
                description: |-
                  How long every moment stays restorable, as in `30d`. Default: for ever. Schedules of one cluster
                  that share a destination all follow the longest.
                maxLength: 8
                type: string
                x-kubernetes-validations:
                - message: keepFor must be a number of hours or days, as in 12h or 30d
                  rule: self.matches('^[1-9][0-9]{0,4}[hd]$')
              log:
                description: Takes the changes every 10 s instead, in a Deployment. The status follows every 5 minutes.
                type: boolean
              maxAge:
                description: |-
                  Age of the newest restorable moment at which Ready turns false and an alert fires. Default: 2 hours more than
                  the longest pause between runs and at least `3h`, or `30m` with `log`.
                maxLength: 8
                type: string
                x-kubernetes-validations:
                - message: an age must be a number of minutes, hours or days, as in 30m, 3h or 8d
                  rule: self.matches('^[1-9][0-9]{0,4}[mhd]$')
              maxTrialAge:
                description: |-
                  Age of the last successful trial at which an alert fires. Default: a day more than the longest pause between
                  trials, and at least `8d`.
                maxLength: 8
                type: string
                x-kubernetes-validations:
                - message: an age must be a number of minutes, hours or days, as in 30m, 3h or 8d
                  rule: self.matches('^[1-9][0-9]{0,4}[mhd]$')
              place:
                description: The bucket to write to.
                properties:
                  caSecret:
                    description: Secret whose entry `ca.crt` has the private authority that has signed the certificate of the bucket's server.
                    maxLength: 253
                    minLength: 1
                    type: string
                  credentialsSecret:
                    description: Secret whose entries become variables of kvctl, such as `AWS_ACCESS_KEY_ID`.
                    maxLength: 253
                    minLength: 1
                    type: string
                  keySecret:
                    description: Secret whose entry `keys` is the key file of an encrypted backup. A new destination needs this, or `unencrypted`.
                    maxLength: 253
                    minLength: 1
                    type: string
                  machineCredentials:
                    description: Uses the credentials of the pod or its machine.
                    type: boolean
                  serviceAccountName:
                    description: |-
                      ServiceAccount of the pods, for `machineCredentials`. With `az://`, the pods then ask for Azure's workload
                      identity.
                    maxLength: 253
                    minLength: 1
                    type: string
                  unencrypted:
                    description: Lets a new destination do without `keySecret`. Whoever can read the bucket can then read all data.
                    type: boolean
                  url:
                    description: '`s3://BUCKET/PATH`, `gs://BUCKET/PATH` or `az://CONTAINER/PATH`. Several clusters can share one.'
                    maxLength: 512
                    type: string
                    x-kubernetes-validations:
                    - message: place.url must be s3://BUCKET/PATH, gs://BUCKET/PATH or az://CONTAINER/PATH, without credentials
                      rule: self.matches('^(s3|gs|az)://[^/@[:space:]]+(/[^[:space:]]*)?$')
                required:
                - url
                type: object
                x-kubernetes-validations:
                - message: 'place needs credentialsSecret, or machineCredentials: true'
                  rule: has(self.credentialsSecret) || has(self.machineCredentials) && self.machineCredentials
                - message: set either place.keySecret or place.unencrypted
                  rule: '!(has(self.keySecret) && has(self.unencrypted) && self.unencrypted)'
              suspend:
                description: Starts no more runs, and stops the log. A pause of more than three days leaves a gap.
                type: boolean
              trials:
                description: 'When to prove the newest base by a trial restore. Default: never.'
                maxLength: 128
                type: string
                x-kubernetes-validations:
                - message: a schedule needs five cron fields (minute, hour, day, month, weekday) in UTC, as in "0 2 * * *", or a macro such as @daily
                  rule: self.trim().matches('^(@(yearly|annually|monthly|weekly|daily|midnight|hourly|every ([0-9.]+(h|m|s|ms))+)|[-0-9*?,/]+([[:space:]]+[-0-9A-Za-z*?,/]+){4})$')
                - message: a schedule must not name a day that its months do not have, because it would never run
                  rule: '!self.trim().matches(''(?i)^([^[:space:]]+[[:space:]]+){2}(3[01]([-,]3[01])*[[:space:]]+(0?2|feb)|31[[:space:]]+(0?[2469]|11|feb|apr|jun|sep|nov)(,(0?[2469]|11|feb|apr|jun|sep|nov))*)[[:space:]]+[*?]$'')'
            required:
            - bases
            - cluster
            - place
            type: object
            x-kubernetes-validations:
            - message: 'set either changes or log: the log takes the changes all the time'
              rule: '!(has(self.changes) && has(self.log) && self.log)'
            - message: maxTrialAge needs trials
              rule: has(self.trials) || !has(self.maxTrialAge)
          status:
            description: What the destination holds of the cluster, as the last successful run has read it.
            properties:
              clusterId:
                description: The id of the cluster that they describe. A restore or a recovery gives the cluster a new one.
                type: string
              conditions:
                description: Ready says whether this cluster has a recent backup and the last runs have succeeded, or why not.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              forked:
                description: Whether the latest state is ambiguous, as when copies of the cluster have written to the destination.
                type: boolean
              lastGap:
                description: The end of the last gap, in which nothing can be restored.
                format: date-time
                type: string
              lastRuns:
                description: How the last attempt of each kind of run has ended, even if its Job is gone.
                items:
                  description: An attempt of a run.
                  properties:
                    failure:
                      description: Why it has failed. Absent if it has succeeded.
                      type: string
                    inputs:
                      description: A hash of its settings. A run that has failed is repeated at once when they change.
                      type: string
                    run:
                      description: 'Its kind: base, changes, trial or list.'
                      type: string
                    started:
                      description: When it began.
                      format: date-time
                      type: string
                  required:
                  - inputs
                  - run
                  - started
                  type: object
                type: array
              newest:
                description: The newest moment in these.
                format: date-time
                type: string
              place:
                description: The destination that the other fields describe.
                type: string
              pruneError:
                description: Why the last run could not delete the backups that are no longer needed.
                type: string
              readAt:
                description: When the destination was read.
                format: date-time
                type: string
              restorable:
                description: The 16 newest intervals that can be restored.
                items:
                  description: Every moment in it can be restored.
                  properties:
                    from:
                      description: The first moment.
                      type: string
                    to:
                      description: The last moment.
                      type: string
                  required:
                  - from
                  - to
                  type: object
                type: array
              since:
                description: When the destination or the cluster last changed, so that the earlier backups no longer counted.
                format: date-time
                type: string
              verified:
                description: When a trial restore last succeeded.
                format: date-time
                type: string
            type: object
        required:
        - spec
        title: KvBackupSchedule
        type: object
        x-kubernetes-validations:
        - message: the name of a KvBackupSchedule can have at most 40 characters and no dot, because its Jobs are named after it
          rule: size(self.metadata.name) <= 40 && !self.metadata.name.contains('.')
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvclusters.kvcluster.dev
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/version: 0.3.0
spec:
  group: kvcluster.dev
  names:
    categories:
    - all
    kind: KvCluster
    plural: kvclusters
    shortNames:
    - kvc
    singular: kvcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: Desired number of members
      jsonPath: .spec.replicas
      name: Replicas
      type: integer
    - description: Members in the Raft configuration
      jsonPath: .status.replicas
      name: Members
      type: integer
    - description: Members that vote
      jsonPath: .status.voters
      name: Voters
      type: integer
    - description: Node id of the leader
      jsonPath: .status.leader
      name: Leader
      type: integer
    - description: Whether the cluster matches its spec, so that the next change can begin
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: Whether the cluster serves reads and writes
      jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      type: string
    - description: Summary of the state of the cluster
      jsonPath: .status.phase
      name: Phase
      type: string
    - description: Ranges that hold the keys
      jsonPath: .status.ranges.total
      name: Ranges
      type: integer
    - description: How many more members can fail, whichever they are
      jsonPath: .status.faultTolerance.failures
      name: Survives
      type: integer
    - description: Ranges without a leader
      jsonPath: .status.ranges.leaderless
      name: Leaderless
      priority: 1
      type: integer
    - description: Ranges that are short of copies
      jsonPath: .status.ranges.shortOfCopies
      name: Short
      priority: 1
      type: integer
    - description: Ranges that have to move
      jsonPath: .status.ranges.moving
      name: Moving
      priority: 1
      type: integer
    - description: Ranges that have to move, but that no member can take
      jsonPath: .status.ranges.blocked
      name: Blocked
      priority: 1
      type: integer
    - description: Feature version of the cluster, which all members support
      jsonPath: .status.clusterVersion
      name: Version
      priority: 1
      type: string
    - description: What the operator is doing or waiting for
      jsonPath: .status.conditions[?(@.type=="Progressing")].message
      name: Progress
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A key-value store replicated by Raft. Each member has its own volume.
        properties:
          spec:
            description: The desired state of the cluster.
            properties:
              access:
                description: |-
                  Whether the grants of KvAccess objects count. Enforced: calls that are not granted are refused. Report: they are
                  counted. Open: everybody may read and write all keys. Administration always needs its right. If this is not set, a new
                  cluster is Enforced, and any other keeps its mode.
                enum:
                - Open
                - Report
                - Enforced
                type: string
              affinity:
                description: |-
                  Scheduling constraints of pods, relative to nodes and other pods. A podAntiAffinity term without labelSelector
                  matches the pods of this cluster. Default: members prefer different machines.
                properties:
                  nodeAffinity:
                    description: Describes node affinity scheduling rules for the pod.
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        description: The scheduler will prefer to schedule pods to nodes that satisfy the affinity expressions specified by this field, but it may choose a node that violates one or more of the expressions. The node that is most preferred is the one with the greatest sum of weights, i.e. for each node that meets all of the scheduling requirements (resource request, requiredDuringScheduling affinity expressions, etc.), compute a sum by iterating through the elements of this field and adding "weight" to the sum if the node matches the corresponding matchExpressions; the node(s) with the highest sum are the most preferred.
                        items:
                          description: An empty preferred scheduling term matches all objects with implicit weight 0 (i.e. it's a no-op). A null preferred scheduling term matches no objects (i.e. is also a no-op).
                          properties:
                            preference:
                              description: A node selector term, associated with the corresponding weight.
                              properties:
                                matchExpressions:
                                  description: A list of node selector requirements by node's labels.
                                  items:
                                    description: A node selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: Represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: An array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. If the operator is Gt or Lt, the values array must have a single element, which will be interpreted as an integer. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchFields:
                                  description: A list of node selector requirements by node's fields.
                                  items:
                                    description: A node selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: Represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: An array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. If the operator is Gt or Lt, the values array must have a single element, which will be interpreted as an integer. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                              type: object
                            weight:
                              description: Weight associated with matching the corresponding nodeSelectorTerm, in the range 1-100.
                              format: int32
                              type: integer
                          required:
                          - preference
                          - weight
                          type: object
                        type: array
                      requiredDuringSchedulingIgnoredDuringExecution:
                        description: If the affinity requirements specified by this field are not met at scheduling time, the pod will not be scheduled onto the node. If the affinity requirements specified by this field cease to be met at some point during pod execution (e.g. due to an update), the system may or may not try to eventually evict the pod from its node.
                        properties:
                          nodeSelectorTerms:
                            description: Required. A list of node selector terms. The terms are ORed.
                            items:
                              description: A null or empty node selector term matches no objects. The requirements of them are ANDed. The TopologySelectorTerm type implements a subset of the NodeSelectorTerm.
                              properties:
                                matchExpressions:
                                  description: A list of node selector requirements by node's labels.
                                  items:
                                    description: A node selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: Represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: An array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. If the operator is Gt or Lt, the values array must have a single element, which will be interpreted as an integer. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchFields:
                                  description: A list of node selector requirements by node's fields.
                                  items:
                                    description: A node selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: The label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: Represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists, DoesNotExist. Gt, and Lt.
                                        type: string
                                      values:
                                        description: An array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. If the operator is Gt or Lt, the values array must have a single element, which will be interpreted as an integer. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                              type: object
                            type: array
                        required:
                        - nodeSelectorTerms
                        type: object
                    type: object
                  podAffinity:
                    description: Describes pod affinity scheduling rules (e.g. co-locate this pod in the same node, zone, etc. as some other pod(s)).
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        description: The scheduler will prefer to schedule pods to nodes that satisfy the affinity expressions specified by this field, but it may choose a node that violates one or more of the expressions. The node that is most preferred is the one with the greatest sum of weights, i.e. for each node that meets all of the scheduling requirements (resource request, requiredDuringScheduling affinity expressions, etc.), compute a sum by iterating through the elements of this field and adding "weight" to the sum if the node has pods which matches the corresponding podAffinityTerm; the node(s) with the highest sum are the most preferred.
                        items:
                          description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                          properties:
                            podAffinityTerm:
                              description: Required. A pod affinity term, associated with the corresponding weight.
                              properties:
                                labelSelector:
                                  description: A label query over a set of resources, in this case pods. If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  description: MatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both matchLabelKeys and labelSelector. Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  description: MismatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both mismatchLabelKeys and labelSelector. Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  description: A label query over the set of namespaces that the term applies to. The term is applied to the union of the namespaces selected by this field and the ones listed in the namespaces field. null selector and null or empty namespaces list means "this pod's namespace". An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                namespaces:
                                  description: namespaces specifies a static list of namespace names that the term applies to. The term is applied to the union of the namespaces listed in this field and the ones selected by namespaceSelector. null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  description: This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching the labelSelector in the specified namespaces, where co-located is defined as running on a node whose value of the label with key topologyKey matches that of any node on which any of the selected pods is running. Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            weight:
                              description: weight associated with matching the corresponding podAffinityTerm, in the range 1-100.
                              format: int32
                              type: integer
                          required:
                          - podAffinityTerm
                          - weight
                          type: object
                        type: array
                      requiredDuringSchedulingIgnoredDuringExecution:
                        description: If the affinity requirements specified by this field are not met at scheduling time, the pod will not be scheduled onto the node. If the affinity requirements specified by this field cease to be met at some point during pod execution (e.g. due to a pod label update), the system may or may not try to eventually evict the pod from its node. When there are multiple elements, the lists of nodes corresponding to each podAffinityTerm are intersected, i.e. all terms must be satisfied.
                        items:
                          description: Defines a set of pods (namely those matching the labelSelector relative to the given namespace(s)) that this pod should be co-located (affinity) or not co-located (anti-affinity) with, where co-located is defined as running on a node whose value of the label with key <topologyKey> matches that of any node on which a pod of the set of pods is running
                          properties:
                            labelSelector:
                              description: A label query over a set of resources, in this case pods. If it's null, this PodAffinityTerm matches with no Pods.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                  items:
                                    description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                            matchLabelKeys:
                              description: MatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both matchLabelKeys and labelSelector. Also, matchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                            mismatchLabelKeys:
                              description: MismatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both mismatchLabelKeys and labelSelector. Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                            namespaceSelector:
                              description: A label query over the set of namespaces that the term applies to. The term is applied to the union of the namespaces selected by this field and the ones listed in the namespaces field. null selector and null or empty namespaces list means "this pod's namespace". An empty selector ({}) matches all namespaces.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                  items:
                                    description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                            namespaces:
                              description: namespaces specifies a static list of namespace names that the term applies to. The term is applied to the union of the namespaces listed in this field and the ones selected by namespaceSelector. null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                              items:
                                type: string
                              type: array
                            topologyKey:
                              description: This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching the labelSelector in the specified namespaces, where co-located is defined as running on a node whose value of the label with key topologyKey matches that of any node on which any of the selected pods is running. Empty topologyKey is not allowed.
                              type: string
                          required:
                          - topologyKey
                          type: object
                        type: array
                    type: object
                  podAntiAffinity:
                    description: Describes pod anti-affinity scheduling rules (e.g. avoid putting this pod in the same node, zone, etc. as some other pod(s)).
                    properties:
                      preferredDuringSchedulingIgnoredDuringExecution:
                        description: The scheduler will prefer to schedule pods to nodes that satisfy the anti-affinity expressions specified by this field, but it may choose a node that violates one or more of the expressions. The node that is most preferred is the one with the greatest sum of weights, i.e. for each node that meets all of the scheduling requirements (resource request, requiredDuringScheduling anti-affinity expressions, etc.), compute a sum by iterating through the elements of this field and subtracting "weight" from the sum if the node has pods which matches the corresponding podAffinityTerm; the node(s) with the highest sum are the most preferred.
                        items:
                          description: The weights of all of the matched WeightedPodAffinityTerm fields are added per-node to find the most preferred node(s)
                          properties:
                            podAffinityTerm:
                              description: Required. A pod affinity term, associated with the corresponding weight.
                              properties:
                                labelSelector:
                                  description: A label query over a set of resources, in this case pods. If it's null, this PodAffinityTerm matches with no Pods.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                matchLabelKeys:
                                  description: MatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both matchLabelKeys and labelSelector. Also, matchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                mismatchLabelKeys:
                                  description: MismatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both mismatchLabelKeys and labelSelector. Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                                  items:
                                    type: string
                                  type: array
                                namespaceSelector:
                                  description: A label query over the set of namespaces that the term applies to. The term is applied to the union of the namespaces selected by this field and the ones listed in the namespaces field. null selector and null or empty namespaces list means "this pod's namespace". An empty selector ({}) matches all namespaces.
                                  properties:
                                    matchExpressions:
                                      description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                      items:
                                        description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                        properties:
                                          key:
                                            description: key is the label key that the selector applies to.
                                            type: string
                                          operator:
                                            description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                            type: string
                                          values:
                                            description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                            items:
                                              type: string
                                            type: array
                                        required:
                                        - key
                                        - operator
                                        type: object
                                      type: array
                                    matchLabels:
                                      additionalProperties:
                                        type: string
                                      description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                      type: object
                                  type: object
                                namespaces:
                                  description: namespaces specifies a static list of namespace names that the term applies to. The term is applied to the union of the namespaces listed in this field and the ones selected by namespaceSelector. null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                                  items:
                                    type: string
                                  type: array
                                topologyKey:
                                  description: This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching the labelSelector in the specified namespaces, where co-located is defined as running on a node whose value of the label with key topologyKey matches that of any node on which any of the selected pods is running. Empty topologyKey is not allowed.
                                  type: string
                              required:
                              - topologyKey
                              type: object
                            weight:
                              description: weight associated with matching the corresponding podAffinityTerm, in the range 1-100.
                              format: int32
                              type: integer
                          required:
                          - podAffinityTerm
                          - weight
                          type: object
                        type: array
                      requiredDuringSchedulingIgnoredDuringExecution:
                        description: If the anti-affinity requirements specified by this field are not met at scheduling time, the pod will not be scheduled onto the node. If the anti-affinity requirements specified by this field cease to be met at some point during pod execution (e.g. due to a pod label update), the system may or may not try to eventually evict the pod from its node. When there are multiple elements, the lists of nodes corresponding to each podAffinityTerm are intersected, i.e. all terms must be satisfied.
                        items:
                          description: Defines a set of pods (namely those matching the labelSelector relative to the given namespace(s)) that this pod should be co-located (affinity) or not co-located (anti-affinity) with, where co-located is defined as running on a node whose value of the label with key <topologyKey> matches that of any node on which a pod of the set of pods is running
                          properties:
                            labelSelector:
                              description: A label query over a set of resources, in this case pods. If it's null, this PodAffinityTerm matches with no Pods.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                  items:
                                    description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                            matchLabelKeys:
                              description: MatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key in (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both matchLabelKeys and labelSelector. Also, matchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                            mismatchLabelKeys:
                              description: MismatchLabelKeys is a set of pod label keys to select which pods will be taken into consideration. The keys are used to lookup values from the incoming pod labels, those key-value labels are merged with `labelSelector` as `key notin (value)` to select the group of existing pods which pods will be taken into consideration for the incoming pod's pod (anti) affinity. Keys that don't exist in the incoming pod labels will be ignored. The default value is empty. The same key is forbidden to exist in both mismatchLabelKeys and labelSelector. Also, mismatchLabelKeys cannot be set when labelSelector isn't set.
                              items:
                                type: string
                              type: array
                            namespaceSelector:
                              description: A label query over the set of namespaces that the term applies to. The term is applied to the union of the namespaces selected by this field and the ones listed in the namespaces field. null selector and null or empty namespaces list means "this pod's namespace". An empty selector ({}) matches all namespaces.
                              properties:
                                matchExpressions:
                                  description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                  items:
                                    description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                    properties:
                                      key:
                                        description: key is the label key that the selector applies to.
                                        type: string
                                      operator:
                                        description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                        type: string
                                      values:
                                        description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                        items:
                                          type: string
                                        type: array
                                    required:
                                    - key
                                    - operator
                                    type: object
                                  type: array
                                matchLabels:
                                  additionalProperties:
                                    type: string
                                  description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                  type: object
                              type: object
                            namespaces:
                              description: namespaces specifies a static list of namespace names that the term applies to. The term is applied to the union of the namespaces listed in this field and the ones selected by namespaceSelector. null or empty namespaces list and null namespaceSelector means "this pod's namespace".
                              items:
                                type: string
                              type: array
                            topologyKey:
                              description: This pod should be co-located (affinity) or not co-located (anti-affinity) with the pods matching the labelSelector in the specified namespaces, where co-located is defined as running on a node whose value of the label with key topologyKey matches that of any node on which any of the selected pods is running. Empty topologyKey is not allowed.
                              type: string
                          required:
                          - topologyKey
                          type: object
                        type: array
                    type: object
                type: object
              audit:
                description: Makes members log administrative calls, with the name of the caller.
                type: boolean
              etcd:
                description: Serves etcd's API. Changing this restarts members, one at a time. Older images do not start if it is used.
                properties:
                  enabled:
                    description: Opens port 2379 on members and their Services. Closing it keeps the keys.
                    type: boolean
                  retention:
                    description: 'Age at which history is compacted, or `0s` for never. Default: 24h.'
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: 'etcd.retention must be 0s, or at least 1m: a whole number followed by s, m or h, as in 24h'
                      rule: self == '0s' || self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) >= duration('1m')
                type: object
              image:
                description: The image of kv-node. A new image is rolled out one member at a time, the leader last.
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: image must be the name of a kv-node image without spaces, as in registry.example/kv-node:0.3.0
                  rule: self.matches('^[^[:space:]]+$')
              imagePullPolicy:
                description: 'When the image is pulled. Default: the default of Kubernetes, which depends on the tag.'
                enum:
                - Always
                - IfNotPresent
                - Never
                type: string
              imagePullSecrets:
                description: Secrets used to pull the image.
                items:
                  description: LocalObjectReference contains enough information to let you locate the referenced object inside the same namespace.
                  properties:
                    name:
                      description: 'Name of the referent. This field is effectively required, but due to backwards compatibility is allowed to be empty. Instances of this type with an empty value here are almost certainly wrong. More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names'
                      type: string
                  required:
                  - name
                  type: object
                type: array
              maxTokenLifetime:
                description: 'Refuses tokens of ServiceAccounts that were issued for longer than this, as in `2h`. Default: 24h.'
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: 'maxTokenLifetime must be at least 10m, the shortest life of a token: a whole number followed by s, m or h, as in 2h'
                  rule: self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) >= duration('10m')
              paused:
                description: |-
                  Stops the operator from changing the cluster; it still updates the status. It also renews certificates and
                  the keys for tokens, and makes sure that volumes with the retention Retain are kept when the KvCluster is deleted.
                type: boolean
              podAnnotations:
                additionalProperties:
                  type: string
                description: Additional annotations of pods.
                maxProperties: 64
                type: object
                x-kubernetes-validations:
                - message: 'keys of podAnnotations must not begin with kvcluster.dev/ or app.kubernetes.io/: the operator sets those'
                  rule: self.all(key, !key.startsWith('kvcluster.dev/') && !key.startsWith('app.kubernetes.io/'))
              podLabels:
                additionalProperties:
                  type: string
                description: Additional labels of pods.
                maxProperties: 64
                type: object
                x-kubernetes-validations:
                - message: 'keys of podLabels must not begin with kvcluster.dev/ or app.kubernetes.io/: the operator sets those'
                  rule: self.all(key, !key.startsWith('kvcluster.dev/') && !key.startsWith('app.kubernetes.io/'))
              podSecurityContext:
                description: |-
                  Security context of pods, such as user and group ids. Default: 65532 for all ids, except on OpenShift, which
                  assigns them. If this is set, only the ids that it contains are used: an empty value, {}, sets none.
                properties:
                  appArmorProfile:
                    description: appArmorProfile is the AppArmor options to use by the containers in this pod. Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      localhostProfile:
                        description: localhostProfile indicates a profile loaded on the node that should be used. The profile must be preconfigured on the node to work. Must match the loaded name of the profile. Must be set if and only if type is "Localhost".
                        type: string
                      type:
                        description: |-
                          type indicates which kind of AppArmor profile will be applied. Valid options are:
                            Localhost - a profile pre-loaded on the node.
                            RuntimeDefault - the container runtime's default profile.
                            Unconfined - no AppArmor enforcement.
                        type: string
                    required:
                    - type
                    type: object
                  fsGroup:
                    description: |-
                      A special supplemental group that applies to all containers in a pod. Some volume types allow the Kubelet to change the ownership of that volume to be owned by the pod:

                      1. The owning GID will be the FSGroup 2. The setgid bit is set (new files created in the volume will be owned by FSGroup) 3. The permission bits are OR'd with rw-rw----

                      If unset, the Kubelet will not modify the ownership and permissions of any volume. Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  fsGroupChangePolicy:
                    description: 'fsGroupChangePolicy defines behavior of changing ownership and permission of the volume before being exposed inside Pod. This field will only apply to volume types which support fsGroup based ownership(and permissions). It will have no effect on ephemeral volume types such as: secret, configmaps and emptydir. Valid values are "OnRootMismatch" and "Always". If not specified, "Always" is used. Note that this field cannot be set when spec.os.name is windows.'
                    type: string
                  runAsGroup:
                    description: The GID to run the entrypoint of the container process. Uses runtime default if unset. May also be set in SecurityContext.  If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence for that container. Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  runAsNonRoot:
                    description: Indicates that the container must run as a non-root user. If true, the Kubelet will validate the image at runtime to ensure that it does not run as UID 0 (root) and fail to start the container if it does. If unset or false, no such validation will be performed. May also be set in SecurityContext.  If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence.
                    type: boolean
                  runAsUser:
                    description: The UID to run the entrypoint of the container process. Defaults to user specified in image metadata if unspecified. May also be set in SecurityContext.  If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence for that container. Note that this field cannot be set when spec.os.name is windows.
                    format: int64
                    type: integer
                  seLinuxChangePolicy:
                    description: |-
                      seLinuxChangePolicy defines how the container's SELinux label is applied to all volumes used by the Pod. It has no effect on nodes that do not support SELinux or to volumes does not support SELinux. Valid values are "MountOption" and "Recursive".

                      "Recursive" means relabeling of all files on all Pod volumes by the container runtime. This may be slow for large volumes, but allows mixing privileged and unprivileged Pods sharing the same volume on the same node.

                      "MountOption" mounts all eligible Pod volumes with `-o context` mount option. This requires all Pods that share the same volume to use the same SELinux label. It is not possible to share the same volume among privileged and unprivileged Pods. Eligible volumes are in-tree FibreChannel and iSCSI volumes, and all CSI volumes whose CSI driver announces SELinux support by setting spec.seLinuxMount: true in their CSIDriver instance. Other volumes are always re-labelled recursively. "MountOption" value is allowed only when SELinuxMount feature gate is enabled.

                      If not specified and SELinuxMount feature gate is enabled, "MountOption" is used. If not specified and SELinuxMount feature gate is disabled, "MountOption" is used for ReadWriteOncePod volumes and "Recursive" for all other volumes.

                      This field affects only Pods that have SELinux label set, either in PodSecurityContext or in SecurityContext of all containers.

                      All Pods that use the same volume should use the same seLinuxChangePolicy, otherwise some pods can get stuck in ContainerCreating state. Note that this field cannot be set when spec.os.name is windows.
                    type: string
                  seLinuxOptions:
                    description: The SELinux context to be applied to all containers. If unspecified, the container runtime will allocate a random SELinux context for each container.  May also be set in SecurityContext.  If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence for that container. Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      level:
                        description: Level is SELinux level label that applies to the container.
                        type: string
                      role:
                        description: Role is a SELinux role label that applies to the container.
                        type: string
                      type:
                        description: Type is a SELinux type label that applies to the container.
                        type: string
                      user:
                        description: User is a SELinux user label that applies to the container.
                        type: string
                    type: object
                  seccompProfile:
                    description: The seccomp options to use by the containers in this pod. Note that this field cannot be set when spec.os.name is windows.
                    properties:
                      localhostProfile:
                        description: localhostProfile indicates a profile defined in a file on the node should be used. The profile must be preconfigured on the node to work. Must be a descending path, relative to the kubelet's configured seccomp profile location. Must be set if type is "Localhost". Must NOT be set for any other type.
                        type: string
                      type:
                        description: |-
                          type indicates which kind of seccomp profile will be applied. Valid options are:

                          Localhost - a profile defined in a file on the node should be used. RuntimeDefault - the container runtime default profile should be used. Unconfined - no profile should be applied.
                        type: string
                    required:
                    - type
                    type: object
                  supplementalGroups:
                    description: A list of groups applied to the first process run in each container, in addition to the container's primary GID and fsGroup (if specified).  If the SupplementalGroupsPolicy feature is enabled, the supplementalGroupsPolicy field determines whether these are in addition to or instead of any group memberships defined in the container image. If unspecified, no additional groups are added, though group memberships defined in the container image may still be used, depending on the supplementalGroupsPolicy field. Note that this field cannot be set when spec.os.name is windows.
                    items:
                      format: int64
                      type: integer
                    type: array
                  supplementalGroupsPolicy:
                    description: Defines how supplemental groups of the first container processes are calculated. Valid values are "Merge" and "Strict". If not specified, "Merge" is used. (Alpha) Using the field requires the SupplementalGroupsPolicy feature gate to be enabled and the container runtime must implement support for this feature. Note that this field cannot be set when spec.os.name is windows.
                    type: string
                  sysctls:
                    description: Sysctls hold a list of namespaced sysctls used for the pod. Pods with unsupported sysctls (by the container runtime) might fail to launch. Note that this field cannot be set when spec.os.name is windows.
                    items:
                      description: Sysctl defines a kernel parameter to be set
                      properties:
                        name:
                          description: Name of a property to set
                          type: string
                        value:
                          description: Value of a property to set
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    type: array
                  windowsOptions:
                    description: The Windows specific settings applied to all containers. If unspecified, the options within a container's SecurityContext will be used. If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence. Note that this field cannot be set when spec.os.name is linux.
                    properties:
                      gmsaCredentialSpec:
                        description: GMSACredentialSpec is where the GMSA admission webhook (https://github.com/kubernetes-sigs/windows-gmsa) inlines the contents of the GMSA credential spec named by the GMSACredentialSpecName field.
                        type: string
                      gmsaCredentialSpecName:
                        description: GMSACredentialSpecName is the name of the GMSA credential spec to use.
                        type: string
                      hostProcess:
                        description: HostProcess determines if a container should be run as a 'Host Process' container. All of a Pod's containers must have the same effective HostProcess value (it is not allowed to have a mix of HostProcess containers and non-HostProcess containers). In addition, if HostProcess is true then HostNetwork must also be set to true.
                        type: boolean
                      runAsUserName:
                        description: The UserName in Windows to run the entrypoint of the container process. Defaults to the user specified in image metadata if unspecified. May also be set in PodSecurityContext. If set in both SecurityContext and PodSecurityContext, the value specified in SecurityContext takes precedence.
                        type: string
                    type: object
                type: object
              priorityClassName:
                description: Priority class of pods.
                type: string
              raft:
                description: Raft timings. The defaults suit members in one data centre.
                properties:
                  electionTimeout:
                    description: |-
                      Minimum time without a heartbeat before a follower starts an election, as in `1s`. Each election picks a random
                      timeout between this and twice this. If this is set, followers also refuse to vote for another leader for this
                      long. Default: 1s, but a leader that is found to be down is replaced sooner.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: 'raft.electionTimeout must be from 100ms to 60s: a whole number followed by ms, s, m or h, as in 1s'
                      rule: self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) >= duration('100ms') && duration(self) <= duration('60s')
                  heartbeat:
                    description: |-
                      Interval between the heartbeats of a leader, as in `100ms`. Choose about the longest round-trip time between two
                      members. Default: 100ms.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: 'raft.heartbeat must be from 10ms to 10s: a whole number followed by ms, s, m or h, as in 100ms'
                      rule: self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) >= duration('10ms') && duration(self) <= duration('10s')
                  roundTrip:
                    description: |-
                      Longest round trip between members. Raises the default heartbeat to this, and the election timeout to ten times
                      this. Older images do not start if this is set.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: raft.roundTrip must be from 1ms to 400ms, as in 150ms
                      rule: self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) <= duration('400ms')
                type: object
                x-kubernetes-validations:
                - message: 'raft.electionTimeout must be at least five times raft.heartbeat, or a single lost heartbeat could cause an election (defaults: 1s and 100ms)'
                  rule: 'has(self.heartbeat) && !self.heartbeat.matches(''^[1-9][0-9]{0,5}(ms|s|m|h)$'') || has(self.electionTimeout) && !self.electionTimeout.matches(''^[1-9][0-9]{0,5}(ms|s|m|h)$'') || has(self.roundTrip) && !self.roundTrip.matches(''^[1-9][0-9]{0,5}(ms|s|m|h)$'') || [has(self.roundTrip) ? duration(self.roundTrip) : duration(''0s'')].all(trip, [has(self.heartbeat) ? duration(self.heartbeat) : (trip > duration(''100ms'') ? trip : duration(''100ms''))].all(beat, beat + beat + beat + beat + beat <= (has(self.electionTimeout) ? duration(self.electionTimeout) : duration(''1s'')) || !has(self.electionTimeout) && beat <= trip + trip))'
              ranges:
                description: Where the keys are split into ranges. Changing this restarts no member.
                properties:
                  merges:
                    description: 'Whether small, quiet neighbours are merged. Default: true.'
                    type: boolean
                  rules:
                    description: Places keys in regions. The longest prefix wins. Rules set with kvctl are removed.
                    items:
                      description: Places the keys with a prefix in regions.
                      properties:
                        hex:
                          description: The prefix is in hexadecimal digits.
                          type: boolean
                        local:
                          description: Writes within one range skip the clock, and lose real-time order between keys.
                          type: boolean
                        prefix:
                          description: The prefix, in UTF-8.
                          maxLength: 256
                          minLength: 1
                          type: string
                        readers:
                          description: Regions that get a copy for stale reads.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 7
                          type: array
                        regions:
                          description: They share the voters of each range. The first leads.
                          items:
                            maxLength: 63
                            type: string
                          maxItems: 7
                          minItems: 1
                          type: array
                      required:
                      - prefix
                      - regions
                      type: object
                      x-kubernetes-validations:
                      - message: with hex, a prefix must be an even number of hexadecimal digits
                        rule: '!has(self.hex) || !self.hex || self.prefix.matches(''^([0-9a-fA-F]{2})+$'')'
                      - message: a rule can name each region only once
                        rule: self.regions.all(a, self.regions.exists_one(b, a == b)) && (!has(self.readers) || self.readers.all(a, self.readers.exists_one(b, a == b) && !(a in self.regions)))
                    maxItems: 255
                    type: array
                    x-kubernetes-list-map-keys:
                    - prefix
                    x-kubernetes-list-type: map
                  splitAt:
                    description: |-
                      Keys or prefixes, in UTF-8, at each of which a range starts. Ranges are not merged across them while they are
                      listed.
                    items:
                      maxLength: 256
                      minLength: 1
                      type: string
                    maxItems: 1024
                    type: array
                type: object
              readMode:
                description: |-
                  How linearizable reads are confirmed. Default: Lease.
                  Lease: the leader relies on a lease. This needs no messages, and assumes that clocks drift apart by less than 10 %.
                  ReadIndex: the leader sends a round of heartbeats. This makes no assumption about clocks.
                enum:
                - Lease
                - ReadIndex
                type: string
              regions:
                description: |-
                  Regions that share new members, the voters of the system range, and keys without a rule. The first leads. Each
                  gets the Service `NAME-in-REGION`.
                items:
                  maxLength: 63
                  type: string
                maxItems: 7
                type: array
                x-kubernetes-validations:
                - message: regions must be values of the label topology.kubernetes.io/region
                  rule: self.all(name, name.matches('^[a-zA-Z0-9]([-_.a-zA-Z0-9]*[a-zA-Z0-9])?$'))
                - message: regions must differ in more than case and punctuation
                  rule: self.all(a, self.exists_one(b, a.lowerAscii().replace('_', '-').replace('.', '-') == b.lowerAscii().replace('_', '-').replace('.', '-')))
              replaceAfter:
                description: |-
                  Time after which a member that does not answer the leader is replaced, as in `30m`. The replacement gets a new
                  volume, and the old one is no longer used. If this is not set, a member is replaced only when its data is
                  certainly lost.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: 'replaceAfter must be at least 10s: a whole number followed by ms, s, m or h, as in 30m'
                  rule: self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) >= duration('10s')
              replicas:
                default: 3
                description: |-
                  Number of members, from 1 to 255. The largest odd number of them, at most 7, vote in the system range; the others
                  are learners. Once the cluster has been split, all of them share the ranges, so each member adds room. One or two
                  members tolerate no loss.
                format: int64
                minimum: 0.0
                type: integer
                x-kubernetes-validations:
                - message: 'replicas must be at least 1: to stop using a cluster, delete it (by default, its volumes are retained)'
                  rule: self >= 1
                - message: 'replicas must be at most 255: a cluster can have 256 members, and needs one extra to replace a member'
                  rule: self <= 255
              replication:
                description: |-
                  Number of copies of each range, once the cluster has been split: 1, 3, 5 or 7. Three tolerate the loss of one
                  member, and five the loss of two. With fewer replicas than this, the largest odd number that fits is used.
                  Default: 5, but a cluster that already has 7 copies keeps them.
                format: int64
                minimum: 0.0
                type: integer
                x-kubernetes-validations:
                - message: replication must be 1, 3, 5 or 7
                  rule: self in [1, 3, 5, 7]
              resources:
                description: |-
                  CPU and memory of each member's container. A member sizes its caches by its memory limit, or by its memory
                  request if there is no limit. Default: a CPU request of 100m, and 512Mi as both the request and the limit of
                  memory. Setting only CPU keeps the default for memory.
                properties:
                  claims:
                    description: |-
                      Claims lists the names of resources, defined in spec.resourceClaims, that are used by this container.

                      This field depends on the DynamicResourceAllocation feature gate.

                      This field is immutable. It can only be set for containers.
                    items:
                      description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                      properties:
                        name:
                          description: Name must match the name of one entry in pod.spec.resourceClaims of the Pod where this field is used. It makes that resource available inside a container.
                          type: string
                        request:
                          description: Request is the name chosen for a request in the referenced claim. If empty, everything from the claim is made available, otherwise only the result of this request.
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  limits:
                    additionalProperties:
                      description: A number with a unit, as in 512Mi, 2Gi, 1.5 or 500m.
                      x-kubernetes-int-or-string: true
                    description: 'Limits describes the maximum amount of compute resources allowed. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/'
                    type: object
                  requests:
                    additionalProperties:
                      description: A number with a unit, as in 512Mi, 2Gi, 1.5 or 500m.
                      x-kubernetes-int-or-string: true
                    description: 'Requests describes the minimum amount of compute resources required. If Requests is omitted for a container, it defaults to Limits if that is explicitly specified, otherwise to an implementation-defined value. Requests cannot exceed Limits. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/'
                    type: object
                type: object
                x-kubernetes-validations:
                - message: the memory limit of a member must be at least 192Mi
                  rule: '!has(self.limits) || !(''memory'' in self.limits) || quantity(string(self.limits[''memory''])).compareTo(quantity(''192Mi'')) >= 0'
              restoreFrom:
                description: |-
                  The backup that a new cluster starts from. It has no effect on a cluster that exists or is adopted. If the restore
                  fails, the cluster does not start.
                properties:
                  at:
                    description: 'The state to restore: `latest` (the default), a time such as `2026-03-01T09:30:00Z`, or a timestamp in quotes.'
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - message: restoreFrom.at must be latest, a timestamp, or a time with its zone, as in 2026-03-01T09:30:00Z
                      rule: self.trim().matches('(?i)^(latest|[0-9]{17,20})$|[0-9]:[0-9]{2}[0-9:.,]* *([AP]M )?(Z|UT|GMT|[-+][0-9])')
                  clockAbove:
                    description: Opens the clock above this timestamp in quotes, such as the highest fencing token that other systems have seen.
                    maxLength: 20
                    type: string
                    x-kubernetes-validations:
                    - message: restoreFrom.clockAbove must be a timestamp
                      rule: self.matches('^[0-9]+$')
                  cluster:
                    description: |-
                      The cluster that was backed up, if the destination has several: `NAMESPACE/NAME`, or its id. With `ifExists`, the
                      default is this cluster's own name, and setting that name confirms that the cluster may be new in a shared
                      destination.
                    maxLength: 256
                    minLength: 1
                    type: string
                  discard:
                    description: |-
                      Id of a later cluster of this name whose data is given up. A restore stops and names this id if `at`, `layer` or
                      `cluster` would leave out such a cluster, as they do if they were meant for an earlier restore.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: 'restoreFrom.discard must be the id of a cluster: 32 hexadecimal digits in lower case'
                      rule: self.matches('^[0-9a-f]{32}$')
                  ifExists:
                    description: |-
                      Starts empty if the destination has no backup of this cluster yet, so that one manifest suits the first day and a
                      disaster. A destination that cannot be read never counts as empty. With `at` or `layer`, the backup must exist.
                    type: boolean
                  layer:
                    description: Takes only this backup and those that lead to it, to choose at a fork.
                    maxLength: 32
                    minLength: 32
                    type: string
                  place:
                    description: The bucket with the backup.
                    properties:
                      caSecret:
                        description: Secret whose entry `ca.crt` has the private authority that has signed the certificate of the bucket's server.
                        maxLength: 253
                        minLength: 1
                        type: string
                      credentialsSecret:
                        description: Secret whose entries become variables of kvctl, such as `AWS_ACCESS_KEY_ID`.
                        maxLength: 253
                        minLength: 1
                        type: string
                      keySecret:
                        description: Secret whose entry `keys` is the key file of an encrypted backup. A new destination needs this, or `unencrypted`.
                        maxLength: 253
                        minLength: 1
                        type: string
                      machineCredentials:
                        description: Uses the credentials of the pod or its machine.
                        type: boolean
                      serviceAccountName:
                        description: |-
                          ServiceAccount of the pods, for `machineCredentials`. With `az://`, the pods then ask for Azure's workload
                          identity.
                        maxLength: 253
                        minLength: 1
                        type: string
                      unencrypted:
                        description: Lets a new destination do without `keySecret`. Whoever can read the bucket can then read all data.
                        type: boolean
                      url:
                        description: '`s3://BUCKET/PATH`, `gs://BUCKET/PATH` or `az://CONTAINER/PATH`. Several clusters can share one.'
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: place.url must be s3://BUCKET/PATH, gs://BUCKET/PATH or az://CONTAINER/PATH, without credentials
                          rule: self.matches('^(s3|gs|az)://[^/@[:space:]]+(/[^[:space:]]*)?$')
                    required:
                    - url
                    type: object
                    x-kubernetes-validations:
                    - message: 'place needs credentialsSecret, or machineCredentials: true'
                      rule: has(self.credentialsSecret) || has(self.machineCredentials) && self.machineCredentials
                    - message: set either place.keySecret or place.unencrypted
                      rule: '!(has(self.keySecret) && has(self.unencrypted) && self.unencrypted)'
                  without:
                    description: Damaged backups to leave out.
                    items:
                      maxLength: 32
                      minLength: 32
                      type: string
                    maxItems: 64
                    type: array
                required:
                - place
                type: object
              retainedVolumes:
                description: |-
                  What to do with volumes left by an earlier KvCluster of the same name. If this is not set and there are such
                  volumes, the cluster does not start, and the condition RetainedVolumes explains why.
                  Adopt: run the earlier cluster again, on the volumes of the members that it had at the end.
                  StartNew: start an empty cluster and leave the volumes as they are.
                enum:
                - Adopt
                - StartNew
                type: string
              snapshotBytesPerSecond:
                description: |-
                  Maximum rate at which a member sends and receives snapshots, in bytes per second. Default: as fast as possible
                  without delaying writes, but for balancing under load only about 1 MiB/s per core.
                format: int64
                minimum: 0.0
                type: integer
                x-kubernetes-validations:
                - message: 'snapshotBytesPerSecond must be at least 1048576 (1 MiB): a slower snapshot might never finish'
                  rule: self >= 1048576
              splitBytes:
                description: 'Size of the data at which a range is split, in bytes. 0 means never. Default: 536870912 (512 MiB).'
                format: int64
                minimum: 0.0
                type: integer
                x-kubernetes-validations:
                - message: splitBytes must be at least 1048576 (1 MiB), or 0 to turn splits by size off
                  rule: self == 0 || self >= 1048576
              splitRequestsPerSecond:
                description: 'Sustained rate of requests at which a range is split, unless it is the only one. 0 means never. Default: 10000.'
                format: int64
                minimum: 0.0
                type: integer
              sql:
                description: |-
                  Runs SQL gateways behind the Service `NAME-sql`. The Secret of that name has the URI of a superuser. Removing this
                  keeps the tables and the password.
                properties:
                  databases:
                    description: |-
                      Databases to create, each with its owner. The Secret `NAME-sql-db-DATABASE` has the URI of that owner, with `-` for
                      each `_` in the name. Removing an entry deletes neither the database nor the Secret.
                    items:
                      description: A database.
                      properties:
                        name:
                          description: Name of the database, in lower-case letters, digits and `_`. One that exists keeps its tables, and gets the owner.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - message: sql.databases.name must have only lower-case letters, digits and _, begin with a letter, and not end with _
                            rule: self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$')
                          - message: sql.databases.name cannot be that of a template
                            rule: '!(self in [''template0'', ''template1''])'
                        owner:
                          description: |-
                            Name of the role that owns it, which is created too. Databases with the same owner have the password of the first.
                            Default: the name of the database.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                          - message: sql.databases.owner must have only lower-case letters, digits and _, begin with a letter, and not end with _
                            rule: self.matches('^[a-z]([a-z0-9_]*[a-z0-9])?$')
                        passwordSecret:
                          description: |-
                            Secret whose entry `password` is the password of the owner, so that a rebuilt cluster has the same one. Default: the
                            operator makes a password.
                          maxLength: 253
                          type: string
                          x-kubernetes-validations:
                          - message: sql.databases.passwordSecret must be the name of a Secret in the namespace of the KvCluster
                            rule: self.matches('^[a-z0-9][-.a-z0-9]*$')
                      required:
                      - name
                      type: object
                      x-kubernetes-validations:
                      - message: 'the owner of a database cannot be admin, postgres, public or none, or begin with pg_: set another owner'
                        rule: '!((has(self.owner) ? self.owner : self.name) in [''admin'', ''postgres'', ''public'', ''none'']) && !(has(self.owner) ? self.owner : self.name).startsWith(''pg_'')'
                    maxItems: 100
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  passwordSecret:
                    description: |-
                      Secret whose entry `password` is the password of the superuser `admin`, so that a rebuilt cluster has the same one.
                      Default: the operator makes a password.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: sql.passwordSecret must be the name of a Secret in the namespace of the KvCluster
                      rule: self.matches('^[a-z0-9][-.a-z0-9]*$')
                  replicas:
                    default: 2
                    description: Number of gateways, from 0 to 100.
                    format: int64
                    minimum: 0.0
                    type: integer
                    x-kubernetes-validations:
                    - message: sql.replicas must be from 0 to 100
                      rule: self >= 0 && self <= 100
                  resources:
                    description: CPU and memory of each gateway. Defaults are as for members.
                    properties:
                      claims:
                        description: |-
                          Claims lists the names of resources, defined in spec.resourceClaims, that are used by this container.

                          This field depends on the DynamicResourceAllocation feature gate.

                          This field is immutable. It can only be set for containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: Name must match the name of one entry in pod.spec.resourceClaims of the Pod where this field is used. It makes that resource available inside a container.
                              type: string
                            request:
                              description: Request is the name chosen for a request in the referenced claim. If empty, everything from the claim is made available, otherwise only the result of this request.
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: A number with a unit, as in 512Mi, 2Gi, 1.5 or 500m.
                          x-kubernetes-int-or-string: true
                        description: 'Limits describes the maximum amount of compute resources allowed. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/'
                        type: object
                      requests:
                        additionalProperties:
                          description: A number with a unit, as in 512Mi, 2Gi, 1.5 or 500m.
                          x-kubernetes-int-or-string: true
                        description: 'Requests describes the minimum amount of compute resources required. If Requests is omitted for a container, it defaults to Limits if that is explicitly specified, otherwise to an implementation-defined value. Requests cannot exceed Limits. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/'
                        type: object
                    type: object
                    x-kubernetes-validations:
                    - message: the memory limit of a gateway must be at least 192Mi
                      rule: '!has(self.limits) || !(''memory'' in self.limits) || quantity(string(self.limits[''memory''])).compareTo(quantity(''192Mi'')) >= 0'
                  scratch:
                    description: Disk space of each gateway for sorts, joins and writes that do not fit into its memory. It is deleted with the pod.
                    properties:
                      size:
                        description: 'Size of the space, as in `50Gi`. Statements that need more than nine tenths of it fail. Default: `10Gi`.'
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: sql.scratch.size must be a whole number followed by Mi, Gi or Ti, as in 50Gi
                          rule: self.matches('^[1-9][0-9]*(Mi|Gi|Ti)$')
                      storageClassName:
                        description: 'Storage class of an ephemeral volume for the space. Default: the space is on the disk of the pod''s machine.'
                        type: string
                    type: object
                type: object
              storage:
                description: The volume of each member.
                properties:
                  accessMode:
                    description: |-
                      Access mode of the volume. Default: ReadWriteOnce. It cannot be changed.
                      ReadWriteOnce: only one machine at a time can mount the volume.
                      ReadWriteOncePod: only one pod at a time can use the volume, so that no other pod can use it by mistake. This needs
                      a CSI driver.
                    enum:
                    - ReadWriteOnce
                    - ReadWriteOncePod
                    type: string
                    x-kubernetes-validations:
                    - message: storage.accessMode cannot be changed, because existing volumes keep their mode
                      rule: self == oldSelf
                  retention:
                    default: Retain
                    description: |-
                      What happens to the volume claims of members that are removed, and to all claims when the KvCluster is deleted.
                      Retain keeps them until somebody deletes them; no other member uses them. Delete deletes them, together with the
                      volumes and their data, unless the storage class has the reclaim policy Retain.
                    enum:
                    - Retain
                    - Delete
                    type: string
                  size:
                    description: |-
                      Size of the volume, as in `10Gi`. It holds the data, the log and a reserve. The reserve is 5 % of the volume, or
                      more on volumes below 32Gi: 180Mi of 1Gi, and up to 544Mi of 8Gi. Increasing the size expands existing volumes
                      if their storage class allows it. Volumes never shrink: a smaller size applies to new members, and cancels an
                      expansion that has not happened yet.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: 'storage.size must be at least 512Mi: a number followed by Mi, Gi, Ti or Pi, as in 10Gi'
                      rule: self.matches('^[0-9]+([.][0-9]+)?(Mi|Gi|Ti|Pi|M|G|T|P)?$') && quantity(self).compareTo(quantity('512Mi')) >= 0
                  storageClassName:
                    description: 'Storage class of the volume. Default: the default class of the Kubernetes cluster. It cannot be changed.'
                    type: string
                    x-kubernetes-validations:
                    - message: storage.storageClassName cannot be changed, because existing volumes keep their class. To use another class, create a new cluster and copy the data
                      rule: self == oldSelf
                required:
                - size
                type: object
                x-kubernetes-validations:
                - message: storage.storageClassName cannot be changed, because existing volumes keep their class. To use another class, create a new cluster and copy the data
                  rule: has(self.storageClassName) == has(oldSelf.storageClassName)
                - message: storage.accessMode cannot be changed, because existing volumes keep their mode
                  rule: has(self.accessMode) == has(oldSelf.accessMode)
              tls:
                description: |-
                  Encryption of connections. Setting this restarts, one at a time, members whose pods were created by an operator
                  without TLS. Changing it restarts none.
                properties:
                  authorityLifetime:
                    description: 'Lifetime of the cluster''s authority, whose replacement begins after two thirds of it. Default: 87600h (ten years).'
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: 'tls.authorityLifetime must be at least 12m: a whole number followed by s, m or h, as in 87600h'
                      rule: self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) >= duration('12m')
                  certificateLifetime:
                    description: |-
                      Lifetime of the members' certificates, which are renewed after two thirds of it. Clients have a third of it to
                      get a new authority. Default: 2160h (90 days).
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: 'tls.certificateLifetime must be at least 3m: a whole number followed by s, m or h, as in 2160h'
                      rule: self.matches('^[1-9][0-9]{0,5}(ms|s|m|h)$') && duration(self) >= duration('3m')
                  mode:
                    description: |-
                      Required: clients have to use TLS. Permissive: they may. Off means the same as Permissive, because members and the
                      operator always use TLS. If this is not set, a new cluster is Required, and any other keeps its mode.
                    enum:
                    - Permissive
                    - Required
                    - 'Off'
                    type: string
                  secrets:
                    description: Your own authority and certificates, in Secrets beside the KvCluster.
                    properties:
                      authority:
                        description: |-
                          Secret with the self-signed certificate (tls.crt) and the key (tls.key) of the cluster's authority, so that a
                          rebuilt cluster has the same one. Its key gives every right: use it for nothing else. Default: the operator makes
                          an authority.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: tls.secrets.authority must be the name of a Secret in the namespace of the KvCluster
                          rule: self.matches('^[a-z0-9][-.a-z0-9]*$')
                      clientAuthority:
                        description: |-
                          Secret whose ca.crt has the authorities that sign certificates of clients, besides the cluster's own. An
                          authority that is replaced stays trusted for a third of `tls.certificateLifetime`.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: tls.secrets.clientAuthority must be the name of a Secret in the namespace of the KvCluster
                          rule: self.matches('^[a-z0-9][-.a-z0-9]*$')
                      server:
                        description: |-
                          Secret with the certificate that clients see (tls.crt), its key (tls.key), and optionally its authority (ca.crt).
                          The certificate needs the names `NAME.NAMESPACE.svc`, `NAME-peers.NAMESPACE.svc` and
                          `*.NAME-peers.NAMESPACE.svc`.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: tls.secrets.server must be the name of a Secret in the namespace of the KvCluster
                          rule: self.matches('^[a-z0-9][-.a-z0-9]*$')
                    type: object
                type: object
                x-kubernetes-validations:
                - message: 'tls.authorityLifetime must be at least four times tls.certificateLifetime, so that there is time to replace the authority (defaults: 87600h and 2160h)'
                  rule: 'has(self.certificateLifetime) && !self.certificateLifetime.matches(''^[1-9][0-9]{0,5}(ms|s|m|h)$'') || has(self.authorityLifetime) && !self.authorityLifetime.matches(''^[1-9][0-9]{0,5}(ms|s|m|h)$'') || (has(self.certificateLifetime) ? duration(self.certificateLifetime) : duration(''2160h'')).getSeconds() * 4 <= (has(self.authorityLifetime) ? duration(self.authorityLifetime) : duration(''87600h'')).getSeconds()'
              tolerations:
                description: Node taints that pods tolerate.
                items:
                  description: The pod this Toleration is attached to tolerates any taint that matches the triple <key,value,effect> using the matching operator <operator>.
                  properties:
                    effect:
                      description: Effect indicates the taint effect to match. Empty means match all taint effects. When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                      type: string
                    key:
                      description: Key is the taint key that the toleration applies to. Empty means match all taint keys. If the key is empty, operator must be Exists; this combination means to match all values and all keys.
                      type: string
                    operator:
                      description: Operator represents a key's relationship to the value. Valid operators are Exists and Equal. Defaults to Equal. Exists is equivalent to wildcard for value, so that a pod can tolerate all taints of a particular category.
                      type: string
                    tolerationSeconds:
                      description: TolerationSeconds represents the period of time the toleration (which must be of effect NoExecute, otherwise this field is ignored) tolerates the taint. By default, it is not set, which means tolerate the taint forever (do not evict). Zero and negative values will be treated as 0 (evict immediately) by the system.
                      format: int64
                      type: integer
                    value:
                      description: Value is the taint value the toleration matches to. If the operator is Exists, the value should be empty, otherwise just a regular string.
                      type: string
                  type: object
                type: array
              topologySpreadConstraints:
                description: |-
                  How pods are spread over the nodes. A constraint without labelSelector counts the pods of this cluster. None counts
                  members that are being replaced or removed. Default: over zones, as evenly as possible. An empty list disables
                  this, and also the default preference for different machines.
                items:
                  description: TopologySpreadConstraint specifies how to spread matching pods among the given topology.
                  properties:
                    labelSelector:
                      description: LabelSelector is used to find matching pods. Pods that match this label selector are counted to determine the number of pods in their corresponding topology domain.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                          items:
                            description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector applies to.
                                type: string
                              operator:
                                description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                items:
                                  type: string
                                type: array
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                    matchLabelKeys:
                      description: |-
                        MatchLabelKeys is a set of pod label keys to select the pods over which spreading will be calculated. The keys are used to lookup values from the incoming pod labels, those key-value labels are ANDed with labelSelector to select the group of existing pods over which spreading will be calculated for the incoming pod. The same key is forbidden to exist in both MatchLabelKeys and LabelSelector. MatchLabelKeys cannot be set when LabelSelector isn't set. Keys that don't exist in the incoming pod labels will be ignored. A null or empty list means only match against labelSelector.

                        This is a beta field and requires the MatchLabelKeysInPodTopologySpread feature gate to be enabled (enabled by default).
                      items:
                        type: string
                      type: array
                    maxSkew:
                      description: 'MaxSkew describes the degree to which pods may be unevenly distributed. When `whenUnsatisfiable=DoNotSchedule`, it is the maximum permitted difference between the number of matching pods in the target topology and the global minimum. The global minimum is the minimum number of matching pods in an eligible domain or zero if the number of eligible domains is less than MinDomains. For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same labelSelector spread as 2/2/1: In this case, the global minimum is 1. | zone1 | zone2 | zone3 | |  P P  |  P P  |   P   | - if MaxSkew is 1, incoming pod can only be scheduled to zone3 to become 2/2/2; scheduling it onto zone1(zone2) would make the ActualSkew(3-1) on zone1(zone2) violate MaxSkew(1). - if MaxSkew is 2, incoming pod can be scheduled onto any zone. When `whenUnsatisfiable=ScheduleAnyway`, it is used to give higher precedence to topologies that satisfy it. It''s a required field. Default value is 1 and 0 is not allowed.'
                      format: int32
                      type: integer
                    minDomains:
                      description: |-
                        MinDomains indicates a minimum number of eligible domains. When the number of eligible domains with matching topology keys is less than minDomains, Pod Topology Spread treats "global minimum" as 0, and then the calculation of Skew is performed. And when the number of eligible domains with matching topology keys equals or greater than minDomains, this value has no effect on scheduling. As a result, when the number of eligible domains is less than minDomains, scheduler won't schedule more than maxSkew Pods to those domains. If value is nil, the constraint behaves as if MinDomains is equal to 1. Valid values are integers greater than 0. When value is not nil, WhenUnsatisfiable must be DoNotSchedule.

                        For example, in a 3-zone cluster, MaxSkew is set to 2, MinDomains is set to 5 and pods with the same labelSelector spread as 2/2/2: | zone1 | zone2 | zone3 | |  P P  |  P P  |  P P  | The number of domains is less than 5(MinDomains), so "global minimum" is treated as 0. In this situation, new pod with the same labelSelector cannot be scheduled, because computed skew will be 3(3 - 0) if new Pod is scheduled to any of the three zones, it will violate MaxSkew.
                      format: int32
                      type: integer
                    nodeAffinityPolicy:
                      description: |-
                        NodeAffinityPolicy indicates how we will treat Pod's nodeAffinity/nodeSelector when calculating pod topology spread skew. Options are: - Honor: only nodes matching nodeAffinity/nodeSelector are included in the calculations. - Ignore: nodeAffinity/nodeSelector are ignored. All nodes are included in the calculations.

                        If this value is nil, the behavior is equivalent to the Honor policy.
                      type: string
                    nodeTaintsPolicy:
                      description: |-
                        NodeTaintsPolicy indicates how we will treat node taints when calculating pod topology spread skew. Options are: - Honor: nodes without taints, along with tainted nodes for which the incoming pod has a toleration, are included. - Ignore: node taints are ignored. All nodes are included.

                        If this value is nil, the behavior is equivalent to the Ignore policy.
                      type: string
                    topologyKey:
                      description: TopologyKey is the key of node labels. Nodes that have a label with this key and identical values are considered to be in the same topology. We consider each <key, value> as a "bucket", and try to put balanced number of pods into each bucket. We define a domain as a particular instance of a topology. Also, we define an eligible domain as a domain whose nodes meet the requirements of nodeAffinityPolicy and nodeTaintsPolicy. e.g. If TopologyKey is "kubernetes.io/hostname", each Node is a domain of that topology. And, if TopologyKey is "topology.kubernetes.io/zone", each zone is a domain of that topology. It's a required field.
                      type: string
                    whenUnsatisfiable:
                      description: |-
                        WhenUnsatisfiable indicates how to deal with a pod if it doesn't satisfy the spread constraint. - DoNotSchedule (default) tells the scheduler not to schedule it. - ScheduleAnyway tells the scheduler to schedule the pod in any location,
                          but giving higher precedence to topologies that would help reduce the
                          skew.
                        A constraint is considered "Unsatisfiable" for an incoming pod if and only if every possible node assignment for that pod would violate "MaxSkew" on some topology. For example, in a 3-zone cluster, MaxSkew is set to 1, and pods with the same labelSelector spread as 3/1/1: | zone1 | zone2 | zone3 | | P P P |   P   |   P   | If WhenUnsatisfiable is set to DoNotSchedule, incoming pod can only be scheduled to zone2(zone3) to become 3/2/1(3/1/2) as ActualSkew(2-1) on zone2(zone3) satisfies MaxSkew(1). In other words, the cluster can still be imbalanced, but scheduler won't make it *more* imbalanced. It's a required field.
                      type: string
                  required:
                  - maxSkew
                  - topologyKey
                  - whenUnsatisfiable
                  type: object
                type: array
            required:
            - image
            - storage
            type: object
            x-kubernetes-validations:
            - message: ranges.rules can only name regions that are in spec.regions
              rule: '!has(self.ranges) || !has(self.ranges.rules) || self.ranges.rules.all(rule, has(self.regions) && rule.regions.all(name, name in self.regions) && (!has(rule.readers) || rule.readers.all(name, name in self.regions)))'
          status:
            description: The observed state of the cluster.
            properties:
              becameAvailable:
                description: Whether all voters have been ready at the same time at least once. From then on the client Service selects pods.
                type: boolean
              bootstrapped:
                description: Whether the first member has bootstrapped the cluster. This happens only once.
                type: boolean
              clusterId:
                description: Random id of the cluster, which never changes.
                type: string
              clusterVersion:
                description: Feature version of the cluster, which all members support.
                type: string
              conditions:
                description: |-
                  Conditions of the cluster, such as Ready and Available. Their messages explain problems and what to do about
                  them.
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              configuration:
                description: The latest committed Raft configuration that the operator has seen.
                properties:
                  index:
                    description: Log index of the configuration.
                    format: int64
                    minimum: 0.0
                    type: integer
                  term:
                    description: Term of the configuration.
                    format: int64
                    minimum: 0.0
                    type: integer
                  voters:
                    description: Node ids of the voters.
                    items:
                      format: int64
                      minimum: 0.0
                      type: integer
                    type: array
                required:
                - index
                - term
                - voters
                type: object
              faultTolerance:
                description: |-
                  The failures that the cluster survives right now. Absent while there is no leader, or if it is older than version
                  0.2.0.
                properties:
                  failures:
                    description: How many more members can fail, whichever they are, without any range losing its majority.
                    format: int64
                    minimum: 0.0
                    type: integer
                  limitedBy:
                    description: What keeps that number from being higher.
                    type: string
                  neededZones:
                    description: The zones whose loss would leave a range without a majority. Empty if fewer than two zones are known.
                    items:
                      type: string
                    type: array
                required:
                - failures
                type: object
              first:
                description: |-
                  The member that bootstraps the cluster. It is recorded before the bootstrap, so that no other disk can do it
                  again.
                properties:
                  diskId:
                    description: 'Id of its disk: 32 hexadecimal digits.'
                    type: string
                  node:
                    description: Node id of the member.
                    format: int64
                    minimum: 0.0
                    type: integer
                required:
                - diskId
                - node
                type: object
              foundedClusterId:
                description: The id that members and backups have instead, after a restore or a recovery.
                type: string
              leader:
                description: Node id of the leader. Once the cluster has been split, this is the leader of the system range.
                format: int64
                minimum: 0.0
                type: integer
              members:
                description: The members, ordered by node id.
                items:
                  description: A member of the cluster.
                  properties:
                    bytes:
                      description: Estimated size of these copies in bytes, rounded like the free space.
                      format: int64
                      minimum: 0.0
                      type: integer
                    disk:
                      description: 'Id of the disk: 32 hexadecimal digits.'
                      type: string
                    draining:
                      description: Whether its ranges are moved to other members, because it is being removed or an administrator drains it.
                      type: boolean
                    freeBytes:
                      description: Free space on the volume in bytes, rounded to avoid status updates of an idle cluster.
                      format: int64
                      minimum: 0.0
                      type: integer
                    lag:
                      description: |-
                        Number of log entries by which the member is behind the leader. 0 means that it has caught up, that is, it is at
                        most 1,000 entries behind. Once the cluster has been split, this covers only the system range.
                      format: int64
                      minimum: 0.0
                      type: integer
                    leader:
                      default: false
                      description: Whether the member is the leader.
                      type: boolean
                    needed:
                      description: Whether the member must not go now, because some range has no majority without it.
                      type: boolean
                    node:
                      description: Node id of the member. Every id is used for a single disk and never reused.
                      format: int64
                      minimum: 0.0
                      type: integer
                    pod:
                      description: Name of the pod.
                      type: string
                    ready:
                      default: false
                      description: 'Whether the member should receive requests: it is a voter, or a learner that has caught up.'
                      type: boolean
                    region:
                      description: Its region, if the spec has any.
                      type: string
                    replicas:
                      description: Number of ranges of which the member has a copy, once the cluster has been split.
                      format: int64
                      minimum: 0.0
                      type: integer
                    role:
                      description: |-
                        Role of the member. A Voter counts towards the quorum. A Learner receives the log and serves follower reads, but
                        does not vote. Once the cluster has been split, this is the role in the system range: any member can vote in the
                        others. A member without a role is being added or removed.
                      enum:
                      - Voter
                      - Learner
                      type: string
                    version:
                      description: Version of kv-node that the member runs.
                      type: string
                    zone:
                      description: Zone of the machine on which the member runs, if that is known.
                      type: string
                  required:
                  - node
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - node
                x-kubernetes-list-type: map
              observedGeneration:
                description: The latest generation of the spec that the operator has processed.
                format: int64
                type: integer
              phase:
                description: |-
                  Summary of the state of the cluster.
                  Starting: it has not been available yet.
                  Running: it matches the spec.
                  Changing: it serves requests while members are added, removed, replaced or restarted.
                  Degraded: it serves requests, but members are missing or unhealthy.
                  Unavailable: it has no leader or no quorum, for all keys or for some.
                  Paused: spec.paused is set, and the operator changes nothing.
                  Deleting: it is being deleted.
                enum:
                - Starting
                - Running
                - Changing
                - Degraded
                - Unavailable
                - Paused
                - Deleting
                type: string
              ranges:
                description: |-
                  The ranges that hold the keys. Only `total` is present while the cluster has no leader, and the figures about
                  placement and moves only once it has been split.
                properties:
                  blocked:
                    description: Ranges that have to move for a repair or a drain, but that no member can take.
                    format: int64
                    minimum: 0.0
                    type: integer
                  leaderless:
                    description: Ranges without a leader; there may be more. Their keys are not served.
                    format: int64
                    minimum: 0.0
                    type: integer
                  moving:
                    description: Ranges that have to move, now or later.
                    format: int64
                    minimum: 0.0
                    type: integer
                  movingFor:
                    description: 'Why ranges are moving now, the most urgent reason first: repair, drain, surplus, rule, spread, space, load or merge.'
                    items:
                      type: string
                    type: array
                  replication:
                    description: Number of copies that each range should have.
                    format: int64
                    minimum: 0.0
                    type: integer
                  secondsLeft:
                    description: Estimated time until all moves are done. Absent if nothing moves, or if no move has finished yet.
                    format: int64
                    minimum: 0.0
                    type: integer
                  shortOfCopies:
                    description: Ranges with fewer live voters than they should have.
                    format: int64
                    minimum: 0.0
                    type: integer
                  total:
                    description: 'Number of ranges: 1 until the cluster is split.'
                    format: int64
                    minimum: 0.0
                    type: integer
                  unavailable:
                    description: Ranges without a live majority.
                    format: int64
                    minimum: 0.0
                    type: integer
                required:
                - total
                type: object
              recovery:
                description: The recovery from the loss of a majority.
                properties:
                  applying:
                    description: The plan that is being applied.
                    properties:
                      acceptEmpty:
                        description: Whether lost spans are given up.
                        type: boolean
                      hash:
                        description: Its hash.
                        type: string
                      survivors:
                        description: The members that have data.
                        items:
                          format: int64
                          minimum: 0.0
                          type: integer
                        type: array
                    required:
                    - acceptEmpty
                    - hash
                    - survivors
                    type: object
                  plan:
                    description: The plan on offer.
                    properties:
                      doubtful:
                        description: Transactions that are discarded, but may have been committed.
                        format: int64
                        minimum: 0.0
                        type: integer
                      hash:
                        description: The value for the annotation `kvcluster.dev/recover`.
                        type: string
                      intact:
                        description: Key spans that keep every acknowledged write.
                        format: int64
                        minimum: 0.0
                        type: integer
                      latestBackup:
                        description: Time of the latest known backup.
                        type: string
                      lost:
                        description: Key spans without a copy.
                        format: int64
                        minimum: 0.0
                        type: integer
                      possiblyBehind:
                        description: Key spans that may lack their last writes.
                        format: int64
                        minimum: 0.0
                        type: integer
                      torn:
                        description: Committed transactions that may be incomplete.
                        format: int64
                        minimum: 0.0
                        type: integer
                    required:
                    - doubtful
                    - hash
                    - intact
                    - lost
                    - possiblyBehind
                    - torn
                    type: object
                  usedHash:
                    description: A hash in the annotation that has been used, and does not count again.
                    type: string
                type: object
              replicas:
                description: Number of members in the Raft configuration, as reported by the leader.
                format: int64
                minimum: 0.0
                type: integer
              restore:
                description: The restore that the cluster started from.
                properties:
                  foundNoBackup:
                    description: Whether the cluster has started empty, because the destination had no backup of it.
                    type: boolean
                  layer:
                    description: The last backup of the chain.
                    type: string
                  nodes:
                    description: The members that it was loaded into.
                    items:
                      format: int64
                      minimum: 0.0
                      type: integer
                    type: array
                  sourceClusterId:
                    description: Id of the cluster that was backed up.
                    type: string
                  time:
                    description: The same as a time.
                    format: date-time
                    type: string
                  timestamp:
                    description: The timestamp of the restored state.
                    type: string
                type: object
              security:
                description: Encryption and access as they are in effect.
                properties:
                  accessEnforced:
                    default: false
                    description: Whether calls that are not granted are refused.
                    type: boolean
                  authority:
                    description: SHA-256 fingerprint of the authority that signs.
                    type: string
                  certificatesExpire:
                    description: When the first of the certificates that members use expires.
                    format: date-time
                    type: string
                  formerClientAuthorities:
                    description: Authorities of clients from `spec.tls.secrets` that were replaced, but are still trusted.
                    items:
                      description: An authority that was replaced.
                      properties:
                        fingerprint:
                          description: Its SHA-256 fingerprint.
                          type: string
                        until:
                          description: When members stop trusting it.
                          format: date-time
                          type: string
                      required:
                      - fingerprint
                      - until
                      type: object
                    type: array
                  membersUseTls:
                    default: false
                    description: Whether members use TLS. The operator then connects only with TLS.
                    type: boolean
                  replacement:
                    description: What the replacement of the authority is waiting for.
                    type: string
                  tlsRequired:
                    default: false
                    description: Whether clients have to use TLS.
                    type: boolean
                  trustedAuthorities:
                    description: Fingerprints of all trusted authorities. There are several while one replaces another.
                    items:
                      type: string
                    type: array
                type: object
              selector:
                description: Label selector of the pods, for `kubectl scale` and autoscalers.
                type: string
              voters:
                description: Number of members that vote.
                format: int64
                minimum: 0.0
                type: integer
            type: object
        required:
        - spec
        title: KvCluster
        type: object
        x-kubernetes-validations:
        - message: the name of a KvCluster can have at most 40 characters, because the names of its members are longer
          rule: size(self.metadata.name) <= 40
        - message: 'the name of a KvCluster must begin with a lower-case letter, contain only lower-case letters, digits and ''-'', and not end in ''-peers'': the names of its Services are derived from it'
          rule: self.metadata.name.matches('^[a-z][-a-z0-9]*$') && !self.metadata.name.endsWith('-peers')
        - message: the names of a KvCluster and of a region can have at most 59 characters together
          rule: '!has(self.spec.regions) || self.spec.regions.all(name, size(self.metadata.name) + size(name) <= 59)'
        - message: 'to add sql to an open cluster, set access: unless that is Enforced, whoever reaches the members can bypass the passwords of SQL'
          rule: '!has(self.spec.sql) || has(self.spec.access) || has(oldSelf.spec.sql) || !has(oldSelf.status) || !has(oldSelf.status.security) || oldSelf.status.security.?accessEnforced.orValue(false)'
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
      status: {}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters]
    verbs: [get, list, watch]
  - apiGroups: [kvcluster.dev]
    resources: [kvaccesses, kvbackups, kvbackupschedules]
    verbs: [list, watch]
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters/status, kvaccesses/status, kvbackups/status, kvbackupschedules/status]
    verbs: [patch]
  # Needed for owner references with blockOwnerDeletion if the API server checks them
  # (OwnerReferencesPermissionEnforcement).
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters/finalizers]
    verbs: [update]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  # Backups, restores and recoveries run kvctl in pods of their own.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, create, patch, delete]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [get, create, patch, delete]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Certificates. The operator reads them by name and cannot list them. RBAC cannot restrict this to a pattern of names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, update, delete]
  # The public certificate of each cluster's authority. On OpenShift, "delete" is needed to change the owner.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, create, patch]
  # Lets the operator detect volumes that are lost because they are bound to a node that no longer exists, and
  # find the zones of nodes.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster-view
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters, kvclusters/status, kvclusters/scale, kvaccesses, kvaccesses/status]
    verbs: [get, list, watch]
  - apiGroups: [kvcluster.dev]
    resources: [kvbackups, kvbackups/status, kvbackupschedules, kvbackupschedules/status]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster-edit
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters, kvaccesses, kvbackups, kvbackupschedules]
    verbs: [create, update, patch, delete]
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters/scale]
    verbs: [update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kvcluster
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kvcluster
subjects:
  - kind: ServiceAccount
    name: kvcluster
    namespace: kvcluster-system
---
# The Lease that selects the active replica. RBAC cannot restrict "create" to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvcluster-lease
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kvcluster-operator]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvcluster-lease
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kvcluster-lease
subjects:
  - kind: ServiceAccount
    name: kvcluster
    namespace: kvcluster-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvcluster
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-operator
      app.kubernetes.io/instance: kvcluster
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvcluster-operator
        app.kubernetes.io/instance: kvcluster
        app.kubernetes.io/version: "0.3.0"
    spec:
      serviceAccountName: kvcluster
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: kv-operator
          image: localhost/kv-operator:0.3.0
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --lease-name=kvcluster-operator
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: KV_OPERATOR_LOG_LEVEL
              value: "info"
          ports:
            - name: http
              containerPort: 8080
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 20m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-operator
              app.kubernetes.io/instance: kvcluster
---
# Denies the deletion of a volume claim that a majority of the voters depends on. Members can be replaced by deleting
# their claims and pods, but deleting the next claim before the last member is replaced could destroy all data. If the
# check itself fails, the deletion is allowed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kvcluster-needed-volumes
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: kvcluster.dev/v1alpha1
    kind: KvCluster
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: kvcluster.dev/cluster, operator: Exists}
        - {key: kvcluster.dev/node-id, operator: Exists}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumeclaims]
        operations: [DELETE]
  matchConditions:
    # Kubernetes controllers delete the claims of a deleted namespace or KvCluster, and the operator deletes those that
    # no member uses any longer.
    - name: by-no-controller
      expression: >-
        !("system:serviceaccounts:kube-system" in request.userInfo.groups) &&
        request.userInfo.username != "system:kube-controller-manager" &&
        request.userInfo.username != "system:serviceaccount:kvcluster-system:kvcluster"
  variables:
    - name: node
      expression: oldObject.metadata.labels["kvcluster.dev/node-id"]
    - name: voters
      expression: >-
        params.metadata.name == oldObject.metadata.labels["kvcluster.dev/cluster"] &&
        has(params.status) && has(params.status.members) ?
        params.status.members.filter(one, has(one.role) && one.role == "Voter") : []
    - name: others
      expression: variables.voters.filter(one, string(one.node) != variables.node)
  validations:
    - expression: >-
        size(variables.others) == size(variables.voters) || size(variables.others) == 0 ||
        size(variables.others.filter(one, one.ready)) * 2 > size(variables.voters)
      messageExpression: >-
        "the volume of member " + variables.node + " is needed, because other members of KvCluster " + params.metadata.name +
        " are not ready: wait until the KvCluster is Ready. To delete all data, delete the KvCluster first"
    # Once the cluster has been split, any member may vote in a range, and any two may share one. The volume of a member
    # that is down is not needed as long as every range has a majority without it, which the leader knows best.
    - expression: >-
        size(variables.others) == 0 ||
        params.status.members.all(one,
          string(one.node) != variables.node || one.?replicas.orValue(0) == 0 ||
          !one.?needed.orValue(false) &&
          params.status.?ranges.?unavailable.orValue(1) == 0 && params.status.?ranges.?replication.orValue(1) > 1 &&
          (!one.ready ||
            params.status.?ranges.?shortOfCopies.orValue(1) == 0 &&
            params.status.members.all(other, other.ready || other.?replicas.orValue(0) == 0)))
      messageExpression: >-
        "the volume of member " + variables.node + " may be needed, because ranges of KvCluster " + params.metadata.name +
        " have too few other copies: wait until the KvCluster is Ready, or drain the member first"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kvcluster-needed-volumes
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
spec:
  policyName: kvcluster-needed-volumes
  validationActions: [Deny]
  paramRef:
    # Selects all KvClusters in the namespace of the claim.
    selector: {}
    parameterNotFoundAction: Allow
