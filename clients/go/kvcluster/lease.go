package kvcluster

import (
	"context"
	"time"
)

// PutWithTTL returns an operation that sets a key and begins a lease, whose id is the timestamp of the write. The key
// is deleted once the TTL has passed since the write or the last KeepAlive: maybe late, but never early. The TTL ranges
// from two election timeouts (2 seconds by default) to a day.
func PutWithTTL(key string, value []byte, ttl time.Duration) *Operation {
	put := &PutWithTtlOperation{Key: []byte(key), Value: value, TtlMillis: uint64(max(0, ttl.Milliseconds()))}
	return &Operation{Kind: &Operation_PutWithTtl{PutWithTtl: put}}
}

// KeepAlive renews the lease of a key, which then lasts for its TTL from the start of the call. It returns false if the
// lease has ended, because the key has expired or was written again. It retries until the context is done.
func KeepAlive(ctx context.Context, client KvClient, key string, version uint64) (alive bool, err error) {
	renewed, err := retry(ctx, func(ctx context.Context) (*KeepAliveResponse, error) {
		return client.KeepAlive(ctx, &KeepAliveRequest{Key: []byte(key), Version: version})
	})
	return renewed.GetAlive(), err
}
