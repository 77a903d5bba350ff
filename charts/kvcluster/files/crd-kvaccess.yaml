apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kvaccesses.kvcluster.dev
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
