---
# Source: kvcluster/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvcluster
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
automountServiceAccountToken: false
---
# Source: kvcluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvcluster
  namespace: data
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters]
    verbs: [get, list, watch]
  - apiGroups: [kvcluster.dev]
    resources: [kvaccesses, kvbackups, kvbackupschedules]
    verbs: [list, watch]
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters/status, kvaccesses/status, kvbackups/status, kvbackupschedules/status]
    verbs: [patch]
  # Needed for owner references with blockOwnerDeletion if the API server checks them
  # (OwnerReferencesPermissionEnforcement).
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters/finalizers]
    verbs: [update]
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  # Backups, restores and recoveries run kvctl in pods of their own.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, create, patch, delete]
  - apiGroups: [batch]
    resources: [cronjobs]
    verbs: [get, create, patch, delete]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [services]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, patch, delete]
  # Certificates. The operator reads them by name and cannot list them. RBAC cannot restrict this to a pattern of names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, update, delete]
  # The public certificate of each cluster's authority. On OpenShift, "delete" is needed to change the owner.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [list, create, patch]
---
# Source: kvcluster/templates/rbac.yaml
# The keys of the clusters' authorities stay in the namespace of the operator.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvcluster-authorities
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, update, delete]
---
# Source: kvcluster/templates/rbac.yaml
# The Lease that selects the active replica. RBAC cannot restrict "create" to a name.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvcluster-lease
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kvcluster-operator]
    verbs: [get, update]
---
# Source: kvcluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvcluster
  namespace: data
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kvcluster
subjects:
  - kind: ServiceAccount
    name: kvcluster
    namespace: kvcluster-system
---
# Source: kvcluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvcluster-authorities
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kvcluster-authorities
subjects:
  - kind: ServiceAccount
    name: kvcluster
    namespace: kvcluster-system
---
# Source: kvcluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvcluster-lease
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kvcluster-lease
subjects:
  - kind: ServiceAccount
    name: kvcluster
    namespace: kvcluster-system
---
# Source: kvcluster/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kvcluster
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-operator
      app.kubernetes.io/instance: kvcluster
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvcluster-operator
        app.kubernetes.io/instance: kvcluster
        app.kubernetes.io/version: "0.3.0"
        app.kubernetes.io/managed-by: Helm
    spec:
      serviceAccountName: kvcluster
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: kv-operator
          image: localhost/kv-operator:0.3.0
          imagePullPolicy: IfNotPresent
          args:
            - run
            - --lease-name=kvcluster-operator
            - --namespace=data
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: KV_OPERATOR_LOG_LEVEL
              value: "info"
          ports:
            - name: http
              containerPort: 8080
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 20m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-operator
              app.kubernetes.io/instance: kvcluster
---
# Source: kvcluster/templates/tests/cluster.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvcluster-test
  namespace: data
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-1"
automountServiceAccountToken: false
---
# Source: kvcluster/templates/tests/cluster.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kvcluster-test
  namespace: data
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-1"
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters]
    verbs: [create]
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters]
    resourceNames: [kvcluster-helm-test]
    verbs: [get, delete]
  # The members of a new cluster have the ids 1, 2 and 3.
  - apiGroups: [""]
    resources: [pods]
    resourceNames: [kvcluster-helm-test-m1-0, kvcluster-helm-test-m2-0, kvcluster-helm-test-m3-0]
    verbs: [get, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: [kvcluster-helm-test-m1, kvcluster-helm-test-m2, kvcluster-helm-test-m3]
    verbs: [delete]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kvcluster-helm-test-authority]
    verbs: [get]
---
# Source: kvcluster/templates/tests/cluster.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kvcluster-test
  namespace: data
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-1"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kvcluster-test
subjects:
  - kind: ServiceAccount
    name: kvcluster-test
    namespace: data
---
# Source: kvcluster/templates/tests/cluster.yaml
apiVersion: v1
kind: Pod
metadata:
  name: kvcluster-test
  namespace: data
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  serviceAccountName: kvcluster-test
  automountServiceAccountToken: true
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  volumes:
    - name: token
      projected:
        sources:
          - serviceAccountToken:
              audience: kvcluster-helm-test.data.svc
              path: token
    - name: authority
      emptyDir: {}
  containers:
    - name: test
      image: localhost/kv-operator:0.3.0
      imagePullPolicy: IfNotPresent
      args:
        - helm-test
        - --cluster=kvcluster-helm-test
        - --namespace=data
        - --image=localhost/kv-node:0.3.0
        - --storage=1Gi
        - --token-file=/kv/token/token
        - --authority-file=/kv/authority/ca.crt
        - --timeout=3m
      volumeMounts:
        - name: token
          mountPath: /kv/token
          readOnly: true
        - name: authority
          mountPath: /kv/authority
      resources:
        requests:
          cpu: 20m
          memory: 32Mi
        limits:
          memory: 128Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
---
# Source: kvcluster/templates/tests/cluster.yaml
apiVersion: kvcluster.dev/v1alpha1
kind: KvAccess
metadata:
  name: kvcluster-test
  namespace: data
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-1"
spec:
  cluster: kvcluster-helm-test
  subjects: ["serviceaccount:data/kvcluster-test"]
  prefixes: [helm-test/]
  verbs: [read, write]
