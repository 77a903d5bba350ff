apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    kvcluster.dev/template-hash: b1f8400fd9fb8c1d
  labels:
    app.kubernetes.io/instance: kv
    app.kubernetes.io/managed-by: kvcluster-operator
    app.kubernetes.io/name: kvcluster
    kvcluster.dev/cluster: kv
    kvcluster.dev/cluster-id: 00ff00ff00ff00ff00ff00ff00ff00ff
    kvcluster.dev/node-id: '4'
  name: kv-m4
  namespace: shop
  ownerReferences:
  - apiVersion: kvcluster.dev/v1alpha1
    controller: true
    kind: KvCluster
    name: kv
    uid: 8f1d
spec:
  podManagementPolicy: Parallel
  replicas: 1
  revisionHistoryLimit: 1
  selector:
    matchLabels:
      kvcluster.dev/cluster: kv
      kvcluster.dev/node-id: '4'
  serviceName: kv-peers
  template:
    metadata:
      annotations:
        kvcluster.dev/template-hash: b1f8400fd9fb8c1d
        kvcluster.dev/tls-folder: 'true'
      labels:
        app.kubernetes.io/instance: kv
        app.kubernetes.io/managed-by: kvcluster-operator
        app.kubernetes.io/name: kvcluster
        kvcluster.dev/cluster: kv
        kvcluster.dev/cluster-id: 00ff00ff00ff00ff00ff00ff00ff00ff
        kvcluster.dev/node-id: '4'
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  kvcluster.dev/cluster: kv
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        env:
        - name: KV_NODE_DATA_DIR
          value: /data/kv
        - name: KV_NODE_CLIENT_LISTEN
          value: 0.0.0.0:7400
        - name: KV_NODE_PEER_LISTEN
          value: 0.0.0.0:7401
        - name: KV_NODE_HTTP_LISTEN
          value: 0.0.0.0:7402
        - name: KV_NODE_CLIENT_ADVERTISE
          value: kv-m4-0.kv-peers.shop.svc:7400
        - name: KV_NODE_PEER_ADVERTISE
          value: kv-m4-0.kv-peers.shop.svc:7401
        - name: KV_NODE_PEER_ADDRESS_TEMPLATE
          value: kv-m{node}-0.kv-peers.shop.svc:7401
        - name: KV_NODE_LOG_FORMAT
          value: json
        image: kv-node:1
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        name: kv-node
        ports:
        - containerPort: 7400
          name: client
          protocol: TCP
        - containerPort: 7401
          name: peer
          protocol: TCP
        - containerPort: 7402
          name: http
          protocol: TCP
        readinessProbe:
          failureThreshold: 3
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 60
          httpGet:
            path: /livez
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
        volumeMounts:
        - mountPath: /data
          name: data
        - mountPath: /etc/kvcluster/tls
          name: kvcluster-tls
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchExpressions:
          - key: kvcluster.dev/outgoing
            operator: DoesNotExist
          matchLabels:
            kvcluster.dev/cluster: kv
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: data
        persistentVolumeClaim:
          claimName: kv-m4
      - name: kvcluster-tls
        secret:
          secretName: kv-m4-tls
  updateStrategy:
    type: OnDelete
