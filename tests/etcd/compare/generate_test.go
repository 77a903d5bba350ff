package compare

import (
	"fmt"
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// etcd's order of keys that sort as equal is only certain for up to 12 of them.
var keys = []string{"\x00", "a", "a\x00", "a/b", "a/c", "a\xff", "b", "b/a", "c", "\xff", "\xff\xff"}

// Negative ids are valid.
var leases = []int64{1, 2, 3, 1 << 62, -7}

// generator makes requests that mostly concern what exists, and are sometimes invalid.
type generator struct {
	*rand.Rand
	// As etcd has reported them.
	revision, compacted int64
	// Whether the request so far deletes up to the end of the keyspace.
	deletesToEnd bool
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// sometimes returns the value with a chance of one in n, and otherwise the default.
func sometimes[T any](g *generator, n int, value T) (none T) {
	if g.oneIn(n) {
		return value
	}
	return none
}

func (g *generator) key() []byte {
	if g.oneIn(100) {
		return nil
	}
	return []byte(pick(g, keys...))
}

func (g *generator) end() []byte { return sometimes(g, 2, pick(g, g.key(), g.key(), []byte{0})) }

func (g *generator) value() []byte {
	return []byte(pick(g, "", "\x00", "x", "y", fmt.Sprint(g.IntN(1000))))
}

func (g *generator) lease() int64 { return pick(g, leases...) }

// someRevision prefers the edges of the history.
func (g *generator) someRevision() int64 {
	edge := pick(g, g.revision, g.revision, g.compacted, g.revision-g.Int64N(10), g.Int64N(g.revision+1))
	return edge + pick(g, int64(-1), 0, 0, 1)
}

func (g *generator) read() *pb.RangeRequest {
	filter := func() int64 { return sometimes(g, 10, g.someRevision()) }
	return &pb.RangeRequest{
		Key: g.key(), RangeEnd: pick(g, g.end(), []byte{0}), Limit: sometimes(g, 2, g.Int64N(6)-1),
		Revision:   sometimes(g, 3, g.someRevision()),
		SortOrder:  pb.RangeRequest_SortOrder(sometimes(g, 2, g.Int32N(3)) + sometimes(g, 200, int32(3))),
		SortTarget: pb.RangeRequest_SortTarget(sometimes(g, 2, g.Int32N(5)) + sometimes(g, 200, int32(5))),
		KeysOnly:   g.oneIn(5), CountOnly: g.oneIn(8), Serializable: g.oneIn(4),
		MinModRevision: filter(), MaxModRevision: filter(), MinCreateRevision: filter(), MaxCreateRevision: filter(),
	}
}

func (g *generator) put() *pb.PutRequest {
	put := &pb.PutRequest{Key: g.key(), PrevKv: g.oneIn(2)}
	// A known difference: etcd panics if a put keeps something of a key that its transaction has deleted in this way.
	if !g.deletesToEnd {
		put.IgnoreValue, put.IgnoreLease = g.oneIn(12), g.oneIn(12)
	}
	if !put.IgnoreValue || g.oneIn(8) {
		put.Value = g.value()
	}
	if !put.IgnoreLease || g.oneIn(4) {
		put.Lease = sometimes(g, 4, g.lease())
	}
	return put
}

func (g *generator) delete() *pb.DeleteRangeRequest {
	end := sometimes(g, 2, g.end())
	g.deletesToEnd = g.deletesToEnd || string(end) == "\x00"
	return &pb.DeleteRangeRequest{Key: g.key(), RangeEnd: end, PrevKv: g.oneIn(2)}
}

func (g *generator) compare() *pb.Compare {
	compare := &pb.Compare{Key: g.key(), RangeEnd: sometimes(g, 2, g.end()),
		Result: pb.Compare_CompareResult(g.Int32N(4)), Target: pb.Compare_CompareTarget(g.Int32N(5))}
	operand := compare.Target
	if g.oneIn(20) {
		operand = pb.Compare_CompareTarget(g.Int32N(6))
	}
	switch operand {
	case pb.Compare_VERSION:
		compare.TargetUnion = &pb.Compare_Version{Version: g.Int64N(4)}
	case pb.Compare_CREATE:
		compare.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: pick(g, 0, g.someRevision())}
	case pb.Compare_MOD:
		compare.TargetUnion = &pb.Compare_ModRevision{ModRevision: pick(g, 0, g.someRevision())}
	case pb.Compare_VALUE:
		compare.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		compare.TargetUnion = &pb.Compare_Lease{Lease: pick(g, 0, g.lease())}
	}
	return compare
}

func (g *generator) txn(depth int) *pb.TxnRequest {
	txn := &pb.TxnRequest{Success: g.operations(depth), Failure: g.operations(depth)}
	for range g.IntN(3) {
		txn.Compare = append(txn.Compare, g.compare())
	}
	return txn
}

func (g *generator) operations(depth int) (operations []*pb.RequestOp) {
	for range g.IntN(4) {
		operation := &pb.RequestOp{}
		switch choice := g.IntN(200); {
		case choice == 0:
		case choice < 40 && depth > 0:
			operation.Request = &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth - 1)}
		case choice < 110:
			read := g.read()
			// A known difference: in a transaction, etcd takes a negative revision for a compacted one.
			read.Revision = max(read.Revision, 0)
			operation.Request = &pb.RequestOp_RequestRange{RequestRange: read}
		case choice < 175:
			operation.Request = &pb.RequestOp_RequestPut{RequestPut: g.put()}
		default:
			operation.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: g.delete()}
		}
		operations = append(operations, operation)
	}
	return operations
}

// call returns any request but those of watches and compactions.
func (g *generator) call() call {
	g.deletesToEnd = false
	switch choice := g.IntN(100); {
	case choice < 20:
		return rangeCall(g.read())
	case choice < 25:
		read := g.read()
		// A known difference: with a target but no order, etcd sorts each chunk and loses keys. We answer as Range.
		if read.SortOrder == pb.RangeRequest_NONE {
			read.SortTarget = pb.RangeRequest_KEY
		}
		if !g.oneIn(4) {
			read = &pb.RangeRequest{Key: read.Key, RangeEnd: read.RangeEnd, Limit: read.Limit, Revision: read.Revision,
				KeysOnly: read.KeysOnly, CountOnly: read.CountOnly}
		}
		return call{pb.KV_RangeStream_FullMethodName, "", read, &pb.RangeStreamResponse{}}
	case choice < 45:
		return putCall(g.put())
	case choice < 50:
		return call{pb.KV_DeleteRange_FullMethodName, "kv/deleterange", g.delete(), &pb.DeleteRangeResponse{}}
	case choice < 85:
		return txnCall(g.txn(2))
	case choice < 91:
		return grantCall(g.lease(), pick(g, int64(3600), 7200, 9_000_000_000, 9_000_000_001))
	case choice < 93:
		return revokeCall(pick(g, g.lease(), g.lease(), 0))
	case choice < 97:
		request := &pb.LeaseTimeToLiveRequest{ID: pick(g, g.lease(), g.lease(), 0), Keys: g.oneIn(2)}
		return call{pb.Lease_LeaseTimeToLive_FullMethodName, "lease/timetolive", request, &pb.LeaseTimeToLiveResponse{}}
	case choice < 99:
		return call{pb.Lease_LeaseKeepAlive_FullMethodName, "", &pb.LeaseKeepAliveRequest{ID: g.lease()}, &pb.LeaseKeepAliveResponse{}}
	default:
		return call{pb.Lease_LeaseLeases_FullMethodName, "lease/leases", &pb.LeaseLeasesRequest{}, &pb.LeaseLeasesResponse{}}
	}
}

func (g *generator) watch() *pb.WatchCreateRequest {
	request := &pb.WatchCreateRequest{Key: g.key(), RangeEnd: pick(g, g.end(), []byte{0}), PrevKv: g.oneIn(2),
		StartRevision: sometimes(g, 2, g.someRevision()+sometimes(g, 5, int64(3))) - sometimes(g, 30, g.revision+9),
		WatchId:       sometimes(g, 3, g.Int64N(12)), Fragment: g.oneIn(4)}
	for _, filter := range []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT, pb.WatchCreateRequest_NODELETE} {
		if g.oneIn(5) {
			request.Filters = append(request.Filters, filter)
		}
	}
	return request
}
