package compare

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"kvcluster.example/kvcluster.git/tests/etcd/cluster"
)

type call struct {
	method string
	// Below /v3/ in the JSON gateway. Empty for a stream.
	path    string
	request proto.Message
	// An empty response.
	response proto.Message
}

func rangeCall(request *pb.RangeRequest) call {
	return call{pb.KV_Range_FullMethodName, "kv/range", request, &pb.RangeResponse{}}
}

func putCall(request *pb.PutRequest) call {
	return call{pb.KV_Put_FullMethodName, "kv/put", request, &pb.PutResponse{}}
}

func txnCall(request *pb.TxnRequest) call {
	return call{pb.KV_Txn_FullMethodName, "kv/txn", request, &pb.TxnResponse{}}
}

func compactCall(revision int64) call {
	return call{pb.KV_Compact_FullMethodName, "kv/compaction", &pb.CompactionRequest{Revision: revision}, &pb.CompactionResponse{}}
}

func grantCall(id, ttl int64) call {
	return call{pb.Lease_LeaseGrant_FullMethodName, "lease/grant", &pb.LeaseGrantRequest{ID: id, TTL: ttl}, &pb.LeaseGrantResponse{}}
}

func revokeCall(id int64) call {
	return call{pb.Lease_LeaseRevoke_FullMethodName, "lease/revoke", &pb.LeaseRevokeRequest{ID: id}, &pb.LeaseRevokeResponse{}}
}

type server struct {
	address    string
	connection *grpc.ClientConn
}

func dial(t *testing.T, address string) server {
	connection, err := cluster.Dial(address, nil)
	require.NoError(t, err)
	t.Cleanup(func() { connection.Close() })
	return server{address, connection}
}

func startEtcd(t *testing.T) server {
	address, peer := cluster.FreeAddress(), "http://"+cluster.FreeAddress()
	etcd := exec.Command("real-etcd", "--data-dir", t.TempDir(), "--unsafe-no-fsync", "--log-level", "fatal",
		"--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	etcd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, etcd.Start())
	t.Cleanup(func() {
		require.NoError(t, etcd.Process.Kill())
		_ = etcd.Wait()
	})
	s := dial(t, address)
	ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
	defer cancel()
	_, err := pb.NewKVClient(s.connection).Range(ctx, &pb.RangeRequest{Key: []byte("ready")}, grpc.WaitForReady(true))
	require.NoError(t, err)
	return s
}

// grpc returns the response, or the code and text of the error. The responses of a stream are merged.
func (s server) grpc(t *testing.T, c call) (proto.Message, string) {
	ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
	defer cancel()
	stream, err := s.connection.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, c.method)
	require.NoError(t, err)
	// If the server has already refused the request, receiving tells why.
	_ = stream.SendMsg(c.request)
	require.NoError(t, stream.CloseSend())
	response := proto.Clone(c.response)
	for {
		part := proto.Clone(c.response)
		if err := stream.RecvMsg(part); errors.Is(err, io.EOF) {
			return response, ""
		} else if err != nil {
			return nil, fmt.Sprintf("%s: %s", status.Code(err), status.Convert(err).Message())
		}
		proto.Merge(response, part)
	}
}

// json returns the response, or the status and body of the error. The response must be spelled in the usual way.
func (s server) json(t *testing.T, c call, spelling protojson.MarshalOptions) (proto.Message, string) {
	request, err := spelling.Marshal(c.request)
	require.NoError(t, err)
	client := http.Client{Timeout: cluster.Timeout}
	answer, err := client.Post("http://"+s.address+"/v3/"+c.path, "application/json", bytes.NewReader(request))
	require.NoError(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	if answer.StatusCode != http.StatusOK {
		var failure any
		require.NoError(t, json.Unmarshal(body, &failure), "%s", body)
		return nil, fmt.Sprint(answer.Status, failure)
	}
	response := proto.Clone(c.response)
	require.NoError(t, protojson.Unmarshal(body, response), "%s", body)
	usual, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(response)
	require.NoError(t, err)
	require.JSONEq(t, string(usual), string(body))
	return response, ""
}
