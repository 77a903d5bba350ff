{{- /* A pod that creates a small KvCluster, uses it, and deletes it. It has permissions for that cluster only. */}}
{{- $name := printf "%s-test" (include "kvcluster.fullname" .) }}
{{- $namespace := include "kvcluster.testNamespace" . }}
{{- $cluster := "kvcluster-helm-test" }}
{{- $hooks := dict "helm.sh/hook" "test" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $labels := dict "app.kubernetes.io/name" "kvcluster-test" "app.kubernetes.io/instance" .Release.Name }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
  annotations:
    {{- toYaml $hooks | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
  annotations:
    {{- toYaml $hooks | nindent 4 }}
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters]
    verbs: [create]
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters]
    resourceNames: [{{ $cluster }}]
    verbs: [get, delete]
  # The members of a new cluster have the ids 1, 2 and 3.
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [{{ $cluster }}-m1-0, {{ $cluster }}-m2-0, {{ $cluster }}-m3-0]
    verbs: [get, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: [{{ $cluster }}-m1, {{ $cluster }}-m2, {{ $cluster }}-m3]
    verbs: [delete]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $cluster }}-authority]
    verbs: [get]
---
apiVersion: kvcluster.dev/v1alpha1
kind: KvAccess
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
  annotations:
    {{- toYaml $hooks | nindent 4 }}
spec:
  cluster: {{ $cluster }}
  subjects: ["serviceaccount:{{ $namespace }}/{{ $name }}"]
  prefixes: [helm-test/]
  verbs: [read, write]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
  annotations:
    {{- toYaml $hooks | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $namespace }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: true
  enableServiceLinks: false
  securityContext:
    {{- include "kvcluster.podSecurity" . | nindent 4 }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  volumes:
    - name: token
      projected:
        sources:
          - serviceAccountToken:
              audience: {{ $cluster }}.{{ $namespace }}.svc
              path: token
    - name: authority
      emptyDir: {}
  containers:
    - name: test
      image: {{ include "kvcluster.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - helm-test
        - --cluster={{ $cluster }}
        - --namespace={{ $namespace }}
        - --image={{ .Values.test.image }}
        - --storage={{ .Values.test.storage }}
        {{- with .Values.test.storageClassName }}
        - --storage-class={{ . }}
        {{- end }}
        {{- range .Values.imagePullSecrets }}
        - --image-pull-secret={{ .name }}
        {{- end }}
        - --token-file=/kv/token/token
        - --authority-file=/kv/authority/ca.crt
        - --timeout={{ .Values.test.timeout }}
      volumeMounts:
        - name: token
          mountPath: /kv/token
          readOnly: true
        - name: authority
          mountPath: /kv/authority
      resources:
        requests:
          cpu: 20m
          memory: 32Mi
        limits:
          memory: 128Mi
      securityContext:
        {{- include "kvcluster.containerSecurity" . | nindent 8 }}
