{{- if .Values.networkPolicy.enabled }}
{{- $namespaces := .Values.networkPolicy.memberNamespaces | default (list (.Values.watchNamespace | default .Release.Namespace)) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kvcluster.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "kvcluster.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "kvcluster.selector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - port: 8080
      {{- with .Values.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  egress:
    # The administration and health ports of members.
    - ports:
        - port: 7401
        - port: 7402
      to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
    # The API server, which no selector can match, and DNS.
    - ports:
        {{- /* The value may be missing after "helm upgrade --reuse-values" from an older release. */}}
        {{- range .Values.networkPolicy.apiServerPorts | default (list 443 6443) }}
        - port: {{ . }}
        {{- end }}
        {{- include "kvcluster.dnsPorts" $ | nindent 8 }}
{{- range $namespaces }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "kvcluster.fullname" $ }}-members
  namespace: {{ . }}
  labels:
    {{- include "kvcluster.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kvcluster
  policyTypes: [Ingress, Egress]
  ingress:
    # Clients. Members are clients, too, since kvctl in a pod connects to the other members.
    - ports:
        - port: 7400
        - port: 2379
      {{- with $.Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-test
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-worker
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-sql
        {{- toYaml . | nindent 8 }}
      {{- end }}
    # Only peers, the operator and its pods for backups and recoveries may reach the administration port.
    - ports:
        - port: 7401
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-worker
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ $.Release.Namespace }}
          podSelector:
            matchLabels:
              {{- include "kvcluster.selector" $ | nindent 14 }}
    # Health and metrics.
    - ports:
        - port: 7402
      {{- with $.Values.networkPolicy.monitoring }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  egress:
    - ports:
        - port: 7400
        - port: 7401
        - port: 2379
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
    - ports:
        {{- include "kvcluster.dnsPorts" $ | nindent 8 }}
{{- end }}
{{- end }}
