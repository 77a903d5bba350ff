package robustness

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

const (
	// outage is long enough for an election, and for the end of streams that require a leader.
	outage = 4 * time.Second
	// calm is the time for traffic before and after each fault.
	calm = 1500 * time.Millisecond
)

type stage struct {
	*testing.T
	nodes   cluster.Cluster
	network *network
}

// A fault returns when its cause is gone.
type fault func(stage)

// leader returns the index of a node that takes itself for the leader.
func (s stage) leader() int {
	ctx, cancel := context.WithTimeout(s.Context(), cluster.Timeout)
	defer cancel()
	for i := 0; ; i = (i + 1) % len(s.nodes) {
		connection, err := cluster.Dial(s.nodes[i].Etcd, nil)
		require.NoError(s, err)
		status, err := pb.NewMaintenanceClient(connection).Status(ctx, &pb.StatusRequest{})
		connection.Close()
		require.NoError(s, err)
		if status.Leader == status.Header.MemberId {
			return i
		}
	}
}

func (s stage) follower() int { return (s.leader() + 1) % len(s.nodes) }

func (s stage) restart(signal syscall.Signal, down time.Duration, nodes ...*cluster.Node) {
	for _, node := range nodes {
		require.NoError(s, node.Stop(signal))
	}
	time.Sleep(down)
	for _, node := range nodes {
		require.NoError(s, node.Start())
	}
}

func (s stage) pause(node int) {
	require.NoError(s, s.nodes[node].Signal(syscall.SIGSTOP))
	time.Sleep(outage)
	require.NoError(s, s.nodes[node].Signal(syscall.SIGCONT))
}

func (s stage) isolate(node int) {
	defer s.network.isolate(node)()
	time.Sleep(outage)
}

func killLeader(s stage)      { s.restart(syscall.SIGKILL, calm, s.nodes[s.leader()]) }
func killFollower(s stage)    { s.restart(syscall.SIGKILL, calm, s.nodes[s.follower()]) }
func killAll(s stage)         { s.restart(syscall.SIGKILL, 0, s.nodes...) }
func stopLeader(s stage)      { s.restart(syscall.SIGTERM, 0, s.nodes[s.leader()]) }
func pauseLeader(s stage)     { s.pause(s.leader()) }
func pauseFollower(s stage)   { s.pause(s.follower()) }
func isolateFollower(s stage) { s.isolate(s.follower()) }

func isolateLeader(s stage) {
	leader := s.leader()
	s.isolate(leader)
	require.NoError(s, s.nodes.AwaitReads())
	require.NotEqual(s, leader, s.leader(), "the partition must cause an election")
}

// shortLog makes a leader send snapshots to members that are a little behind. A log is only cut where the data is flushed,
// which happens several times within the retention.
var shortLog = []string{"--log-entries", "50", "--log-tail-bytes", "4KiB", "--retention", "1m"}

// forceSnapshot keeps node 3 away until it needs a snapshot from node 2. Both must have a short log.
func forceSnapshot(s stage) {
	// On a busy machine, node 1 may take over, and send its whole log.
	for range 5 {
		if missesCut(s); s.metric(s.nodes[2], "kvcluster_snapshot_installs_total") > 0 {
			return
		}
	}
	s.Fatal("no snapshot was installed")
}

func missesCut(s stage) {
	sender, behind := s.nodes[1], s.nodes[2]
	require.NoError(s, cluster.Admin(s.nodes.Peers(), "transfer", "2"))
	require.NoError(s, behind.Stop(syscall.SIGKILL))
	last, deadline := s.metric(sender, "kvcluster_raft_last_index"), time.Now().Add(cluster.Timeout)
	for s.metric(sender, "kvcluster_raft_base_index") <= last {
		require.True(s, time.Now().Before(deadline), "the log is not cut")
		time.Sleep(100 * time.Millisecond)
	}
	s.Logf("node %d leads when node 3 returns", stage{T: s.T, nodes: s.nodes[:2]}.leader()+1)
	require.NoError(s, behind.Start())
	require.NoError(s, behind.AwaitReads())
	time.Sleep(calm)
}

// metric returns the first value with this name.
func (s stage) metric(node *cluster.Node, name string) float64 {
	response, err := http.Get("http://" + node.HTTP + "/metrics")
	require.NoError(s, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(s, err)
	found := regexp.MustCompile(`(?m)^` + name + `\b\S* (\S+)$`).FindSubmatch(metrics)
	require.NotNil(s, found, name)
	value, err := strconv.ParseFloat(string(found[1]), 64)
	require.NoError(s, err)
	return value
}
