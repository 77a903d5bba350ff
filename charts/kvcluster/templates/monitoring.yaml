{{- $name := include "kvcluster.fullname" . }}
{{- with .Values.monitoring.podMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "kvcluster.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "kvcluster.selector" $ | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      interval: {{ .interval }}
      # The operator sets the label "cluster" to the name of the KvCluster. This renames it to "kvcluster", since
      # "cluster" commonly names the Kubernetes cluster.
      honorLabels: true
      metricRelabelings:
        - sourceLabels: [cluster]
          regex: (.+)
          targetLabel: kvcluster
        - action: labeldrop
          regex: cluster
{{- $interval := .interval }}
{{- $labels := .labels }}
{{- range list (list "members" "kvcluster" "cluster") (list "gateways" "kvcluster-sql" "gateway_of") }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}-{{ index . 0 }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "kvcluster.labels" $ | nindent 4 }}
    {{- with $labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    {{- if $.Values.watchNamespace }}
    matchNames: [{{ $.Values.watchNamespace }}]
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ index . 1 }}
  podMetricsEndpoints:
    - port: http
      interval: {{ $interval }}
      relabelings:
        # Alerts and the dashboard identify KvClusters by this label.
        - sourceLabels: [__meta_kubernetes_pod_label_kvcluster_dev_{{ index . 2 }}]
          targetLabel: kvcluster
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.prometheusRule }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "kvcluster.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $.Files.Get "files/alerts.yaml" | replace "RUNBOOK_URL" .runbookUrl | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.dashboard }}
{{- if .enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "kvcluster.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  kvcluster.json: |
    {{- $.Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
{{- end }}
