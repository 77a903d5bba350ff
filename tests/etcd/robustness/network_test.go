package robustness

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

// network has a proxy for each pair of nodes. Across a partition it holds all bytes back, as TCP does if packets are lost.
type network struct {
	// Each node's is locked while it is cut off.
	gates []sync.RWMutex
}

// connect makes nodes that have not started yet reach each other through proxies.
func connect(t *testing.T, nodes cluster.Cluster) *network {
	n := &network{gates: make([]sync.RWMutex, len(nodes))}
	for from, node := range nodes {
		var addresses []string
		for to, peer := range nodes {
			address := peer.Peer
			if to != from {
				listener, err := net.Listen("tcp", "127.0.0.1:0")
				require.NoError(t, err)
				t.Cleanup(func() { listener.Close() })
				go n.serve(listener, peer.Peer, from, to)
				address = listener.Addr().String()
			}
			addresses = append(addresses, fmt.Sprintf("%d=%s", to+1, address))
		}
		node.Flags = append(node.Flags, "--peer-addresses", strings.Join(addresses, ","))
	}
	return n
}

// isolate cuts a node off from the others, but not from its clients.
func (n *network) isolate(node int) (heal func()) {
	n.gates[node].Lock()
	return n.gates[node].Unlock
}

func (n *network) serve(listener net.Listener, target string, from, to int) {
	for {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", target)
		if err != nil {
			near.Close()
			continue
		}
		go n.forward(near, far, from, to)
		go n.forward(far, near, from, to)
	}
}

func (n *network) forward(source, sink net.Conn, ends ...int) {
	defer sink.Close()
	buffer := make([]byte, 32<<10)
	for {
		length, err := source.Read(buffer)
		for _, end := range ends {
			n.pass(end)
		}
		if err != nil {
			return
		}
		if _, err := sink.Write(buffer[:length]); err != nil {
			return
		}
	}
}

// pass waits for as long as a node is cut off.
func (n *network) pass(node int) {
	n.gates[node].RLock()
	defer n.gates[node].RUnlock()
}
