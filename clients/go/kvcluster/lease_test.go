package kvcluster

import (
	"testing"
	"time"
)

// The shortest TTL that a cluster with default settings accepts.
const shortTTL = 2 * time.Second

func TestLeaseEndsATTLAfterItsLastKeepAlive(t *testing.T) {
	t.Parallel()
	sessions, key := newSessions(t), key(t)
	written, err := sessions.Write(deadline(t), &WriteRequest{Operations: []*Operation{PutWithTTL(key, nil, shortTTL)}})
	check(t, err)
	renewed := time.Now()
	if alive, err := KeepAlive(deadline(t), sessions.client, key, written.Timestamp); !alive {
		t.Fatal("the lease is not alive:", err)
	}
	check(t, awaitDelete(deadline(t), sessions.client, key, written.Timestamp))
	if lasted := time.Since(renewed); lasted < shortTTL {
		t.Error("the lease has ended after", lasted)
	}
	if alive, err := KeepAlive(deadline(t), sessions.client, key, written.Timestamp); alive || err != nil {
		t.Error(alive, err)
	}
}

func TestPutWithTTLIsSettledAtItsKey(t *testing.T) {
	write := &WriteRequest{Operations: []*Operation{Put("b", nil), PutWithTTL("a", nil, shortTTL)}}
	if key := lowestKey(write); string(key) != "a" {
		t.Errorf("it is settled at %q", key)
	}
}
