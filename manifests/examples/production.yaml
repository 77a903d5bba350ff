# Five members, so that the cluster keeps serving if one fails while another is being restarted. Only image and
# storage.size are required.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  replicas: 5
  # Use a digest, or a tag that never changes. The operator rolls out a new image one member at a time.
  image: localhost/kv-node:0.3.0
  # For a private registry: the name of a Secret in the same namespace.
  # imagePullSecrets:
  #   - name: registry
  resources:
    # The memory limit is divided among caches, memtables and inboxes. There is no CPU limit, because throttling would
    # delay writes.
    requests:
      cpu: "2"
      memory: 4Gi
    limits:
      memory: 4Gi
  storage:
    # Must hold the data, the old versions of ten minutes, the log, and a reserve of 5 %. Volumes can grow, but never
    # shrink.
    size: 100Gi
    # Every write waits until a majority of the disks has synced it, so choose a class with low latency.
    storageClassName: fast
    # Keeps the volume claims of removed members, and of a deleted KvCluster, until somebody deletes them.
    retention: Retain
  # Never runs two members on the same machine, even if there are too few machines. Provide one machine more than
  # members, because a member that is being replaced keeps its machine until the new one has caught up. Members are
  # still spread over zones if possible.
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
  # Pods with a high priority are evicted last when a machine runs out of memory.
  # priorityClassName: important
  raft:
    # For distant zones: set the heartbeat to about the longest round trip, and the timeout to at least five times that.
    # With a timeout set, not even a leader that has crashed is replaced sooner.
    heartbeat: 100ms
    # electionTimeout: 1s
  # Use ReadIndex if clocks are unreliable, for example on hypervisors that suspend machines. Each read then needs a
  # round of messages.
  readMode: Lease
  # For local volumes, which are lost with their machine: replaces a member that has not answered for this long.
  # replaceAfter: 2h
  # Restores the latest backup if there is one, so that this file also brings the data back after a disaster. Create the
  # bucket and its two Secrets first, as docs/operate/back-up-on-kubernetes.md shows.
  restoreFrom:
    place: {url: "s3://backups/kv", credentialsSecret: bucket, keySecret: backup-keys}
    ifExists: true
---
apiVersion: kvcluster.dev/v1alpha1
kind: KvBackupSchedule
metadata:
  name: regular
spec:
  cluster: kv
  place: {url: "s3://backups/kv", credentialsSecret: bucket, keySecret: backup-keys}
  bases: "0 2 * * 0"
  log: true
  trials: "0 6 * * 0"
  keepFor: 30d
