# A cluster with backups. Apply the same file on the first day and after a disaster: the cluster restores its latest
# backup if there is one, and starts empty otherwise. docs/operate/back-up-on-kubernetes.md explains the two Secrets.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  image: localhost/kv-node:0.3.0
  storage:
    size: 1Gi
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
  changes: "30 * * * *"
  trials: "0 6 * * 0"
  keepFor: 30d
