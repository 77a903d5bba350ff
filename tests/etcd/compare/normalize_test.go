package compare

import (
	"bytes"
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// normalize removes from a response what may differ between two servers, and the known differences.
func normalize(request, response proto.Message) {
	if response, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		normalizeHeader(response.GetHeader())
	}
	switch response := response.(type) {
	case *pb.RangeStreamResponse:
		normalize(request, response.RangeResponse)
	case *pb.RangeResponse:
		// A known difference: with keys_only, etcd 3.7 mostly leaves out the lease, which 3.6 and we return.
		if read, _ := request.(*pb.RangeRequest); read.GetKeysOnly() {
			for _, kv := range response.GetKvs() {
				kv.Lease = 0
			}
		}
	case *pb.TxnResponse:
		txn, _ := request.(*pb.TxnRequest)
		branch := txn.GetFailure()
		if response.Succeeded {
			branch = txn.GetSuccess()
		}
		for i, result := range response.Responses[:min(len(branch), len(response.Responses))] {
			switch result := result.Response.(type) {
			case *pb.ResponseOp_ResponseRange:
				normalize(branch[i].GetRequestRange(), result.ResponseRange)
			case *pb.ResponseOp_ResponseTxn:
				normalize(branch[i].GetRequestTxn(), result.ResponseTxn)
			}
		}
	case *pb.LeaseTimeToLiveResponse:
		slices.SortFunc(response.Keys, bytes.Compare)
		// No test takes ten minutes.
		if passed := response.GrantedTTL - response.TTL; response.TTL > 0 && passed >= 0 && passed < 600 {
			response.TTL = response.GrantedTTL
		}
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(response.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
	}
}

// normalizeHeader keeps only whether the ids and the term are set.
func normalizeHeader(header *pb.ResponseHeader) {
	if header != nil {
		header.ClusterId, header.MemberId, header.RaftTerm = min(header.ClusterId, 1), min(header.MemberId, 1), min(header.RaftTerm, 1)
	}
}
