// Helpers for the tests that need a cluster. Start `kv-node dev`, then: KVCLUSTER_NODE=127.0.0.1:7400 go test ./...

package kvcluster

import (
	"context"
	"os"
	"path"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// lost is the error of a broken connection.
var lost = status.Error(codes.Unavailable, "lost")

// node returns the address of the cluster.
func node(t *testing.T) string {
	node := os.Getenv("KVCLUSTER_NODE")
	if node == "" {
		t.Skip("KVCLUSTER_NODE is not set")
	}
	return node
}

func newSessions(t *testing.T) *Sessions {
	return sessionsWith(t, func(_ string, call func() error) error { return call() })
}

// sessionsWith returns a Sessions whose calls go through a network that may lose requests and responses.
func sessionsWith(t *testing.T, network func(method string, call func() error) error) *Sessions {
	intercept := func(
		ctx context.Context, method string, request, response any,
		to *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
	) error {
		return network(path.Base(method), func() error { return invoke(ctx, method, request, response, to, options...) })
	}
	plain := grpc.WithTransportCredentials(insecure.NewCredentials())
	connection, err := ConnectWith([]string{node(t)}, plain, grpc.WithUnaryInterceptor(intercept))
	check(t, err)
	sessions := NewSessions(NewKvClient(connection))
	t.Cleanup(func() {
		defer connection.Close()
		check(t, sessions.Close(context.Background()))
	})
	return sessions
}

// key returns a key that no other test uses.
func key(t *testing.T) string { return t.Name() + time.Now().String() }

// deadline returns a context that is long enough for a busy machine.
func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func put(t *testing.T, sessions *Sessions, key, value string) {
	t.Helper()
	_, err := sessions.Write(deadline(t), &WriteRequest{Operations: []*Operation{Put(key, []byte(value))}})
	check(t, err)
}

// stored returns what a key holds, or nil.
func stored(t *testing.T, sessions *Sessions, key string) *VersionedValue {
	t.Helper()
	found, err := sessions.client.Get(deadline(t), &GetRequest{Key: []byte(key)})
	check(t, err)
	return found.Value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
