// Package kvcluster is a client for KvCluster. It consists of the generated types of the API, and helpers for
// connections, exactly-once writes, transactions, watches, leases and locks.
package kvcluster

import (
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
)

// Connect connects to nodes without encryption, each given as host:port. Calls go to the nodes in turn, except to those
// that are unreachable. A node that hangs gets no more calls after 12 seconds.
func Connect(nodes ...string) (*grpc.ClientConn, error) {
	return ConnectWith(nodes, grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// ConnectWith is like Connect, but with any options of gRPC, which must include transport credentials.
func ConnectWith(nodes []string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	if len(nodes) == 0 {
		return nil, errors.New("give the address of at least one node")
	}
	var state resolver.State
	for _, node := range nodes {
		addresses := []resolver.Address{{Addr: node, ServerName: node}}
		state.Endpoints = append(state.Endpoints, resolver.Endpoint{Addresses: addresses})
	}
	list := manual.NewBuilderWithScheme("nodes")
	list.InitialState(state)
	inTurn := grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`)
	// A node that hangs keeps its connections open, so only a ping finds out. gRPC allows no shorter interval.
	pings := keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 2 * time.Second, PermitWithoutStream: true}
	defaults := []grpc.DialOption{grpc.WithResolvers(list), inTurn, grpc.WithKeepaliveParams(pings)}
	return grpc.NewClient("nodes:///", append(defaults, options...)...)
}

// Put returns an operation that sets a key.
func Put(key string, value []byte) *Operation {
	return &Operation{Kind: &Operation_Put{Put: &PutOperation{Key: []byte(key), Value: value}}}
}

// Delete returns an operation that deletes a key.
func Delete(key string) *Operation {
	return &Operation{Kind: &Operation_Delete{Delete: &DeleteOperation{Key: []byte(key)}}}
}

// IfVersion returns the condition that the value of a key has this version. Version 0 means that the key has no value.
func IfVersion(key string, version uint64) *Condition {
	return &Condition{Key: []byte(key), Test: &Condition_Version{Version: version}}
}

// At returns the consistency of a read that sees the state at this timestamp.
func At(timestamp uint64) *Consistency {
	return &Consistency{Level: &Consistency_SnapshotTimestamp{SnapshotTimestamp: timestamp}}
}

// PrefixEnd returns the end (exclusive) of the range of all keys that begin with prefix.
func PrefixEnd(prefix []byte) []byte {
	for last := len(prefix) - 1; last >= 0; last-- {
		if prefix[last] < 0xff {
			end := append([]byte(nil), prefix[:last+1]...)
			end[last]++
			return end
		}
	}
	return nil // The range includes the last key.
}
