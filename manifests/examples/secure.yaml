# A cluster that accepts only TLS and refuses whatever is not granted. docs/develop/connect.md shows the application's side.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  image: localhost/kv-node:0.3.0
  storage:
    size: 1Gi
  tls:
    mode: Required
  access: Enforced
---
apiVersion: kvcluster.dev/v1alpha1
kind: KvAccess
metadata:
  name: orders
spec:
  cluster: kv
  subjects: ["serviceaccount:shop/orders"]
  prefixes: [orders/]
  verbs: [read, write]
