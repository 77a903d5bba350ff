---
# Source: kvcluster/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kvcluster
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-operator
      app.kubernetes.io/instance: kvcluster
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - port: 8080
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
  egress:
    # The administration and health ports of members.
    - ports:
        - port: 7401
        - port: 7402
      to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
    # The API server, which no selector can match, and DNS.
    - ports:
        - port: 443
        - port: 6443
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
        - port: 5353
          protocol: UDP
        - port: 5353
          protocol: TCP
---
# Source: kvcluster/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kvcluster-members
  namespace: data
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kvcluster
  policyTypes: [Ingress, Egress]
  ingress:
    # Clients. Members are clients, too, since kvctl in a pod connects to the other members.
    - ports:
        - port: 7400
        - port: 2379
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-test
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-worker
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-sql
        - namespaceSelector:
            matchLabels:
              team: applications
    # Only peers, the operator and its pods for backups and recoveries may reach the administration port.
    - ports:
        - port: 7401
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-worker
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kvcluster-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-operator
              app.kubernetes.io/instance: kvcluster
    # Health and metrics.
    - ports:
        - port: 7402
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
  egress:
    - ports:
        - port: 7400
        - port: 7401
        - port: 2379
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
        - port: 5353
          protocol: UDP
        - port: 5353
          protocol: TCP
---
# Source: kvcluster/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kvcluster-members
  namespace: more-data
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kvcluster
  policyTypes: [Ingress, Egress]
  ingress:
    # Clients. Members are clients, too, since kvctl in a pod connects to the other members.
    - ports:
        - port: 7400
        - port: 2379
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-test
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-worker
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-sql
        - namespaceSelector:
            matchLabels:
              team: applications
    # Only peers, the operator and its pods for backups and recoveries may reach the administration port.
    - ports:
        - port: 7401
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-worker
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kvcluster-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-operator
              app.kubernetes.io/instance: kvcluster
    # Health and metrics.
    - ports:
        - port: 7402
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
  egress:
    - ports:
        - port: 7400
        - port: 7401
        - port: 2379
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
        - port: 5353
          protocol: UDP
        - port: 5353
          protocol: TCP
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
# Source: kvcluster/templates/monitoring.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: kvcluster-dashboard
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    grafana_dashboard: "1"
data:
  kvcluster.json: |
    {
      "title": "KvCluster",
      "uid": "kvcluster",
      "tags": [
        "kvcluster"
      ],
      "timezone": "browser",
      "schemaVersion": 39,
      "version": 1,
      "refresh": "30s",
      "time": {
        "from": "now-1h",
        "to": "now"
      },
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus"
          },
          {
            "name": "namespace",
            "label": "Namespace",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": "label_values(kvcluster_build, namespace)",
            "refresh": 2,
            "sort": 1
          },
          {
            "name": "cluster",
            "label": "Cluster",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "query": "label_values(kvcluster_build{namespace=\"$namespace\"}, kvcluster)",
            "refresh": 2,
            "sort": 1
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "stat",
          "title": "Members",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 0,
            "w": 4,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_raft_members{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "members"
            }
          ]
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Voters",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 4,
            "y": 0,
            "w": 4,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_raft_voters{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "voters"
            }
          ]
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Leader",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 0,
            "w": 4,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_raft_leader{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "node"
            }
          ],
          "description": "Node id of the leader, or 0 if none is known."
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Ready members",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 0,
            "w": 4,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(kvcluster_ready{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "ready"
            }
          ]
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Lowest free disk space",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 0,
            "w": 4,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min(kvcluster_disk_free_bytes{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "free"
            }
          ]
        },
        {
          "id": 6,
          "type": "stat",
          "title": "Largest clock offset",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 20,
            "y": 0,
            "w": 4,
            "h": 4
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(abs(kvcluster_clock_offset_seconds{namespace=\"$namespace\", kvcluster=\"$cluster\"}))",
              "legendFormat": "offset"
            }
          ]
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Requests",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 4,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(kvcluster_loop_requests_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Requests refused due to overload",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 4,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(kvcluster_loop_refused_requests_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Committed entries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 4,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(rate(kvcluster_raft_commit_index{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "entries"
            }
          ],
          "description": "Once the cluster has been split, log entries are those of the system range only."
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Reads",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 11,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(kvcluster_raft_lease_reads_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "by lease"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_raft_index_reads_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "by heartbeats"
            }
          ]
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Mean latency of synced writes",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 11,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(kvcluster_log_sync_seconds_sum{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]) / rate(kvcluster_log_sync_seconds_count{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 12,
          "type": "timeseries",
          "title": "Committed entries not yet applied",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 11,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_raft_commit_index{namespace=\"$namespace\", kvcluster=\"$cluster\"} - kvcluster_raft_applied_index{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ],
          "description": "Once the cluster has been split, log entries are those of the system range only."
        },
        {
          "id": 13,
          "type": "timeseries",
          "title": "Replication lag of followers in entries",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 18,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "scalar(max(kvcluster_raft_commit_index{namespace=\"$namespace\", kvcluster=\"$cluster\"})) - kvcluster_raft_follower_matched_index{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "node {{follower}}"
            }
          ],
          "description": "As seen by the leader. Once the cluster has been split, log entries are those of the system range only."
        },
        {
          "id": 14,
          "type": "timeseries",
          "title": "Time since the last message from a follower",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 18,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_raft_follower_silent_seconds{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "node {{follower}}"
            }
          ]
        },
        {
          "id": 15,
          "type": "timeseries",
          "title": "Snapshot transfers",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 18,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_raft_follower_snapshot{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "sent to node {{follower}}"
            },
            {
              "refId": "B",
              "expr": "sum by (pod) (kvcluster_raft_receiving_snapshot{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "received by {{pod}}"
            }
          ]
        },
        {
          "id": 16,
          "type": "timeseries",
          "title": "Elections won",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 25,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (increase(kvcluster_raft_elections_won_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 17,
          "type": "timeseries",
          "title": "CPU",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 25,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(kvcluster_process_cpu_seconds_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ],
          "description": "Cores in use."
        },
        {
          "id": 18,
          "type": "timeseries",
          "title": "Memory",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 25,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_process_resident_bytes{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 19,
          "type": "timeseries",
          "title": "Queued requests",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 32,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_inbox_foreground_requests{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 20,
          "type": "timeseries",
          "title": "Free disk space",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 32,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_disk_free_bytes{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 21,
          "type": "timeseries",
          "title": "Log size",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 32,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (kvcluster_store_log_bytes{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 22,
          "type": "timeseries",
          "title": "Time until certificates expire",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 39,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min by (certificate) (kvcluster_certificate_expiry_timestamp_seconds{namespace=\"$namespace\", kvcluster=\"$cluster\"}) - time()",
              "legendFormat": "{{certificate}}"
            }
          ]
        },
        {
          "id": 23,
          "type": "timeseries",
          "title": "Calls without a right",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 39,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "reqps",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (reason) (rate(kvcluster_access_refusals_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "refused: {{reason}}"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_access_ungranted_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "not granted"
            }
          ]
        },
        {
          "id": 24,
          "type": "timeseries",
          "title": "Plain connections and failed handshakes",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 39,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (port) (rate(kvcluster_plain_connections_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "plain: {{port}}"
            },
            {
              "refId": "B",
              "expr": "sum by (port) (rate(kvcluster_failed_handshakes_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "failed: {{port}}"
            }
          ]
        },
        {
          "id": 25,
          "type": "timeseries",
          "title": "Ranges and their leaders",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 46,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_cluster_ranges{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "all"
            },
            {
              "refId": "B",
              "expr": "kvcluster_ranges_led{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "led by {{pod}}"
            }
          ]
        },
        {
          "id": 26,
          "type": "timeseries",
          "title": "Replicas without a leader or behind",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 46,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_ranges_leaderless{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "leaderless: {{pod}}"
            },
            {
              "refId": "B",
              "expr": "kvcluster_ranges_behind{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "behind: {{pod}}"
            }
          ]
        },
        {
          "id": 27,
          "type": "timeseries",
          "title": "Unanswered requests for timestamps",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 46,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(kvcluster_clock_timeouts_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 31,
          "type": "timeseries",
          "title": "Replicas on each member",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 53,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_ranges{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "{{pod}}"
            },
            {
              "refId": "B",
              "expr": "kvcluster_ranges{namespace=\"$namespace\", kvcluster=\"$cluster\"} and kvcluster_draining{namespace=\"$namespace\", kvcluster=\"$cluster\"} == 1",
              "legendFormat": "draining: {{pod}}"
            }
          ]
        },
        {
          "id": 32,
          "type": "timeseries",
          "title": "Ranges that lack copies",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 53,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_ranges_short_of_copies{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "short of copies"
            },
            {
              "refId": "B",
              "expr": "max(kvcluster_ranges_unavailable{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "unavailable"
            }
          ]
        },
        {
          "id": 33,
          "type": "timeseries",
          "title": "Ranges that have to move",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 53,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_ranges_moving{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "moving"
            },
            {
              "refId": "B",
              "expr": "max(kvcluster_ranges_blocked{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "blocked"
            }
          ]
        },
        {
          "id": 34,
          "type": "timeseries",
          "title": "Data left to copy",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 60,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_placement_bytes_to_copy{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "to copy"
            }
          ]
        },
        {
          "id": 35,
          "type": "timeseries",
          "title": "Time until all moves are done",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 60,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kvcluster_placement_seconds_left{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "time left"
            }
          ]
        },
        {
          "id": 36,
          "type": "timeseries",
          "title": "Splits, merges and removals of replicas",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 60,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(kvcluster_range_splits_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "split"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_range_merges_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "merged"
            },
            {
              "refId": "C",
              "expr": "sum(rate(kvcluster_replicas_removed_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "removed"
            }
          ]
        },
        {
          "id": 28,
          "type": "timeseries",
          "title": "Transactions",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 67,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (ranges) (rate(kvcluster_transaction_commits_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "commits, ranges: {{ranges}}"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_transaction_conflicts_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "conflicts"
            },
            {
              "refId": "C",
              "expr": "sum(rate(kvcluster_transaction_repeats_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "repeats"
            }
          ]
        },
        {
          "id": 29,
          "type": "timeseries",
          "title": "Transactions that wait or start over",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 67,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(kvcluster_transaction_waits_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "waits"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_transaction_restarts_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "restarts"
            },
            {
              "refId": "C",
              "expr": "sum(rate(kvcluster_transaction_timeouts_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "timeouts"
            }
          ]
        },
        {
          "id": 30,
          "type": "timeseries",
          "title": "Locks and claims that were left",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 67,
            "w": 8,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(kvcluster_transaction_locks_left_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "locks left"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_transaction_locks_cleared_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "locks cleared"
            },
            {
              "refId": "C",
              "expr": "sum(rate(kvcluster_transaction_claims_expired_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "claims expired"
            }
          ]
        },
        {
          "id": 37,
          "type": "timeseries",
          "title": "Watches and leases",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 74,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(kvcluster_watches{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "open watches"
            },
            {
              "refId": "B",
              "expr": "sum by (pod) (kvcluster_leases{namespace=\"$namespace\", kvcluster=\"$cluster\"})",
              "legendFormat": "leases on {{pod}}"
            }
          ],
          "description": "Every replica of a range counts its leases."
        },
        {
          "id": 38,
          "type": "timeseries",
          "title": "Lag of the slowest watch",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 6,
            "y": 74,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max_over_time(kvcluster_watch_lag_seconds{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ],
          "description": "How long it has owed its reader a checkpoint. Falls back when that is sent."
        },
        {
          "id": 39,
          "type": "timeseries",
          "title": "Events sent to watches",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 74,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "rate(kvcluster_watch_events_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ]
        },
        {
          "id": 40,
          "type": "timeseries",
          "title": "Watches that fail or overflow",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 18,
            "y": 74,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (reason) (rate(kvcluster_watch_failures_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{reason}}"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_watch_overflows_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "overflows"
            }
          ],
          "description": "After an overflow, a watch reads its events again and loses none."
        },
        {
          "id": 41,
          "type": "timeseries",
          "title": "SQL transactions",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 81,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(kvcluster_sql_commits_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "commits"
            },
            {
              "refId": "B",
              "expr": "sum(rate(kvcluster_sql_rollbacks_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "rollbacks"
            },
            {
              "refId": "C",
              "expr": "sum(rate(kvcluster_sql_replays_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "replays"
            }
          ]
        },
        {
          "id": 42,
          "type": "timeseries",
          "title": "SQL latency",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 6,
            "y": 81,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (le) (rate(kvcluster_sql_request_seconds_bucket{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])))",
              "legendFormat": "median"
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(kvcluster_sql_request_seconds_bucket{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval])))",
              "legendFormat": "p99"
            }
          ]
        },
        {
          "id": 43,
          "type": "timeseries",
          "title": "SQL errors",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 12,
            "y": 81,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (sqlstate) (rate(kvcluster_sql_errors_total{namespace=\"$namespace\", kvcluster=\"$cluster\"}[$__rate_interval]))",
              "legendFormat": "{{sqlstate}}"
            }
          ]
        },
        {
          "id": 44,
          "type": "timeseries",
          "title": "SQL connections and memory in use",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 18,
            "y": 81,
            "w": 6,
            "h": 7
          },
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "kvcluster_sql_connections{namespace=\"$namespace\", kvcluster=\"$cluster\"} / kvcluster_sql_connections_limit{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "connections {{pod}}"
            },
            {
              "refId": "B",
              "expr": "kvcluster_sql_memory_bytes{namespace=\"$namespace\", kvcluster=\"$cluster\"} / kvcluster_sql_memory_limit_bytes{namespace=\"$namespace\", kvcluster=\"$cluster\"}",
              "legendFormat": "memory {{pod}}"
            }
          ]
        }
      ]
    }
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
  replicas: 2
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
        team: storage
      annotations:
        example.org/team: storage
    spec:
      serviceAccountName: kvcluster
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      imagePullSecrets:
        - name: registry
      priorityClassName: system-cluster-critical
      containers:
        - name: kv-operator
          image: example.org/kv-operator:1.2.3
          imagePullPolicy: Always
          args:
            - run
            - --lease-name=kvcluster-operator
            - --cluster-domain=k8s.example.org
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
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - key: control-plane
          operator: Exists
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - preference:
              matchExpressions:
              - key: node-role.kubernetes.io/infra
                operator: Exists
            weight: 1
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvcluster-operator
              app.kubernetes.io/instance: kvcluster
---
# Source: kvcluster/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: kvcluster
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-operator
      app.kubernetes.io/instance: kvcluster
  podMetricsEndpoints:
    - port: http
      interval: 30s
      # The operator sets the label "cluster" to the name of the KvCluster. This renames it to "kvcluster", since
      # "cluster" commonly names the Kubernetes cluster.
      honorLabels: true
      metricRelabelings:
        - sourceLabels: [cluster]
          regex: (.+)
          targetLabel: kvcluster
        - action: labeldrop
          regex: cluster
---
# Source: kvcluster/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: kvcluster-members
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    release: prometheus
spec:
  namespaceSelector:
    any: true
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster
  podMetricsEndpoints:
    - port: http
      interval: 30s
      relabelings:
        # Alerts and the dashboard identify KvClusters by this label.
        - sourceLabels: [__meta_kubernetes_pod_label_kvcluster_dev_cluster]
          targetLabel: kvcluster
---
# Source: kvcluster/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: kvcluster-gateways
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    release: prometheus
spec:
  namespaceSelector:
    any: true
  selector:
    matchLabels:
      app.kubernetes.io/name: kvcluster-sql
  podMetricsEndpoints:
    - port: http
      interval: 30s
      relabelings:
        # Alerts and the dashboard identify KvClusters by this label.
        - sourceLabels: [__meta_kubernetes_pod_label_kvcluster_dev_gateway_of]
          targetLabel: kvcluster
---
# Source: kvcluster/templates/monitoring.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: kvcluster
  namespace: kvcluster-system
  labels:
    app.kubernetes.io/name: kvcluster-operator
    app.kubernetes.io/instance: kvcluster
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    release: prometheus
spec:
  # Alerting rules for Prometheus. docs/operate/runbooks.md has a runbook for each alert, under its name. Tests compare
  # the names of metrics with docs/reference/metrics.md and with those that the operator exports.
  groups:
    - name: kvcluster
      rules:
        - alert: KvClusterNoLeader
          expr: max by (namespace, kvcluster) (kvcluster_raft_is_leader) == 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has no leader and serves no requests
            runbook_url: https://example.org/runbooks#kvclusternoleader
        - alert: KvClusterRangesWithoutLeader
          # A member that is cut off misses leaders that exist, so a second one has to miss some, too.
          expr: |
            max by (namespace, kvcluster) (kvcluster_ranges_unavailable) > 0
              or max by (namespace, kvcluster) (kvcluster_ranges_leaderless)
              and count by (namespace, kvcluster) (kvcluster_ranges_leaderless > 0) > 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has {{ $value }} ranges without a leader
            runbook_url: https://example.org/runbooks#kvclusterrangeswithoutleader
        - alert: KvClusterRangesShortOfCopies
          expr: max by (namespace, kvcluster) (kvcluster_ranges_short_of_copies) > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has {{ $value }} ranges with too few copies
            runbook_url: https://example.org/runbooks#kvclusterrangesshortofcopies
        - alert: KvClusterRangesBlocked
          expr: max by (namespace, kvcluster) (kvcluster_ranges_blocked) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has {{ $value }} ranges that no member can take
            runbook_url: https://example.org/runbooks#kvclusterrangesblocked
        - alert: KvClusterMovesStalled
          # Every move changes the number of replicas on some member.
          expr: |
            max by (namespace, kvcluster) (kvcluster_ranges_moving - kvcluster_ranges_blocked) > 0
              unless sum by (namespace, kvcluster) (changes(kvcluster_ranges[10m])) > 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} makes no progress in moving {{ $value }} ranges
            runbook_url: https://example.org/runbooks#kvclustermovesstalled
        - alert: KvClusterClockSilent
          # An election causes a few timeouts, which leave the window before the alert fires.
          expr: rate(kvcluster_clock_timeouts_total[2m]) > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: Member {{ $labels.pod }} in {{ $labels.namespace }} keeps refusing writes because it gets no timestamps
            runbook_url: https://example.org/runbooks#kvclusterclocksilent
        - alert: KvClusterUnavailable
          # Uses a metric of the operator, since members that are not running report none.
          expr: max by (namespace, kvcluster) (kvcluster_operator_cluster_condition{condition="Available"}) == 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has been unavailable for five minutes
            runbook_url: https://example.org/runbooks#kvclusterunavailable
        - alert: KvClusterMemberMissing
          expr: |
            max by (namespace, kvcluster) (kvcluster_raft_members)
              - count by (namespace, kvcluster) (kvcluster_raft_members) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} is missing {{ $value }} members
            runbook_url: https://example.org/runbooks#kvclustermembermissing
        - alert: KvClusterMemberNotReady
          expr: kvcluster_ready == 0
          for: 30m
          labels:
            severity: warning
          annotations:
            summary: Member {{ $labels.pod }} in {{ $labels.namespace }} has not been ready for half an hour
            runbook_url: https://example.org/runbooks#kvclustermembernotready
        - alert: KvClusterWritesRefused
          expr: max by (namespace, kvcluster, node) (kvcluster_disk_reserve_node) == 1
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: >-
              KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} refuses writes because member {{ $labels.node }}
              is short of disk space
            runbook_url: https://example.org/runbooks#kvclusterwritesrefused
        - alert: KvClusterDiskFills
          expr: predict_linear(kvcluster_disk_free_bytes[6h], 24 * 3600) < 0
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: The disk of {{ $labels.pod }} in {{ $labels.namespace }} will be full within a day
            runbook_url: https://example.org/runbooks#kvclusterdiskfills
        - alert: KvClusterSlowDisk
          expr: rate(kvcluster_log_sync_seconds_sum[5m]) / rate(kvcluster_log_sync_seconds_count[5m]) > 0.1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Syncs of {{ $labels.pod }} in {{ $labels.namespace }} take {{ $value | humanizeDuration }} on average
            runbook_url: https://example.org/runbooks#kvclusterslowdisk
        - alert: KvClusterElections
          expr: sum by (namespace, kvcluster) (increase(kvcluster_raft_elections_won_total{range!="user"}[15m])) > 5
          for: 1m
          labels:
            severity: warning
          annotations:
            summary: >-
              KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} changed its leader {{ $value | humanize }} times in
              15 minutes
            runbook_url: https://example.org/runbooks#kvclusterelections
        - alert: KvClusterOverloaded
          expr: sum by (namespace, kvcluster) (rate(kvcluster_loop_refused_requests_total[5m])) > 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: >-
              KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} is overloaded and refuses {{ $value | humanize }}
              requests per second
            runbook_url: https://example.org/runbooks#kvclusteroverloaded
        - alert: KvClusterWatchLags
          # The lag falls to 0 with each late checkpoint, so the window bridges the dips. A single peak leaves the window
          # before the alert fires. A stuck watch fires it after four of the ten minutes of the default retention.
          expr: max_over_time(kvcluster_watch_lag_seconds[2m]) > 60
          for: 3m
          labels:
            severity: warning
          annotations:
            summary: A watch on {{ $labels.pod }} in {{ $labels.namespace }} lags by {{ $value | humanizeDuration }}
            runbook_url: https://example.org/runbooks#kvclusterwatchlags
        - alert: KvClusterCertificateExpires
          # Renewal is due when a third of the life is left. These metrics come from the members, and need no operator.
          expr: |
            kvcluster_certificate_expiry_timestamp_seconds - time()
              < (kvcluster_certificate_expiry_timestamp_seconds - kvcluster_certificate_start_timestamp_seconds) / 6
            and kvcluster_certificate_expiry_timestamp_seconds > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: The {{ $labels.certificate }} certificate of {{ $labels.pod }} in {{ $labels.namespace }} was not renewed
            runbook_url: https://example.org/runbooks#kvclustercertificateexpires
        - alert: KvClusterCertificateRefused
          expr: kvcluster_certificate_problem == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: Member {{ $labels.pod }} in {{ $labels.namespace }} cannot use its new certificates
            runbook_url: https://example.org/runbooks#kvclustercertificaterefused
        - alert: KvClusterCallsRefused
          expr: sum by (namespace, kvcluster, reason) (rate(kvcluster_access_refusals_total[5m])) > 0.1
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} keeps refusing calls ({{ $labels.reason }})
            runbook_url: https://example.org/runbooks#kvclustercallsrefused
        - alert: KvClusterBackupOld
          # By age, so that it also fires if nothing runs, and so nothing fails.
          expr: |
            max by (namespace, kvcluster, schedule) (
              time() - kvcluster_operator_backup_newest_timestamp_seconds > kvcluster_operator_backup_max_age_seconds)
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: >-
              The newest backup of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} is
              {{ $value | humanizeDuration }} old
            runbook_url: https://example.org/runbooks#kvclusterbackupold
        - alert: KvClusterBackupUnverified
          expr: |
            max by (namespace, kvcluster, schedule) (
              time() - kvcluster_operator_backup_verified_timestamp_seconds > kvcluster_operator_backup_max_trial_age_seconds)
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: >-
              No trial restore of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} has succeeded for
              {{ $value | humanizeDuration }}
            runbook_url: https://example.org/runbooks#kvclusterbackupunverified
        - alert: KvClusterBackupGap
          expr: |
            max by (namespace, kvcluster, schedule) (time() - kvcluster_operator_backup_gap_timestamp_seconds) < 86400
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: >-
              The backups of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} have a new gap
            runbook_url: https://example.org/runbooks#kvclusterbackupgap
        - alert: KvClusterBackupForked
          expr: |
            max by (namespace, kvcluster, schedule) (kvcluster_operator_backup_forked) == 1
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: >-
              The backups of KvBackupSchedule {{ $labels.namespace }}/{{ $labels.schedule }} have no single latest state
            runbook_url: https://example.org/runbooks#kvclusterbackupforked
        - alert: KvClusterBookmarkOld
          # A bookmark ends after three days. This metric comes from the members, and needs no operator.
          expr: |
            max by (namespace, kvcluster) (kvcluster_bookmark_age_seconds) > 26 * 3600
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: >-
              KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} keeps the versions of
              {{ $value | humanizeDuration }} for a backup
            runbook_url: https://example.org/runbooks#kvclusterbookmarkold
        - alert: KvClusterSqlCutOff
          expr: |
            min by (namespace, kvcluster) (kvcluster_sql_cluster_up) == 0
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: >-
              An SQL gateway of KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} cannot read its catalog
            runbook_url: https://example.org/runbooks#kvclustersqlcutoff
        - alert: KvClusterSqlErrors
          expr: |
            sum by (namespace, kvcluster) (rate(kvcluster_sql_errors_total{sqlstate=~"08007|5[38]...|XX..."}[5m]))
              > 0.01 * sum by (namespace, kvcluster) (rate(kvcluster_sql_request_seconds_count[5m]))
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: >-
              More than 1 % of the SQL requests to KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} fail
              for lack of resources or of the cluster
            runbook_url: https://example.org/runbooks#kvclustersqlerrors
        - alert: KvClusterSqlLocked
          expr: |
            max by (namespace, kvcluster) (kvcluster_sql_large_commit) == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: >-
              Large commits keep rows of KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} locked
            runbook_url: https://example.org/runbooks#kvclustersqllocked
        - alert: KvClusterNeedsAttention
          expr: |
            max by (namespace, kvcluster, condition) (kvcluster_operator_cluster_condition{
              condition=~"Degraded|QuorumLost|DataLost|RestoreFailed|LostDisk|CatchUpStalled|DiskReserve|ClockSkew|CertificateTrouble"}) == 1
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: >-
              KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} has the condition {{ $labels.condition }}, see its
              status
            runbook_url: https://example.org/runbooks#kvclusterneedsattention
        - alert: KvClusterZoneHoldsMajority
          expr: max by (namespace, kvcluster) (kvcluster_operator_cluster_condition{condition="ZoneHoldsMajority"}) == 1
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: KvCluster {{ $labels.namespace }}/{{ $labels.kvcluster }} would not survive the loss of a zone
            runbook_url: https://example.org/runbooks#kvclusterzoneholdsmajority
        - alert: KvClusterOperatorIdle
          expr: sum(kvcluster_operator_lease_held) < 1 or absent(kvcluster_operator_lease_held)
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: No KvCluster operator is active. Clusters keep serving, but are not repaired or scaled
            runbook_url: https://example.org/runbooks#kvclusteroperatoridle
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
  imagePullSecrets:
    - name: registry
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
      image: example.org/kv-operator:1.2.3
      imagePullPolicy: Always
      args:
        - helm-test
        - --cluster=kvcluster-helm-test
        - --namespace=kvcluster-system
        - --image=example.org/kv-node:1.2.3
        - --storage=1Gi
        - --storage-class=fast
        - --image-pull-secret=registry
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
