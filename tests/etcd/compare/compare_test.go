// Package compare sends the same requests to a real etcd and to a node, and requires the same responses, codes and texts.
// The comments that begin with "A known difference" say what it leaves out. All keys are short enough for us.
package compare

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

var (
	seeds = flag.Uint64("seeds", 4, "the number of histories in each test")
	steps = flag.Int("steps", 2000, "the number of requests in each history")
)

// Indexes of the servers.
const etcd, ours = 0, 1

// pair keeps two servers in the same state.
type pair struct {
	*testing.T
	*generator
	servers [2]server
	// Whether calls use the JSON gateway, unless they are streams.
	json bool
	// The last request, for messages.
	last   proto.Message
	counts map[string]int
}

// newPair starts both servers. If we have several nodes, the requests go to a follower.
func newPair(t *testing.T, seed uint64, size int) *pair {
	p := &pair{T: t, generator: &generator{Rand: rand.New(rand.NewPCG(seed, 0)), revision: 1}, counts: map[string]int{}}
	p.servers[etcd] = startEtcd(t)
	for _, node := range cluster.Plan(t.TempDir(), size).StartFor(t) {
		p.servers[ours] = dial(t, node.Etcd)
		status, err := pb.NewMaintenanceClient(p.servers[ours].connection).Status(t.Context(), &pb.StatusRequest{})
		require.NoError(t, err)
		if status.Leader != status.Header.MemberId {
			break
		}
	}
	return p
}

func (p *pair) note(request proto.Message) {
	p.last = request
	p.counts["requests"]++
}

func (p *pair) same(what string, fromEtcd, fromUs any) {
	if difference := cmp.Diff(fromEtcd, fromUs, protocmp.Transform()); difference != "" {
		p.Fatalf("%s (- etcd, + ours), at revision %d, compacted at %d, after %T %.2000s\n%.5000s",
			what, p.revision, p.compacted, p.last, fmt.Sprint(p.last), difference)
	}
}

// call sends a request to both servers, and returns whether it has succeeded.
func (p *pair) call(c call) bool {
	p.note(c.request)
	spelling := protojson.MarshalOptions{UseProtoNames: p.oneIn(2), UseEnumNumbers: p.oneIn(2), EmitDefaultValues: p.oneIn(4)}
	var responses [2]proto.Message
	var failures [2]string
	for i, server := range p.servers {
		if p.json && c.path != "" {
			responses[i], failures[i] = server.json(p.T, c, spelling)
		} else {
			responses[i], failures[i] = server.grpc(p.T, c)
		}
		normalize(c.request, responses[i])
	}
	p.same("the errors of "+c.method, failures[etcd], failures[ours])
	if failures[etcd] != "" {
		p.counts[failures[etcd]]++
		return false
	}
	if !proto.Equal(responses[etcd], responses[ours]) {
		p.same("the responses of "+c.method, responses[etcd], responses[ours])
	}
	if response, ok := responses[etcd].(interface{ GetHeader() *pb.ResponseHeader }); ok {
		p.revision = max(p.revision, response.GetHeader().GetRevision())
	}
	return true
}

func (p *pair) generate() {
	watches := p.openWatches()
	defer watches.close()
	for range *steps {
		switch choice := p.IntN(100); {
		case choice < 4 && len(watches.starts) < 8:
			watches.create(p.watch())
		case choice < 6:
			watches.cancel()
		case choice < 7:
			// Otherwise it would be left to chance whether a watch is overtaken.
			watches.settle()
			if revision := p.someRevision(); p.call(compactCall(revision)) {
				p.compacted = revision
			}
		default:
			p.call(p.generator.call())
		}
	}
	watches.settle()
	p.Logf("revision %d; %v", p.revision, p.counts)
}

func histories(t *testing.T, first uint64, size int, json bool) {
	for seed := first; seed < first+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := newPair(t, seed, size)
			p.json = json
			p.generate()
		})
	}
}

func TestLeader(t *testing.T)   { histories(t, 1000, 1, false) }
func TestFollower(t *testing.T) { histories(t, 2000, 3, false) }
func TestJSON(t *testing.T)     { histories(t, 3000, 1, true) }

// TestEdges has the requests that the generator does not make. A known difference: only we refuse a comparison with an
// unknown result or target.
func TestEdges(t *testing.T) {
	key := []byte("a")
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}
	reads := func(n int) []*pb.RequestOp { return slices.Repeat([]*pb.RequestOp{read}, n) }
	nested := func(outer, inner int) call {
		txn := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: reads(inner)}}}
		return txnCall(&pb.TxnRequest{Success: append(reads(outer-1), txn)})
	}
	compares := func(n int, compare *pb.Compare) call {
		return txnCall(&pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{compare}, n)})
	}
	put := func(size int) call { return putCall(&pb.PutRequest{Key: key, Value: bytes.Repeat(key, size)}) }
	for name, calls := range map[string][]call{
		"Operations":   {txnCall(&pb.TxnRequest{Success: reads(128), Failure: reads(128)}), txnCall(&pb.TxnRequest{Failure: reads(129)})},
		"Nesting":      {nested(64, 64), nested(64, 65), nested(128, 0), nested(128, 1)},
		"Compares":     {compares(128, &pb.Compare{Key: key}), compares(129, &pb.Compare{Key: key})},
		"LargeValue":   {put(3<<19 - 100), rangeCall(&pb.RangeRequest{Key: key}), put(3 << 19)},
		"LongKey":      {putCall(&pb.PutRequest{Key: bytes.Repeat(key, 4096)}), rangeCall(&pb.RangeRequest{Key: key, RangeEnd: bytes.Repeat(key, 9000)})},
		"ShortLease":   {grantCall(1, 1), grantCall(2, 0), grantCall(3, -1), grantCall(4, 2)},
		"FirstCompact": {compactCall(-1), compactCall(2), compactCall(0), compactCall(0), compactCall(1), compactCall(1)},
		"Extremes": {put(1), rangeCall(&pb.RangeRequest{Key: key, Revision: 1<<63 - 1}), rangeCall(&pb.RangeRequest{Key: key, Revision: -1 << 63}),
			rangeCall(&pb.RangeRequest{Key: key, RangeEnd: []byte{0}, Limit: 1<<63 - 1}), compactCall(1<<63 - 1), compactCall(-1 << 63),
			grantCall(-1<<63, 1<<63-1), grantCall(-1<<63, 60), revokeCall(-1 << 63)},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, 0, 1)
			for _, c := range calls {
				p.call(c)
			}
		})
	}
}
