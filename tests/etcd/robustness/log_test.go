package robustness

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/robustness/model"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

// entry is a line that node/examples/etcd_log.rs prints.
type entry struct {
	Index, Term                    uint64
	Revision, Compacted, Threshold int64
	Granted, Revoked               []int64
	Changes                        []struct {
		Key string
		// Nil for a delete.
		Value *string
		Lease int64
	}
}

// committed reads the Raft logs of stopped nodes up to a revision that all of them have applied. They must be the same.
func committed(t *testing.T, nodes cluster.Cluster, revision int64) (first []entry) {
	for i, node := range nodes {
		var problem bytes.Buffer
		command := exec.Command("etcd_log", node.Data())
		command.Stderr = &problem
		output, err := command.Output()
		require.NoError(t, err, &problem)
		lines := json.NewDecoder(bytes.NewReader(output))
		var entries []entry
		for last := (entry{}); last.Revision < revision; entries = append(entries, last) {
			last = entry{}
			require.NoError(t, lines.Decode(&last), "the log of node %d ends before revision %d", i+1, revision)
		}
		if i == 0 {
			first = entries
		}
		require.Equal(t, first, entries, "the logs of nodes 1 and %d", i+1)
	}
	return first
}

// requests turns effects into requests that have them. A revocation leaves it to etcd's model which keys are deleted.
func requests(t *testing.T, entries []entry) (all []model.EtcdRequest) {
	compacted := int64(-1)
	var logged []model.PersistedEvent
	for _, entry := range entries {
		for _, id := range entry.Granted {
			all = append(all, model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &model.LeaseGrantRequest{LeaseID: id}})
		}
		var operations []model.EtcdOperation
		for _, change := range entry.Changes {
			operation := model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: change.Key}}
			if change.Value != nil {
				put := model.PutOptions{Key: change.Key, Value: model.ToValueOrHash(*change.Value), LeaseID: change.Lease}
				operation = model.EtcdOperation{Type: model.PutOperation, Put: put}
			}
			operations = append(operations, operation)
			event := model.Event{Type: operation.Type, Key: change.Key, Value: operation.Put.Value}
			logged = append(logged, model.PersistedEvent{Event: event, Revision: entry.Revision})
		}
		for _, id := range entry.Revoked {
			all = append(all, model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &model.LeaseRevokeRequest{LeaseID: id}})
		}
		if len(operations) > 0 && len(entry.Revoked) == 0 {
			all = append(all, model.EtcdRequest{Type: model.Txn, Txn: &model.TxnRequest{OperationsOnSuccess: operations}})
		}
		if entry.Compacted != compacted {
			compacted = entry.Compacted
			all = append(all, model.EtcdRequest{Type: model.Compact, Compact: &model.CompactRequest{Revision: compacted}})
		}
	}
	replayed := model.NewReplay(all).Events
	for i := range replayed {
		replayed[i].IsCreate = false
	}
	require.Equal(t, logged, replayed, "the changes in the log, and those of etcd's model")
	return all
}
