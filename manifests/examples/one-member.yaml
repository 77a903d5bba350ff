# A single member, for experiments. Its data survives restarts, but not the loss of its volume.
# To scale the cluster later: kubectl scale kvc/kv --replicas=3
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  replicas: 1
  image: localhost/kv-node:0.3.0
  storage:
    size: 1Gi
