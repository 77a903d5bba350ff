package kvcluster

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// hanging discards what is written once `hangs` is set.
type hanging struct {
	io.Writer
	hangs *atomic.Bool
}

func (to hanging) Write(data []byte) (int, error) {
	if to.hangs.Load() {
		return len(data), nil
	}
	return to.Writer.Write(data)
}

// relay returns an address that leads to the node until `hangs` is set. After that its connection is silent, but open.
func relay(t *testing.T, node string, hangs *atomic.Bool) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	server, err := net.Dial("tcp", node)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer server.Close()
		if client, err := listener.Accept(); err == nil {
			defer client.Close()
			go io.Copy(hanging{client, hangs}, server)
			io.Copy(hanging{server, hangs}, client)
		}
	}()
	return listener.Addr().String()
}

func TestConnectionToANodeThatHangsIsGivenUp(t *testing.T) {
	t.Parallel()
	node := node(t)
	var hangs atomic.Bool
	connection, err := Connect(relay(t, node, &hangs))
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	client, get := NewKvClient(connection), &GetRequest{Key: []byte("a")}
	if _, err := client.Get(ctx, get); err != nil {
		t.Fatal(err)
	}
	hangs.Store(true)
	if _, err := client.Get(ctx, get); status.Code(err) != codes.Unavailable {
		t.Error(err)
	}
}

func TestConnectNeedsANode(t *testing.T) {
	if connection, err := Connect(); err == nil {
		connection.Close()
		t.Error("connected to no nodes")
	}
}

func TestPrefixEnd(t *testing.T) {
	for prefix, want := range map[string]string{"user/": "user0", "a\xff\xff": "b", "\xff": "", "": ""} {
		if end := PrefixEnd([]byte(prefix)); string(end) != want {
			t.Errorf("%q ends at %q, not at %q", prefix, end, want)
		}
	}
}
