package kvcluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"
)

const (
	// A stream that is silent for this long is broken. Nodes send a checkpoint every 10 seconds, or give up after 30.
	longestSilence = 45 * time.Second
	// A response has a page and one more value. If the nodes allow large values, that exceeds the default of gRPC.
	maxResponseBytes = 64 << 20
)

// Keys are the keys from Start (inclusive) to End (exclusive). An empty End includes the last key.
type Keys struct{ Start, End string }

// OneKey returns Keys that consist of this key.
func OneKey(key string) Keys { return Keys{key, key + "\x00"} }

// Prefix returns all keys that begin with prefix.
func Prefix(prefix string) Keys { return Keys{prefix, string(PrefixEnd([]byte(prefix)))} }

// An Update has all changes between the checkpoint before it and its own, so it only has whole transactions.
type Update struct {
	// Events are ordered by version and then by key. Those of one transaction have the same version.
	Events []*Event
	// Checkpoint is the timestamp of the state that the events lead to. WatchAfter can go on from there.
	Checkpoint uint64
}

// A Watcher delivers every change to its keys exactly once and in order. If its stream breaks, it resumes on any node.
// It only reads as fast as Next is called, and holds up no other call meanwhile. Only Close is safe for concurrent use.
type Watcher struct {
	ctx    context.Context
	end    context.CancelCauseFunc
	client KvClient
	keys   Keys
	// The last checkpoint. It is nil until a watch that begins now has got its first one.
	after *uint64
	// The update that opened the watch, until Next returns it.
	first *Update

	stream Kv_WatchClient
	hangUp context.CancelFunc
	// The events of the stream that no checkpoint covers yet.
	held []*Event
}

// Watch watches keys from now on, until the context is done or Close is called. It returns once a node has accepted the
// watch, so no later write is missed.
func Watch(ctx context.Context, client KvClient, keys Keys) (*Watcher, error) {
	return openWatch(ctx, client, keys, nil)
}

// WatchAfter is like Watch, but begins with the changes above a timestamp, such as that of a scan or a checkpoint.
func WatchAfter(ctx context.Context, client KvClient, keys Keys, timestamp uint64) (*Watcher, error) {
	return openWatch(ctx, client, keys, &timestamp)
}

func openWatch(ctx context.Context, client KvClient, keys Keys, after *uint64) (*Watcher, error) {
	w := &Watcher{client: client, keys: keys, after: after}
	w.ctx, w.end = context.WithCancelCause(ctx)
	response, err := w.response()
	if err != nil {
		return nil, err
	}
	first := w.release(response)
	w.first = &first
	return w, nil
}

// Next waits for the next update. The first one comes at once, and an idle watch gets one without events every 10
// seconds. An error ends the watch: it is that of the context, ErrTooOld, ErrDenied, ErrNeedsUpgrade or ErrRefused.
func (w *Watcher) Next() (Update, error) {
	if first := w.first; first != nil && w.ctx.Err() == nil {
		w.first = nil
		return *first, nil
	}
	for before := *w.after; ; {
		response, err := w.response()
		if err != nil {
			return Update{}, err
		}
		if update := w.release(response); update.Checkpoint > before {
			return update, nil
		}
	}
}

// Close ends the watch. Next then returns context.Canceled.
func (w *Watcher) Close() { w.end(nil) }

// release returns the events that the checkpoint of a response covers, and holds back the others.
func (w *Watcher) release(response *WatchResponse) Update {
	checkpoint, events := response.Checkpoint, append(w.held, response.Events...)
	covered := slices.IndexFunc(events, func(event *Event) bool { return event.Version > checkpoint })
	if covered < 0 {
		covered = len(events)
	}
	w.after, w.held = &checkpoint, events[covered:]
	return Update{Events: slices.Clone(events[:covered]), Checkpoint: checkpoint}
}

// response returns the next response, from a new stream if need be.
func (w *Watcher) response() (*WatchResponse, error) {
	var setback error
	for pause := 10 * time.Millisecond; w.ctx.Err() == nil; pause = min(2*pause, time.Second) {
		response, err := w.receive()
		if err == nil {
			return response, nil
		}
		// The next stream repeats the events that were held back.
		w.hangUp()
		w.stream, w.held = nil, nil
		switch final := refusal(err); {
		case w.ctx.Err() != nil:
			// The error is only a consequence.
		case errors.Is(err, grpc.ErrClientConnClosing):
			w.end(err)
		// A node that was removed from the cluster refuses, but the others go on.
		case final != nil && detail(err).GetWrongCluster() == nil:
			w.end(final)
		default:
			setback = err
			sleep(w.ctx, rand.N(pause))
		}
	}
	if cause := context.Cause(w.ctx); setback == nil || cause != w.ctx.Err() {
		return nil, cause
	}
	return nil, errors.Join(w.ctx.Err(), setback)
}

// receive makes one attempt to get a response.
func (w *Watcher) receive() (*WatchResponse, error) {
	if w.stream != nil {
		defer time.AfterFunc(longestSilence, w.hangUp).Stop()
		return w.stream.Recv()
	}
	var ctx context.Context
	ctx, w.hangUp = context.WithCancel(w.ctx)
	defer time.AfterFunc(longestSilence, w.hangUp).Stop()
	request := &WatchRequest{Start: []byte(w.keys.Start), End: []byte(w.keys.End), After: w.after}
	stream, err := w.client.Watch(ctx, request, grpc.MaxCallRecvMsgSize(maxResponseBytes))
	if err != nil {
		return nil, err
	}
	w.stream = stream
	return stream.Recv()
}

// sleep waits for a duration, or until the context is done.
func sleep(ctx context.Context, duration time.Duration) {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
}
