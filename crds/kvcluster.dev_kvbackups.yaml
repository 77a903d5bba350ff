apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvbackups.kvcluster.dev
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
