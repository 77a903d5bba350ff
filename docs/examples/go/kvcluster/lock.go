package kvcluster

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"
)

// Lock is a lock that one program at a time holds until it calls Release. In the background, the holder renews it three
// times within the patience given to Acquire. If it fails to do so for that long, another program takes over, even if
// the holder was only slow. So add Condition to every write that the lock protects: it makes the writes of a replaced
// holder fail.
type Lock struct {
	Condition *Condition
	sessions  *Sessions
	key, sign string
	released  chan struct{}
}

// Acquire waits until the lock is free, or until its holder has not renewed it for the duration patience. Nothing in
// the cluster expires: every waiting program measures this time on its own clock. All programs must use the same
// patience.
func Acquire(ctx context.Context, sessions *Sessions, key, owner string, patience time.Duration) (*Lock, error) {
	sign := key + "/alive"
	var seen []*Condition
	since := time.Now()
	for ; ctx.Err() == nil; time.Sleep(patience / 30) {
		held := make([]*Condition, 2)
		for i, key := range []string{key, sign} {
			found, err := sessions.client.Get(ctx, &GetRequest{Key: []byte(key), OmitTimestamp: true})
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
		take := []*Operation{Put(key, []byte(owner)), Put(sign, nil)}
		taken, err := sessions.Write(ctx, &WriteRequest{Conditions: held, Operations: take})
		if err != nil {
			return nil, err
		}
		if taken.Failure == nil {
			lock := &Lock{IfVersion(key, taken.Timestamp), sessions, key, sign, make(chan struct{})}
			go lock.renew(patience / 3)
			return lock, nil
		}
	}
	return nil, ctx.Err()
}

// Release frees the lock, so that the next program can acquire it at once.
func (l *Lock) Release(ctx context.Context) error {
	close(l.released)
	free := []*Operation{Delete(l.key), Delete(l.sign)}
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
		sign := &WriteRequest{Conditions: []*Condition{l.Condition}, Operations: []*Operation{Put(l.sign, nil)}}
		shown, err := l.sessions.Write(ctx, sign)
		cancel()
		if err == nil && shown.Failure != nil {
			return // Another program has taken over.
		}
	}
}
