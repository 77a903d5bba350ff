package kvcluster

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// sessionsWith returns a Sessions whose writes go through an interceptor. It needs a running cluster:
// KVCLUSTER_NODE=127.0.0.1:7400 go test ./kvcluster
func sessionsWith(t *testing.T, write grpc.UnaryClientInterceptor) *Sessions {
	node := os.Getenv("KVCLUSTER_NODE")
	if node == "" {
		t.Skip("KVCLUSTER_NODE is not set")
	}
	only := func(ctx context.Context, method string, ask, answer any, to *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if strings.HasSuffix(method, "/Write") {
			return write(ctx, method, ask, answer, to, call, options...)
		}
		return call(ctx, method, ask, answer, to, options...)
	}
	connection, err := grpc.NewClient(node, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(only))
	if err != nil {
		t.Fatal(err)
	}
	sessions := NewSessions(NewKvClient(connection))
	t.Cleanup(func() {
		if err := sessions.Close(context.Background()); err != nil {
			t.Error(err)
		}
		connection.Close()
	})
	return sessions
}

// take creates a key, which succeeds only once. It is the lowest key of the write, but not the first.
func take(sessions *Sessions, key string) (*WriteResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	conditions, operations := []*Condition{IfVersion(key, 0)}, []*Operation{Put("z"+key, nil), Put(key, nil)}
	return sessions.Write(ctx, &WriteRequest{Conditions: conditions, Operations: operations})
}

func key(t *testing.T) string { return t.Name() + time.Now().String() }

var lost = status.Error(codes.Unavailable, "lost")

func TestWriteIsDoneOnceEvenIfResponsesAreLost(t *testing.T) {
	for _, answers := range []int{2, 1_000_000} {
		sessions := sessionsWith(t, func(ctx context.Context, method string, ask, answer any, to *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
			err := call(ctx, method, ask, answer, to, options...)
			if answers--; answers >= 0 {
				return lost
			}
			return err
		})
		if taken, err := take(sessions, key(t)); err != nil || taken.Failure != nil {
			t.Errorf("%v, %v", taken, err)
		}
	}
}

func TestWriteThatNeverArrivedIsNotDone(t *testing.T) {
	sessions := sessionsWith(t, func(context.Context, string, any, any, *grpc.ClientConn, grpc.UnaryInvoker, ...grpc.CallOption) error {
		return lost
	})
	if taken, err := take(sessions, key(t)); !errors.Is(err, ErrNotDone) {
		t.Errorf("%v, %v", taken, err)
	}
}

func TestWriteAfterTheDeadlineIsNotDone(t *testing.T) {
	sessions := sessionsWith(t, func(ctx context.Context, method string, ask, answer any, to *grpc.ClientConn, call grpc.UnaryInvoker, options ...grpc.CallOption) error {
		return call(ctx, method, ask, answer, to, options...)
	})
	if _, err := take(sessions, key(t)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for range 20 {
		if _, err := sessions.Write(ctx, &WriteRequest{Operations: []*Operation{Put("late", nil)}}); !errors.Is(err, ErrNotDone) {
			t.Fatal(err)
		}
	}
}

func TestSettlingTwiceReturnsTheSessionOnce(t *testing.T) {
	sessions := sessionsWith(t, nil)
	session, err := sessions.take(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	unknown := &Unknown{Cause: lost, session: *session, key: []byte("a")}
	for range 2 {
		if _, err := sessions.Settle(context.Background(), unknown); !errors.Is(err, ErrNotDone) {
			t.Fatal(err)
		}
	}
	if len(sessions.idle) != 1 {
		t.Errorf("%d idle sessions", len(sessions.idle))
	}
}
