# Enables every option of the chart.
image:
  repository: example.org/kv-operator
  tag: 1.2.3
  pullPolicy: Always
imagePullSecrets:
  - name: registry
replicas: 2
clusterDomain: k8s.example.org
podAnnotations:
  example.org/team: storage
podLabels:
  team: storage
nodeSelector:
  kubernetes.io/os: linux
tolerations:
  - key: control-plane
    operator: Exists
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 1
        preference:
          matchExpressions:
            - key: node-role.kubernetes.io/infra
              operator: Exists
priorityClassName: system-cluster-critical
networkPolicy:
  enabled: true
  # The value is missing after "helm upgrade --reuse-values" from an older release.
  apiServerPorts: null
  memberNamespaces: [data, more-data]
  clients:
    - namespaceSelector:
        matchLabels:
          team: applications
  monitoring:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
monitoring:
  podMonitor:
    enabled: true
    labels:
      release: prometheus
  prometheusRule:
    enabled: true
    labels:
      release: prometheus
    runbookUrl: https://example.org/runbooks
  dashboard:
    enabled: true
test:
  image: example.org/kv-node:1.2.3
  storageClassName: fast
