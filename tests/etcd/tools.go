//go:build tools

// Package tools keeps the outside suites in go.mod.
package tools

import (
	_ "go.etcd.io/etcd/etcdctl/v3"
	_ "go.etcd.io/etcd/server/v3"
	_ "go.etcd.io/etcd/tests/v3/common"
	_ "k8s.io/apiserver/pkg/storage/etcd3"
)
