package kvcluster

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
)

// Lock is a lock that one program at a time holds until it calls Release. In the background, the holder renews it three
// times within the patience given to Acquire. If it fails to do so for that long, another program takes over, even if
// the holder was only slow. So add Condition to every write that the lock protects: it makes the writes of a replaced
// holder fail.
//
// Deprecated: Use [LeasedLock], unless the cluster is too old for leases. Do not use both on the same key.
type Lock struct {
	Condition  *Condition
	sessions   *Sessions
	key, alive string
	released   chan struct{}
	release    sync.Once
}

// Acquire waits until the lock is free, or until its holder has not renewed it for the duration patience. The keys
// do not expire: every waiting program measures this time on its own clock. All programs must use the same
// patience.
//
// Deprecated: Use [TakeLock], unless the cluster is too old for leases.
func Acquire(ctx context.Context, sessions *Sessions, key, owner string, patience time.Duration) (*Lock, error) {
	alive := key + "/alive"
	var seen []*Condition
	since := time.Now()
	for ; ctx.Err() == nil; time.Sleep(patience / 30) {
		held := make([]*Condition, 2)
		for i, key := range []string{key, alive} {
			found, err := retry(ctx, func(ctx context.Context) (*GetResponse, error) {
				return sessions.client.Get(ctx, &GetRequest{Key: []byte(key), OmitTimestamp: true})
			})
			if err != nil {
				return nil, err
			}
			held[i] = IfVersion(key, found.Value.GetVersion())
		}
		if seen == nil || !proto.Equal(held[0], seen[0]) || !proto.Equal(held[1], seen[1]) {
			seen, since = held, time.Now()
		}
		if held[0].GetVersion() != 0 && time.Since(since) <= patience {
			continue
		}
		take := []*Operation{Put(key, []byte(owner)), Put(alive, nil)}
		taken, err := sessions.Write(ctx, &WriteRequest{Conditions: held, Operations: take})
		if err != nil {
			return nil, err
		}
		if taken.Failure == nil {
			lock := &Lock{
				Condition: IfVersion(key, taken.Timestamp),
				sessions:  sessions, key: key, alive: alive, released: make(chan struct{}),
			}
			go lock.renew(patience / 3)
			return lock, nil
		}
	}
	return nil, ctx.Err()
}

// Release frees the lock, so that the next program can acquire it at once. After an error, it can be called again.
func (l *Lock) Release(ctx context.Context) error {
	l.release.Do(func() { close(l.released) })
	free := []*Operation{Delete(l.key), Delete(l.alive)}
	_, err := l.sessions.Write(ctx, &WriteRequest{Conditions: []*Condition{l.Condition}, Operations: free})
	return err
}

// renew renews the lock until it is released or another program has taken over.
func (l *Lock) renew(interval time.Duration) {
	for {
		select {
		case <-l.released:
			return
		case <-time.After(interval):
		}
		ctx, cancel := context.WithTimeout(context.Background(), interval)
		renewal := &WriteRequest{Conditions: []*Condition{l.Condition}, Operations: []*Operation{Put(l.alive, nil)}}
		renewed, err := l.sessions.Write(ctx, renewal)
		cancel()
		if err == nil && renewed.Failure != nil {
			return // Another program has taken over.
		}
	}
}
