# A cluster for etcd's clients, at https://kv.NAMESPACE.svc:2379. They show a certificate of the authority in the Secret
# company-authority. docs/develop/etcd.md shows the application's side.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  image: localhost/kv-node:0.3.0
  storage:
    size: 1Gi
  etcd:
    enabled: true
  tls:
    secrets:
      clientAuthority: company-authority
---
apiVersion: kvcluster.dev/v1alpha1
kind: KvAccess
metadata:
  name: apiserver
spec:
  cluster: kv
  subjects: ["certificate:CN=kube-apiserver-etcd-client"]
  prefixes: [""] # compacting needs etcd-write on all keys
  verbs: [etcd-read, etcd-write]
