apiVersion: v2
name: kvcluster
description: The operator and the custom resource of KvCluster, a strongly consistent key-value store
type: application
version: 0.3.0
appVersion: 0.3.0
# The oldest version that the operator is tested on.
kubeVersion: ">= 1.34.0-0"
keywords: [database, key-value, raft, operator]
annotations:
  licenses: Apache-2.0
