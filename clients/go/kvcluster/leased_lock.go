package kvcluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
)

// How long the put of a lock is retried before its error is examined.
const takeTimeout = 5 * time.Second

// ErrLockLost means that another program may hold the lock by now.
var ErrLockLost = errors.New("the lock was lost")

// A LeasedLock is a key with a TTL, which its holder renews in the background. A holder that was only slow may be
// replaced before it notices, so make every write that the lock protects with Write. It is safe for concurrent use.
type LeasedLock struct {
	sessions *Sessions
	key      string
	token    uint64
	ttl      time.Duration
	held     context.Context
	end      context.CancelCauseFunc
}

// TakeLock waits until the key has no value, and sets it with a TTL. The context only limits the wait: the lock is held
// until it is released or lost. If the holder dies, the next one gets the lock when the TTL has passed.
func TakeLock(ctx context.Context, sessions *Sessions, key string, value []byte, ttl time.Duration) (*LeasedLock, error) {
	take := &WriteRequest{
		Conditions: []*Condition{IfVersion(key, 0)},
		Operations: []*Operation{PutWithTTL(key, value, ttl)},
	}
	for {
		// A retry may return the success of the first attempt, so the TTL counts from here.
		sent := time.Now()
		taken, err := writeAndSettle(ctx, sessions, take)
		if err != nil {
			if final := refusal(err); final != nil {
				return nil, final
			}
			if ctx.Err() != nil {
				return nil, errors.Join(ctx.Err(), err)
			}
			continue
		}
		if taken.Failure != nil {
			// After ErrTooOld, the delete may have been missed.
			if err := awaitDelete(ctx, sessions.client, key, taken.Timestamp); err != nil && !errors.Is(err, ErrTooOld) {
				return nil, err
			}
			continue
		}
		// After a slow write, little or nothing may be left of the TTL.
		if time.Since(sent) > ttl/3 {
			sent = time.Now()
			if alive, err := KeepAlive(ctx, sessions.client, key, taken.Timestamp); err != nil {
				return nil, err
			} else if !alive {
				continue
			}
		}
		lock := &LeasedLock{sessions: sessions, key: key, token: taken.Timestamp, ttl: ttl}
		lock.held, lock.end = context.WithCancelCause(context.WithoutCancel(ctx))
		go lock.keep(sent)
		return lock, nil
	}
}

// writeAndSettle gives a write a limited time, and then takes as long as it may to learn the outcome.
func writeAndSettle(ctx context.Context, sessions *Sessions, write *WriteRequest) (*WriteResponse, error) {
	trying, cancel := context.WithTimeout(ctx, takeTimeout)
	defer cancel()
	written, err := sessions.Write(trying, write)
	if unknown, ok := errors.AsType[*Unknown](err); ok {
		return sessions.Settle(ctx, unknown)
	}
	return written, err
}

// awaitDelete waits until a key is deleted after a timestamp.
func awaitDelete(ctx context.Context, client KvClient, key string, after uint64) error {
	watcher, err := WatchAfter(ctx, client, OneKey(key), after)
	if err != nil {
		return err
	}
	defer watcher.Close()
	for {
		update, err := watcher.Next()
		if err != nil || slices.ContainsFunc(update.Events, (*Event).GetDeleted) {
			return err
		}
	}
}

// Token returns the fencing token, which is the version of the key. It rises from holder to holder, so other systems
// can reject any token below the highest that they have seen.
func (l *LeasedLock) Token() uint64 { return l.token }

// Condition returns the condition that this holder still has the lock.
func (l *LeasedLock) Condition() *Condition { return IfVersion(l.key, l.token) }

// Context returns a context that is done once the lock is released or lost. In the latter case, context.Cause returns
// ErrLockLost. If renewals fail, that happens a tenth of the TTL before the lock can expire.
func (l *LeasedLock) Context() context.Context { return l.held }

// Write is like Sessions.Write, but changes nothing and returns ErrLockLost if this holder no longer has the lock.
func (l *LeasedLock) Write(ctx context.Context, write *WriteRequest) (*WriteResponse, error) {
	fenced := proto.CloneOf(write)
	// It comes last, so that the other conditions keep their positions.
	fenced.Conditions = append(fenced.Conditions, l.Condition())
	written, err := l.sessions.Write(ctx, fenced)
	if failure := written.GetFailure(); failure != nil && int(failure.Index) == len(write.Conditions) {
		l.end(ErrLockLost)
		return nil, ErrLockLost
	}
	return written, err
}

// Release frees the lock, unless another program has it by now. After an error, it can be called again. Otherwise the
// lock expires.
func (l *LeasedLock) Release(ctx context.Context) error {
	l.end(nil)
	free := &WriteRequest{Conditions: []*Condition{l.Condition()}, Operations: []*Operation{Delete(l.key)}}
	_, err := l.sessions.Write(ctx, free)
	return err
}

// keep renews the lock until it is released or lost. Its TTL counts from the time sent.
func (l *LeasedLock) keep(sent time.Time) {
	var err error
	for err == nil {
		sleep(l.held, time.Until(sent.Add(l.ttl/3)))
		// The margin allows for clocks of the nodes that run faster than this one.
		sent, err = l.renew(sent.Add(l.ttl - l.ttl/10))
	}
	l.end(err)
}

// renew sends keep-alives until one succeeds, and returns when that one was sent. Its attempts and pauses are short
// enough for several to fit before the deadline.
func (l *LeasedLock) renew(deadline time.Time) (time.Time, error) {
	ctx, cancel := context.WithDeadline(l.held, deadline)
	defer cancel()
	setback := context.DeadlineExceeded
	for pause := 10 * time.Millisecond; ctx.Err() == nil; pause = min(2*pause, l.ttl/20, time.Second) {
		sent := time.Now()
		attempt, cancel := context.WithTimeout(ctx, min(l.ttl/4, attemptTimeout))
		renewed, err := l.sessions.client.KeepAlive(attempt, &KeepAliveRequest{Key: []byte(l.key), Version: l.token})
		cancel()
		if renewed.GetAlive() && err == nil {
			return sent, nil
		}
		if err == nil {
			return time.Time{}, fmt.Errorf("%w: its key has expired or was written", ErrLockLost)
		}
		setback = err
		sleep(ctx, rand.N(pause))
	}
	return time.Time{}, fmt.Errorf("%w: it was not renewed in time: %w", ErrLockLost, setback)
}
