package compare

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

// The watch id of a refusal, and of progress that concerns the whole stream.
const noWatch = -1

// stream is a watch stream of one server.
type stream struct {
	pair      *pair
	grpc      pb.Watch_WatchClient
	responses chan *pb.WatchResponse
	// Why responses was closed.
	err error
	// By watch, the responses since the last comparison. Batches may differ, so each event counts as a response.
	seen map[int64][]*pb.WatchResponse
}

// watches has one stream on each server.
type watches struct {
	pair    *pair
	streams [2]*stream
	// The first revision of each running watch.
	starts map[int64]int64
	close  context.CancelFunc
}

func (p *pair) openWatches() *watches {
	ctx, cancel := context.WithCancel(p.Context())
	w := &watches{pair: p, starts: map[int64]int64{}, close: cancel}
	for i, server := range p.servers {
		grpc, err := pb.NewWatchClient(server.connection).Watch(ctx)
		require.NoError(p, err)
		s := &stream{pair: p, grpc: grpc, responses: make(chan *pb.WatchResponse), seen: map[int64][]*pb.WatchResponse{}}
		go s.receive(ctx)
		w.streams[i] = s
	}
	return w
}

func (s *stream) receive(ctx context.Context) {
	defer close(s.responses)
	for {
		var response *pb.WatchResponse
		if response, s.err = s.grpc.Recv(); s.err != nil {
			return
		}
		select {
		case s.responses <- response:
		case <-ctx.Done():
			return
		}
	}
}

// await records responses up to the one that is wanted. Meanwhile it repeats a request, unless that is nil.
func (s *stream) await(repeated *pb.WatchRequest, wanted func(*pb.WatchResponse) bool) *pb.WatchResponse {
	deadline := time.After(cluster.Timeout)
	for {
		select {
		case response, open := <-s.responses:
			if !open {
				s.pair.Fatalf("a watch stream has ended: %v", s.err)
			}
			s.record(response)
			if wanted(response) {
				return response
			}
		case <-time.After(20 * time.Millisecond):
			if repeated != nil {
				require.NoError(s.pair, s.grpc.Send(repeated))
			}
		case <-deadline:
			s.pair.Fatalf("a watch response is missing after %v", s.seen)
		}
	}
}

func (s *stream) record(response *pb.WatchResponse) {
	id := response.WatchId
	if response.Created || response.Canceled {
		normalizeHeader(response.Header)
		s.seen[id] = append(s.seen[id], response)
	}
	for _, event := range response.Events {
		s.seen[id] = append(s.seen[id], &pb.WatchResponse{Events: append(response.Events[:0:0], event)})
	}
}

// exchange sends a request to both servers, awaits their answers, and returns etcd's.
func (w *watches) exchange(request *pb.WatchRequest, answers func(*pb.WatchResponse) bool) *pb.WatchResponse {
	w.pair.note(request)
	var responses [2]*pb.WatchResponse
	for i, s := range w.streams {
		require.NoError(w.pair, s.grpc.Send(request))
		responses[i] = s.await(nil, answers)
	}
	w.pair.same("the answer to a watch request", responses[etcd], responses[ours])
	return responses[etcd]
}

func (w *watches) create(request *pb.WatchCreateRequest) {
	if start := request.StartRevision; start > 0 && start < w.pair.compacted {
		// etcd reports no more progress on a stream that has had such a watch, so it gets its own.
		own := w.pair.openWatches()
		defer own.close()
		own.exchange(creation(request), func(r *pb.WatchResponse) bool { return r.Canceled })
		own.compare()
		return
	}
	if created := w.exchange(creation(request), func(r *pb.WatchResponse) bool { return r.Created }); !created.Canceled {
		w.starts[created.WatchId] = max(request.StartRevision, w.pair.revision+1)
	}
}

func creation(request *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}
}

// cancel ends one of the watches, if there are any.
func (w *watches) cancel() {
	if len(w.starts) == 0 {
		return
	}
	w.settle()
	id := pick(w.pair.generator, slices.Sorted(maps.Keys(w.starts))...)
	delete(w.starts, id)
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}
	w.exchange(request, func(r *pb.WatchResponse) bool { return r.Canceled })
}

// settle waits until both streams report that they have sent all events, and compares these.
func (w *watches) settle() {
	if len(w.starts) > 0 {
		// There is no progress before all watches have begun.
		for w.pair.revision < slices.Max(slices.Collect(maps.Values(w.starts))) {
			w.pair.call(putCall(&pb.PutRequest{Key: []byte(keys[1])}))
		}
		// etcd drops this request while a watch is behind.
		request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
		for _, s := range w.streams {
			require.NoError(w.pair, s.grpc.Send(request))
			s.await(request, func(r *pb.WatchResponse) bool {
				return r.WatchId == noWatch && !r.Created && r.Header.GetRevision() == w.pair.revision
			})
		}
	}
	w.compare()
}

func (w *watches) compare() {
	w.pair.same("the responses of the watches", w.streams[etcd].seen, w.streams[ours].seen)
	for _, responses := range w.streams[etcd].seen {
		w.pair.counts["watch responses"] += len(responses)
	}
	for _, s := range w.streams {
		clear(s.seen)
	}
}
