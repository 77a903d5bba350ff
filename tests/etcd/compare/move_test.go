package compare

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

func kvctl(t *testing.T, arguments ...string) {
	output, err := exec.Command("kvctl", arguments...).CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// TestMove follows docs/operate/move-from-etcd.md, from an etcd with a generated history.
func TestMove(t *testing.T) {
	p := newPair(t, 4000, 1)
	p.generate()
	const lease = 4711
	leased := []byte("leased")
	require.True(t, p.call(grantCall(lease, 600)) && p.call(putCall(&pb.PutRequest{Key: leased, Lease: lease})))

	nodes, folder := cluster.Plan(t.TempDir(), 3).StartFor(t), filepath.Join(t.TempDir(), "moved")
	kvctl(t, "export", "--etcd", folder, "--endpoints", p.servers[etcd].address)
	kvctl(t, "import", "--etcd", folder, "--admin-endpoint", strings.Join(nodes.Peers(), ","))

	read := func(s server, request *pb.RangeRequest) *pb.RangeResponse {
		response, err := pb.NewKVClient(s.connection).Range(t.Context(), request)
		require.NoError(t, err)
		return response
	}
	all := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	before := read(p.servers[etcd], all)
	require.Greater(t, len(before.Kvs), 1)
	for _, node := range nodes {
		after := read(dial(t, node.Etcd), all)
		p.same("the keys", before.Kvs, after.Kvs)
		require.Greater(t, after.Header.Revision, before.Header.Revision)
	}
	moved := dial(t, nodes[0].Etcd)
	_, failure := moved.grpc(t, revokeCall(lease))
	require.Empty(t, failure)
	require.Empty(t, read(moved, &pb.RangeRequest{Key: leased}).Kvs)
}
