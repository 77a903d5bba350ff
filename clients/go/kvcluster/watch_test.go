package kvcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// nextEvents returns the events of the next update that has any, as key=value or -key, and without the prefix.
func nextEvents(t *testing.T, watcher *Watcher, prefix string) (shown []string) {
	t.Helper()
	for len(shown) == 0 {
		update, err := watcher.Next()
		check(t, err)
		for _, event := range update.Events {
			if name := string(event.Key[len(prefix):]); event.Deleted {
				shown = append(shown, "-"+name)
			} else {
				shown = append(shown, fmt.Sprintf("%s=%.8s", name, event.Value))
			}
		}
	}
	return shown
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, not %q", got, want)
	}
}

// tampering is a client whose watches get their responses through a function.
type tampering struct {
	KvClient
	receive func(Kv_WatchClient) (*WatchResponse, error)
}

type tampered struct {
	Kv_WatchClient
	receive func(Kv_WatchClient) (*WatchResponse, error)
}

func (c tampering) Watch(ctx context.Context, request *WatchRequest, options ...grpc.CallOption) (Kv_WatchClient, error) {
	stream, err := c.KvClient.Watch(ctx, request, options...)
	return tampered{stream, c.receive}, err
}

func (s tampered) Recv() (*WatchResponse, error) { return s.receive(s.Kv_WatchClient) }

func TestWatchBeginsNowOrAfterATimestamp(t *testing.T) {
	sessions, key := newSessions(t), key(t)
	put(t, sessions, key, "before")
	before := stored(t, sessions, key).Version
	one, err := Watch(deadline(t), sessions.client, OneKey(key))
	check(t, err)
	_, err = sessions.Write(deadline(t), &WriteRequest{Operations: []*Operation{Delete(key), Put(key+"a", []byte("1"))}})
	check(t, err)
	all, err := WatchAfter(deadline(t), sessions.client, Prefix(key), before)
	check(t, err)
	expect(t, nextEvents(t, one, key), "-")
	expect(t, nextEvents(t, all, key), "-", "a=1")

	go all.Close()
	for err == nil {
		_, err = all.Next()
	}
	if !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestTransactionArrivesWholeAndOnceIfTheStreamBreaksWithinIt(t *testing.T) {
	t.Parallel()
	sessions, key := newSessions(t), key(t)
	var inTransaction, hasBroken bool
	client := tampering{sessions.client, func(stream Kv_WatchClient) (*WatchResponse, error) {
		if inTransaction && !hasBroken {
			hasBroken = true
			return nil, lost
		}
		response, err := stream.Recv()
		inTransaction = len(response.GetEvents()) > 0 && response.Events[0].Version > response.Checkpoint
		return response, err
	}}
	watcher, err := Watch(deadline(t), client, Prefix(key))
	check(t, err)
	// These values do not fit into one response.
	large := slices.Repeat([]byte("x"), 700_000)
	operations := []*Operation{Put(key+"a", large), Put(key+"b", large), Put(key+"c", large)}
	_, err = sessions.Write(deadline(t), &WriteRequest{Operations: operations})
	check(t, err)
	expect(t, nextEvents(t, watcher, key), "a=xxxxxxxx", "b=xxxxxxxx", "c=xxxxxxxx")
	put(t, sessions, key+"d", "1")
	expect(t, nextEvents(t, watcher, key), "d=1")
	if !hasBroken {
		t.Error("the stream did not break")
	}
}

func TestRefusalsEndAWatch(t *testing.T) {
	client := newSessions(t).client
	if _, err := Watch(deadline(t), client, Keys{"b", "a"}); !errors.Is(err, ErrRefused) || detail(err).GetInvalid() == nil {
		t.Error(err)
	}
	tooOld, err := status.New(codes.OutOfRange, "").WithDetails(&ErrorDetail{Kind: &ErrorDetail_TooOld{TooOld: &TooOld{}}})
	check(t, err)
	for reason, answer := range map[error]*status.Status{
		ErrTooOld:       tooOld,
		ErrDenied:       status.New(codes.PermissionDenied, ""),
		ErrNeedsUpgrade: status.New(codes.Unimplemented, ""),
	} {
		refusing := tampering{client, func(Kv_WatchClient) (*WatchResponse, error) { return nil, answer.Err() }}
		if _, err := Watch(deadline(t), refusing, OneKey("a")); !errors.Is(err, reason) {
			t.Errorf("%v is not %v", err, reason)
		}
	}
}
