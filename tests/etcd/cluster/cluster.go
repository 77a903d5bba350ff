package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
)

// Cluster has nodes in the order of their ids.
type Cluster []*Node

// The ports are below those of outgoing connections, so that a node can get them back when it restarts.
const firstPort, ports = 10000, 9000

var nextPort atomic.Int32

func init() { nextPort.Store(rand.Int32N(ports)) }

// FreeAddress returns a loopback address on which nobody listens.
func FreeAddress() string {
	for range ports {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+nextPort.Add(1)%ports)
		if listener, err := net.Listen("tcp", address); err == nil {
			listener.Close()
			return address
		}
	}
	panic("no port is free")
}

// Plan describes nodes with their folders in dir.
func Plan(dir string, size int, flags ...string) Cluster {
	nodes := make(Cluster, size)
	for i := range nodes {
		nodes[i] = &Node{Dir: filepath.Join(dir, fmt.Sprint("node-", i+1)), Flags: append([]string{}, flags...),
			Etcd: FreeAddress(), Client: FreeAddress(), Peer: FreeAddress(), HTTP: FreeAddress()}
	}
	return nodes
}

// Start starts empty nodes, and returns once all of them serve.
func (c Cluster) Start() error {
	for _, node := range c {
		if err := node.Start(); err != nil {
			return err
		}
	}
	if err := Bootstrap(c.Peers()); err != nil {
		return err
	}
	return c.AwaitReads()
}

// StartFor starts the nodes for the duration of a test, which fails if one of them ends by itself.
func (c Cluster) StartFor(t testing.TB) Cluster {
	t.Helper()
	t.Cleanup(func() {
		if err := c.Kill(); err != nil {
			t.Error(err)
		}
	})
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c
}

// AwaitReads waits until all nodes serve linearizable reads.
func (c Cluster) AwaitReads() error {
	for _, node := range c {
		if err := node.AwaitReads(); err != nil {
			return err
		}
	}
	return nil
}

// Kill ends all nodes. It fails if one has ended by itself.
func (c Cluster) Kill() (err error) {
	for _, node := range c {
		if node.process != nil {
			err = errors.Join(err, node.Stop(syscall.SIGKILL))
			node.process = nil
		}
	}
	return err
}

// Endpoints returns the addresses of etcd's API.
func (c Cluster) Endpoints() (addresses []string) {
	for _, node := range c {
		addresses = append(addresses, node.Etcd)
	}
	return addresses
}

// Peers returns the addresses for other nodes and administrators.
func (c Cluster) Peers() (addresses []string) {
	for _, node := range c {
		addresses = append(addresses, node.Peer)
	}
	return addresses
}
