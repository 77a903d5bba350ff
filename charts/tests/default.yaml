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
kind: ClusterRole
metadata:
  name: kvcluster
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
    verbs: [get, list, watch, create, patch, delete]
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
  # Lets the operator detect volumes that are lost because they are bound to a node that no longer exists, and
  # find the zones of nodes.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list]
---
# Source: kvcluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster-kvcluster-system-view
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters, kvclusters/status, kvclusters/scale, kvaccesses, kvaccesses/status]
    verbs: [get, list, watch]
  - apiGroups: [kvcluster.dev]
    resources: [kvbackups, kvbackups/status, kvbackupschedules, kvbackupschedules/status]
    verbs: [get, list, watch]
---
# Source: kvcluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kvcluster-kvcluster-system-edit
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters, kvaccesses, kvbackups, kvbackupschedules]
    verbs: [create, update, patch, delete]
  - apiGroups: [kvcluster.dev]
    resources: [kvclusters/scale]
    verbs: [update, patch]
---
# Source: kvcluster/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kvcluster
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kvcluster
subjects:
  - kind: ServiceAccount
    name: kvcluster
    namespace: kvcluster-system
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
# Source: kvcluster/templates/admission.yaml
# Denies the deletion of a volume claim that a majority of the voters depends on. Members can be replaced by deleting
# their claims and pods, but deleting the next claim before the last member is replaced could destroy all data. If the
# check itself fails, the deletion is allowed.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kvcluster-needed-volumes
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  failurePolicy: Ignore
  paramKind:
    apiVersion: kvcluster.dev/v1alpha1
    kind: KvCluster
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: kvcluster.dev/cluster, operator: Exists}
        - {key: kvcluster.dev/node-id, operator: Exists}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumeclaims]
        operations: [DELETE]
  matchConditions:
    # Kubernetes controllers delete the claims of a deleted namespace or KvCluster, and the operator deletes those that
    # no member uses any longer.
    - name: by-no-controller
      expression: >-
        !("system:serviceaccounts:kube-system" in request.userInfo.groups) &&
        request.userInfo.username != "system:kube-controller-manager" &&
        request.userInfo.username != "system:serviceaccount:kvcluster-system:kvcluster"
  variables:
    - name: node
      expression: oldObject.metadata.labels["kvcluster.dev/node-id"]
    - name: voters
      expression: >-
        params.metadata.name == oldObject.metadata.labels["kvcluster.dev/cluster"] &&
        has(params.status) && has(params.status.members) ?
        params.status.members.filter(one, has(one.role) && one.role == "Voter") : []
    - name: others
      expression: variables.voters.filter(one, string(one.node) != variables.node)
  validations:
    - expression: >-
        size(variables.others) == size(variables.voters) || size(variables.others) == 0 ||
        size(variables.others.filter(one, one.ready)) * 2 > size(variables.voters)
      messageExpression: >-
        "the volume of member " + variables.node + " is needed, because other members of KvCluster " + params.metadata.name +
        " are not ready: wait until the KvCluster is Ready. To delete all data, delete the KvCluster first"
    # Once the cluster has been split, any member may vote in a range, and any two may share one. The volume of a member
    # that is down is not needed as long as every range has a majority without it, which the leader knows best.
    - expression: >-
        size(variables.others) == 0 ||
        params.status.members.all(one,
          string(one.node) != variables.node || one.?replicas.orValue(0) == 0 ||
          !one.?needed.orValue(false) &&
          params.status.?ranges.?unavailable.orValue(1) == 0 && params.status.?ranges.?replication.orValue(1) > 1 &&
          (!one.ready ||
            params.status.?ranges.?shortOfCopies.orValue(1) == 0 &&
            params.status.members.all(other, other.ready || other.?replicas.orValue(0) == 0)))
      messageExpression: >-
        "the volume of member " + variables.node + " may be needed, because ranges of KvCluster " + params.metadata.name +
        " have too few other copies: wait until the KvCluster is Ready, or drain the member first"
---
# Source: kvcluster/templates/admission.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kvcluster-needed-volumes
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  policyName: kvcluster-needed-volumes
  validationActions: [Deny]
  paramRef:
    # Selects all KvClusters in the namespace of the claim.
    selector: {}
    parameterNotFoundAction: Allow
---
# Source: kvcluster/templates/tests/cluster.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kvcluster-test
  namespace: kvcluster-system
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
  namespace: kvcluster-system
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
  namespace: kvcluster-system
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
    namespace: kvcluster-system
---
# Source: kvcluster/templates/tests/cluster.yaml
apiVersion: v1
kind: Pod
metadata:
  name: kvcluster-test
  namespace: kvcluster-system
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
              audience: kvcluster-helm-test.kvcluster-system.svc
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
        - --namespace=kvcluster-system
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
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/name: kvcluster-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-weight: "-1"
spec:
  cluster: kvcluster-helm-test
  subjects: ["serviceaccount:kvcluster-system/kvcluster-test"]
  prefixes: [helm-test/]
  verbs: [read, write]
