package kvcluster

import (
	"context"
	"errors"
	"testing"
	"time"
)

// take creates a key, which succeeds only once. It is the lowest key of the write, but not the first.
func take(sessions *Sessions, key string) (*WriteResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	conditions, operations := []*Condition{IfVersion(key, 0)}, []*Operation{Put("z"+key, nil), Put(key, nil)}
	return sessions.Write(ctx, &WriteRequest{Conditions: conditions, Operations: operations})
}

func TestWriteIsDoneOnceEvenIfResponsesAreLost(t *testing.T) {
	t.Parallel()
	for _, answers := range []int{2, 1_000_000} {
		sessions := sessionsWith(t, func(method string, call func() error) error {
			err := call()
			if method != "Write" {
				return err
			}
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
	t.Parallel()
	sessions := sessionsWith(t, func(method string, call func() error) error {
		if method == "Write" {
			return lost
		}
		return call()
	})
	if taken, err := take(sessions, key(t)); !errors.Is(err, ErrNotDone) {
		t.Errorf("%v, %v", taken, err)
	}
}

func TestWriteAfterTheDeadlineIsNotDone(t *testing.T) {
	sessions := newSessions(t)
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
	sessions := newSessions(t)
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

func TestUnknownWriteCanBeSettledLater(t *testing.T) {
	t.Parallel()
	cutOff := false
	sessions := sessionsWith(t, func(method string, call func() error) error {
		if cutOff {
			return lost
		}
		err := call()
		if cutOff = method == "Write" && err == nil; cutOff {
			return lost
		}
		return err
	})
	key := key(t)
	var unknown *Unknown
	if _, err := take(sessions, key); !errors.As(err, &unknown) {
		t.Fatal(err)
	}
	cutOff = false
	settled, err := sessions.Settle(deadline(t), unknown)
	check(t, err)
	if version := stored(t, sessions, key).GetVersion(); version == 0 || version != settled.Timestamp {
		t.Errorf("the key has version %d after %v", version, settled)
	}
}
