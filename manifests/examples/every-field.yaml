# Every field of the spec, with values for production. docs/reference/kvcluster.md describes the fields.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: orders # at most 40 characters, because Services, volumes and pods are named after it
  namespace: shop
spec:
  # Any number of members from 1 to 255. They share the ranges, so each one adds room.
  replicas: 8

  # Copies of each range. Five survive the loss of two members, and three the loss of one.
  replication: 5

  # New members are shared among these values of the label topology.kubernetes.io/region. The first region leads.
  regions: [eu-west-1, us-east-1, us-west-2]

  ranges:
    splitAt: [customers/, orders/] # a range starts at each of these keys
    merges: true # small, quiet neighbours are merged, but not across those keys
    rules:
      - prefix: carts/us/
        regions: [us-east-1]
        readers: [eu-west-1] # gets a copy for stale reads
        local: true # writes skip the trip to the first region, and lose real-time order between keys
      - prefix: ff73716c2f # all data of SQL
        hex: true
        regions: [us-east-1, us-west-2, eu-west-1]

  # A new image is rolled out one member at a time, and to the leader last. Use a fixed version, not "latest".
  image: registry.example/kv-node:0.3.0
  imagePullPolicy: IfNotPresent
  imagePullSecrets:
    - name: registry-example

  # Each member divides its memory limit among its caches. Equal requests and limits of memory protect it from eviction.
  resources:
    requests:
      cpu: "1"
      memory: 4Gi
    limits:
      memory: 4Gi

  storage:
    size: 100Gi # can be increased later if the storage class allows it; volumes never shrink
    storageClassName: fast-local # cannot be changed
    accessMode: ReadWriteOncePod # requires a CSI driver; cannot be changed
    retention: Retain # keeps the volumes of removed members until somebody deletes them

  # What to do if there are volumes of an earlier KvCluster of this name. Adopt continues with their data, StartNew
  # ignores them. Without this field, such a cluster does not start, and the condition RetainedVolumes explains why.
  retainedVolumes: Adopt

  # Never run two members on the same machine, and keep the numbers of members per zone within one of each other.
  # Without these fields, members are spread over machines and zones as far as possible.
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname # without a labelSelector, this applies to the pods of this cluster
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: DoNotSchedule # without a labelSelector, this counts the pods of this cluster
  tolerations:
    - key: dedicated
      operator: Equal
      value: storage
      effect: NoSchedule
  priorityClassName: databases

  # By default, all ids are 65532; OpenShift assigns its own. Use {} to set none.
  podSecurityContext:
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532

  podAnnotations:
    example.com/owner: shop-team
  podLabels:
    example.com/cost-centre: "4711"

  # roundTrip alone is enough for members that are far apart: it raises the defaults of the other two.
  # Longer timeouts cause fewer unnecessary elections, but make failover slower.
  raft:
    roundTrip: 140ms
    heartbeat: 150ms
    electionTimeout: 1500ms

  # Lease serves reads without any messages, and relies on clocks whose rates differ by less than 10 %. ReadIndex sends
  # a round of heartbeats for each batch of reads, and does not rely on clocks.
  readMode: Lease

  # The rate at which a member sends snapshots to others: 32 MiB per second.
  snapshotBytesPerSecond: 33554432

  # A range is split at this size (1 GiB), or at this load. 0 means never.
  splitBytes: 1073741824
  splitRequestsPerSecond: 20000

  # Replaces a member that has not answered for this long, and gives up its volume. Without this field, a member is only
  # replaced if its data is certainly lost.
  replaceAfter: 2h

  # The backup that the cluster starts from, if it is new. Without this field, it starts empty.
  restoreFrom:
    place:
      url: s3://backups/orders
      credentialsSecret: bucket # or machineCredentials: true, with a serviceAccountName
      keySecret: backup-keys
      caSecret: company-authority # if the bucket's server has a certificate from a private authority
    # Starts empty if the place has no backup of this cluster yet. With "at" or "layer", the backup must exist.
    ifExists: true
    at: "2026-03-01T09:30:00Z"
    cluster: shop/orders
    layer: 5f0c2d9e41b7a8630c1e7f52d94ab836
    without: [9b1e64c07d2fa35881c4e0b7a6d3f529]
    clockAbove: "464612858265600000"
    # Gives up a later cluster of this name. Set it only when the condition RestoreFailed asks for it.
    discard: c41d7e0a92b35f68d07a1e4c59b8f326

  # If true, the operator does not change the cluster, and only updates the status.
  paused: false

  tls:
    mode: Required # or Permissive, which also admits clients without TLS
    secrets:
      # Optional: the cluster's authority, so that a rebuilt cluster has the same one.
      authority: orders-own-authority
      # Optional: your own certificates for the client port, for example from cert-manager.
      server: orders-server
      clientAuthority: company-authority
    certificateLifetime: 2160h
    authorityLifetime: 87600h

  # Refuses every call that no KvAccess grants. Report only counts such calls, and Open allows all keys.
  access: Enforced

  # Logs administrative calls.
  audit: true

  # Refuses tokens that were issued for longer. A token cannot be revoked.
  maxTokenLifetime: 2h

  # Gateways that speak PostgreSQL's protocol.
  sql:
    replicas: 2
    passwordSecret: orders-own-password
    databases:
      - name: shop
        owner: shop_app
        passwordSecret: shop-own-password
    resources:
      limits:
        memory: 1Gi
    scratch:
      size: 50Gi
      storageClassName: local-ssd

  # etcd's API on port 2379, with keys of its own.
  etcd:
    enabled: true
    retention: 48h # older history is compacted; 0s leaves that to clients
