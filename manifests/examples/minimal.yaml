# The smallest cluster that survives the loss of a member: three members, with defaults for everything else.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  replicas: 3
  image: localhost/kv-node:0.3.0
  storage:
    size: 1Gi
