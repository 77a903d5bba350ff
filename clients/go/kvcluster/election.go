package kvcluster

import (
	"context"
	"iter"
	"time"
)

// Campaign waits until this program leads the election of a key. An election is a lock whose value names the leader,
// who resigns by releasing it.
func Campaign(ctx context.Context, sessions *Sessions, key, name string, ttl time.Duration) (*LeasedLock, error) {
	return TakeLock(ctx, sessions, key, []byte(name), ttl)
}

// A Leader is the winner of an election. The zero value means that nobody leads.
type Leader struct {
	Name string
	// Token is the fencing token of its lock.
	Token uint64
}

// ObserveLeader yields the present leader of an election, and then every change. It ends with an error, as a watch does.
func ObserveLeader(ctx context.Context, client KvClient, key string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		if err := observe(ctx, client, key, func(leader Leader) bool { return yield(leader, nil) }); err != nil {
			yield(Leader{}, err)
		}
	}
}

// observe reports leaders until report returns false.
func observe(ctx context.Context, client KvClient, key string, report func(Leader) bool) error {
	present, err := retry(ctx, func(ctx context.Context) (*GetResponse, error) {
		return client.Get(ctx, &GetRequest{Key: []byte(key)})
	})
	if err != nil {
		return err
	}
	watcher, err := WatchAfter(ctx, client, OneKey(key), present.Timestamp)
	if err != nil {
		return err
	}
	defer watcher.Close()
	if !report(Leader{string(present.Value.GetValue()), present.Value.GetVersion()}) {
		return nil
	}
	for {
		update, err := watcher.Next()
		if err != nil {
			return err
		}
		for _, event := range update.Events {
			var leader Leader
			if !event.Deleted {
				leader = Leader{string(event.Value), event.Version}
			}
			if !report(leader) {
				return nil
			}
		}
	}
}
