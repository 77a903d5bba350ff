{{- if not .Values.watchNamespace }}
{{- $name := include "kvcluster.fullname" . }}
# Denies the deletion of a volume claim that a majority of the voters depends on. Members can be replaced by deleting
# their claims and pods, but deleting the next claim before the last member is replaced could destroy all data. If the
# check itself fails, the deletion is allowed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-needed-volumes
  labels:
    {{- include "kvcluster.labels" . | nindent 4 }}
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
        request.userInfo.username != "system:serviceaccount:{{ .Release.Namespace }}:{{ $name }}"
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
  name: {{ $name }}-needed-volumes
  labels:
    {{- include "kvcluster.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}-needed-volumes
  validationActions: [Deny]
  paramRef:
    # Selects all KvClusters in the namespace of the claim.
    selector: {}
    parameterNotFoundAction: Allow
{{- end }}
