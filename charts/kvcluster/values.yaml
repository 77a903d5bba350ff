# Values of the KvCluster operator. values.schema.json validates them, so a misspelt value is an error.

image:
  # No registry publishes the image yet: docs/operate/install.md says how to build and push it.
  repository: localhost/kv-operator
  # Defaults to the appVersion of the chart.
  tag: ""
  pullPolicy: IfNotPresent
# Secrets for pulling the image, such as "- name: registry". "helm test" also uses them to pull the image of its
# members, for which they have to exist in watchNamespace.
imagePullSecrets: []

# Number of operator pods, 1 or 2. Only the one that holds the Lease is active. With two, the second takes over within
# seconds if the node of the first fails.
replicas: 1

# The namespace in which the operator manages KvClusters. Empty for all namespaces. If it is set, the operator gets a
# Role in that namespace instead of a ClusterRole. Two releases must never watch the same namespace: their operators do
# not coordinate, and both would be active.
watchNamespace: ""

# The DNS domain of the Kubernetes cluster, for the names in the certificates of members. Empty for cluster.local.
clusterDomain: ""

crd:
  # Installs and upgrades the custom resources with the chart. They stay when the chart is uninstalled. Set this to false
  # for a second release in the same Kubernetes cluster.
  install: true

rbac:
  # Allows the operator to delete volume claims. It deletes those of removed members of a KvCluster with
  # "storage.retention: Delete", and those of pods that never became members. If this is false, it labels such claims
  # and keeps them, and you have to delete them yourself. On OpenShift, claims then also stay when their KvCluster is
  # deleted.
  deleteClaims: true
  # Allows users with the standard roles view, edit and admin to view or change the custom resources.
  aggregate: true

logLevel: info

resources:
  requests:
    cpu: 20m
    memory: 64Mi
  limits:
    memory: 256Mi

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""

# NetworkPolicies for the operator and the members. They need a network plugin that enforces them.
networkPolicy:
  enabled: false
  # Ports on which the API server itself listens, not those of its Service. The operator may connect to them on any
  # host. minikube uses 8443, MicroK8s 16443.
  apiServerPorts: [443, 6443]
  # Namespaces with KvClusters. Defaults to watchNamespace or, if that is empty, to the namespace of this release.
  memberNamespaces: []
  # NetworkPolicy peers that may connect to the client ports 7400 and 2379. Members, backups and "helm test" always
  # may. Empty for everybody.
  clients: []
  # NetworkPolicy peers that may read metrics. Empty for everybody.
  monitoring: []

# Needs the Prometheus operator, or other software that supports its custom resources.
monitoring:
  podMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
    # URL of the runbooks. Alerts link to "<runbookUrl>#<name of the alert in lower case>".
    runbookUrl: docs/operate/runbooks.md
  dashboard:
    # Creates a ConfigMap that Grafana's sidecar loads.
    enabled: false
    labels:
      grafana_dashboard: "1"

# "helm test" creates a KvCluster with three members, writes, deletes the pod of a member, reads, and deletes the
# cluster.
test:
  # Image of the members.
  image: localhost/kv-node:0.3.0
  storage: 1Gi
  # Defaults to the default storage class.
  storageClassName: ""
  # Time limit of the test. It has to be shorter than the --timeout of "helm test" (5m by default), or the test ends
  # without a result.
  timeout: 3m
