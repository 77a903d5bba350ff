package kvcluster

import (
	"sync/atomic"
	"testing"
	"time"
)

// holds tells whether a write under the lock takes effect.
func holds(t *testing.T, sessions *Sessions, lock *Lock) bool {
	t.Helper()
	written, err := sessions.Write(deadline(t), &WriteRequest{Conditions: []*Condition{lock.Condition}})
	check(t, err)
	return written.Failure == nil
}

func TestHolderThatIsCutOffIsReplacedAndCannotWrite(t *testing.T) {
	var cutOff atomic.Bool
	isolated := sessionsWith(t, func(method string, call func() error) error {
		if method == "Write" && cutOff.Load() {
			return lost
		}
		return call()
	})
	sessions, key := newSessions(t), key(t)
	first, err := Acquire(deadline(t), isolated, key, "first", time.Second)
	check(t, err)
	cutOff.Store(true)
	second, err := Acquire(deadline(t), sessions, key, "second", time.Second)
	check(t, err)
	cutOff.Store(false)
	if holds(t, isolated, first) {
		t.Error("the first holder can still write")
	}
	check(t, first.Release(deadline(t)))
	if !holds(t, sessions, second) {
		t.Error("the second holder cannot write")
	}
	check(t, second.Release(deadline(t)))
}

func TestAcquireOutlastsALostRead(t *testing.T) {
	var reads atomic.Int32
	sessions := sessionsWith(t, func(method string, call func() error) error {
		if method == "Get" && reads.Add(1) == 1 {
			return lost
		}
		return call()
	})
	lock, err := Acquire(deadline(t), sessions, key(t), "me", time.Minute)
	check(t, err)
	if !holds(t, sessions, lock) {
		t.Error("the holder cannot write")
	}
	check(t, lock.Release(deadline(t)))
}

func TestReleaseCanBeRepeated(t *testing.T) {
	sessions, key := newSessions(t), key(t)
	lock, err := Acquire(deadline(t), sessions, key, "me", time.Minute)
	check(t, err)
	for range 2 {
		check(t, lock.Release(deadline(t)))
		if found := stored(t, sessions, key); found != nil {
			t.Error(found)
		}
	}
}
