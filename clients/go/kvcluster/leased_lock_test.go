package kvcluster

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"
)

func TestLockOutlastsItsTTLAndIsHandedOverOnRelease(t *testing.T) {
	t.Parallel()
	sessions, key, ttl := newSessions(t), key(t), 2*shortTTL
	first, err := TakeLock(deadline(t), sessions, key, nil, ttl)
	check(t, err)
	waiting, cancel := context.WithTimeout(context.Background(), ttl+time.Second)
	defer cancel()
	if _, err := TakeLock(waiting, sessions, key, nil, ttl); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal("the second program did not wait:", err)
	}
	check(t, context.Cause(first.Context()))
	unmet := &WriteRequest{Conditions: []*Condition{IfVersion(key, 0)}}
	if written, err := first.Write(deadline(t), unmet); err != nil || written.Failure == nil {
		t.Error("a condition of the caller was not reported:", written, err)
	}
	go first.Release(deadline(t))
	second, err := TakeLock(deadline(t), sessions, key, nil, ttl)
	check(t, err)
	if second.Token() <= first.Token() {
		t.Errorf("token %d follows %d", second.Token(), first.Token())
	}
	check(t, second.Release(deadline(t)))
}

func TestHolderThatIsCutOffIsToldInTimeAndCannotWrite(t *testing.T) {
	t.Parallel()
	// Only one keep-alive gets through, and its answer is late.
	const delay = time.Second
	var renewed time.Time
	isolated := sessionsWith(t, func(method string, call func() error) error {
		if method != "KeepAlive" {
			return call()
		}
		if sent := time.Now(); renewed.IsZero() && call() == nil {
			renewed = sent
			time.Sleep(delay)
			return nil
		}
		return lost
	})
	sessions, key := newSessions(t), key(t)
	first, err := TakeLock(deadline(t), isolated, key, nil, shortTTL)
	check(t, err)
	<-first.Context().Done()
	if cause := context.Cause(first.Context()); !errors.Is(cause, ErrLockLost) {
		t.Error(cause)
	}
	if took := time.Since(renewed); took >= shortTTL*9/10+delay {
		t.Error("the TTL was counted from the answer:", took)
	}

	second, err := TakeLock(deadline(t), sessions, key, nil, time.Minute)
	check(t, err)
	write := &WriteRequest{Operations: []*Operation{Put(key+"/data", nil)}}
	if _, err := first.Write(deadline(t), write); !errors.Is(err, ErrLockLost) || stored(t, sessions, key+"/data") != nil {
		t.Error("the first holder can still write:", err)
	}
	check(t, first.Release(deadline(t)))
	_, err = second.Write(deadline(t), write)
	check(t, err)
	check(t, second.Release(deadline(t)))
}

func TestObserverSeesEachLeader(t *testing.T) {
	sessions, key := newSessions(t), key(t)
	next, stop := iter.Pull2(ObserveLeader(deadline(t), sessions.client, key))
	defer stop()
	sees := func(want Leader) {
		t.Helper()
		if leader, err, _ := next(); leader != want || err != nil {
			t.Fatalf("saw %v, not %v: %v", leader, want, err)
		}
	}
	sees(Leader{})
	for _, name := range []string{"ann", "bob"} {
		lock, err := Campaign(deadline(t), sessions, key, name, time.Minute)
		check(t, err)
		check(t, lock.Release(deadline(t)))
		sees(Leader{name, lock.Token()})
		sees(Leader{})
	}
}
