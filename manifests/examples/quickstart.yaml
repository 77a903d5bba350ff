# A cluster and an application that connects to it, for the namespace "default". In production, give applications a
# namespace of their own, as docs/develop/connect.md explains.
apiVersion: kvcluster.dev/v1alpha1
kind: KvCluster
metadata:
  name: kv
spec:
  replicas: 3
  image: localhost/kv-node:0.3.0
  storage:
    size: 1Gi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: hello
---
# The cluster refuses whatever is not granted.
apiVersion: kvcluster.dev/v1alpha1
kind: KvAccess
metadata:
  name: hello
spec:
  cluster: kv
  subjects: ["serviceaccount:default/hello"]
  prefixes: [hello/]
  verbs: [read, write]
---
# The application writes a key and reads it, with the cluster's authority and a token of its ServiceAccount.
apiVersion: batch/v1
kind: Job
metadata:
  name: hello
spec:
  template:
    metadata:
      annotations: {kubectl.kubernetes.io/default-container: get}
    spec:
      serviceAccountName: hello
      restartPolicy: OnFailure
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      volumes:
        - name: kv
          projected:
            sources:
              - configMap: {name: kv-authority}
              - serviceAccountToken: {audience: kv.default.svc, path: token}
      initContainers:
        - name: put
          command: [kvctl, put, hello/greeting, hello]
          image: &image localhost/kv-node:0.3.0
          env: &connection
            - {name: KVCTL_ENDPOINTS, value: "kv.default.svc:7400"}
            - {name: KVCTL_TLS_CA_FILE, value: /kv/ca.crt}
            - {name: KVCTL_TOKEN_FILE, value: /kv/token}
            - {name: KVCTL_TIMEOUT, value: 2m} # the cluster may still be starting
          volumeMounts: &files [{name: kv, mountPath: /kv, readOnly: true}]
          securityContext: &restricted {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      containers:
        - name: get
          command: [kvctl, get, hello/greeting]
          image: *image
          env: *connection
          volumeMounts: *files
          securityContext: *restricted
