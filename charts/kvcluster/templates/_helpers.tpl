{{- define "kvcluster.fullname" -}}
{{- if contains "kvcluster" .Release.Name -}}
{{- .Release.Name | trunc 50 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-kvcluster" .Release.Name | trunc 50 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/* The name of the Lease that the operators of a release share. */}}
{{- define "kvcluster.lease" -}}
{{ include "kvcluster.fullname" . }}-operator
{{- end -}}

{{/* The name prefix of ClusterRoles that every release creates. Only the release that installs the custom resource uses
the plain name, so that the names of several releases differ. */}}
{{- define "kvcluster.clusterWideName" -}}
{{ include "kvcluster.fullname" . }}{{ if not .Values.crd.install }}-{{ .Release.Namespace }}{{ end }}
{{- end -}}

{{- define "kvcluster.selector" -}}
app.kubernetes.io/name: kvcluster-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "kvcluster.labels" -}}
{{ include "kvcluster.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "kvcluster.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{/* The namespace in which "helm test" creates its cluster. The operator has to watch it. */}}
{{- define "kvcluster.testNamespace" -}}
{{ .Values.watchNamespace | default .Release.Namespace }}
{{- end -}}

{{- define "kvcluster.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{/* There is no runAsUser, since OpenShift refuses pods that set it. The image sets the user instead. */}}
{{- define "kvcluster.podSecurity" -}}
runAsNonRoot: true
seccompProfile:
  type: RuntimeDefault
{{- end -}}

{{/* The ports on which DNS pods listen, which is 5353 on OpenShift. NetworkPolicies apply to the ports of pods, not to
those of Services. */}}
{{- define "kvcluster.dnsPorts" -}}
- port: 53
  protocol: UDP
- port: 53
  protocol: TCP
- port: 5353
  protocol: UDP
- port: 5353
  protocol: TCP
{{- end -}}

{{/* The permissions of the operator for KvClusters and their objects, in one or all namespaces. */}}
{{- define "kvcluster.rules" -}}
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
  verbs: [get, list, watch, create, patch{{ if .Values.rbac.deleteClaims }}, delete{{ end }}]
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
{{- end -}}
