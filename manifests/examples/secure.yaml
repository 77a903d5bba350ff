# A cluster with your own authority and SQL password, so that applications still connect after it was rebuilt.
# docs/operate/secure.md shows how to make the two Secrets, and docs/develop/connect.md the application's side.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  image: localhost/kv-node:0.3.0
  storage:
    size: 1Gi
  tls:
    secrets:
      authority: kv-own-authority
  sql:
    passwordSecret: kv-own-password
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
