apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvbackupschedules.kvcluster.dev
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
