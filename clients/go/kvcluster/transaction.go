package kvcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// A transaction tries this often before it claims its keys.
const optimisticTries = 2

// ConflictError means that a key kept changing until the deadline. Nothing was done.
type ConflictError struct{ Key []byte }

func (c *ConflictError) Error() string {
	return fmt.Sprintf("conflict: the key %q was changed after it was read", c.Key)
}

// A Transaction reads one snapshot, with its own writes on top. It is not safe for concurrent use.
type Transaction struct {
	ctx      context.Context
	client   KvClient
	snapshot *Consistency // nil until the first read, which is linearizable.
	read     map[span]bool
	writes   map[string]*Operation
}

// A span is a single key, unless it is wide.
type span struct {
	start, end string
	wide       bool
}

func (s span) bounds() (start, end []byte) {
	if s.wide {
		end = []byte(s.end)
	}
	return []byte(s.start), end
}

// Transact runs body as a strictly serializable transaction, and returns its timestamp. After a conflict, body runs
// again, until the context is done. If body returns an error, nothing is written. After an *Unknown, call Settle: the
// transaction was committed if that returns a response without a Failure.
func (s *Sessions) Transact(ctx context.Context, body func(*Transaction) error) (uint64, error) {
	priority := &Priority{Id: rand.Uint64()}
	claims := claims{client: s.client, priority: priority, held: map[string]bool{}}
	defer claims.release(ctx)
	var snapshot *Consistency
	var setback error
	for tries := 1; ; tries++ {
		t := &Transaction{ctx, s.client, snapshot, map[span]bool{}, map[string]*Operation{}}
		var timestamp uint64
		err := body(t)
		if priority.Age == 0 {
			priority.Age = t.snapshot.GetSnapshotTimestamp()
		}
		if err == nil {
			timestamp, err = s.commit(t, priority)
		}
		switch {
		case err == nil, errors.As(err, new(*Unknown)):
			return timestamp, err
		case ctx.Err() != nil, errors.Is(err, ErrNotDone):
			return 0, errors.Join(err, setback)
		case !errors.As(err, new(*ConflictError)) && detail(err).GetTooOld() == nil:
			return 0, err
		}
		setback = err
		if tries >= optimisticTries {
			snapshot = claims.take(t)
		}
	}
}

func (s *Sessions) commit(t *Transaction, priority *Priority) (uint64, error) {
	since := t.snapshot.GetSnapshotTimestamp()
	if len(t.writes) == 0 {
		return since, nil
	}
	write := &WriteRequest{Operations: slices.Collect(maps.Values(t.writes))}
	if priority.Age != 0 {
		write.Priority = priority
	}
	for span := range t.read {
		key, end := span.bounds()
		test := &Condition_Unchanged{Unchanged: &Unchanged{Since: since, End: end}}
		write.Conditions = append(write.Conditions, &Condition{Key: key, Test: test})
	}
	answer, err := s.Write(t.ctx, write)
	if failure := answer.GetFailure(); failure != nil {
		return 0, &ConflictError{failure.GetConflict().GetKey()}
	}
	return answer.GetTimestamp(), err
}

// Get returns the value of a key, and whether it has one.
func (t *Transaction) Get(key string) (value []byte, found bool, err error) {
	if own, ok := t.writes[key]; ok {
		return bytes.Clone(own.GetPut().GetValue()), own.GetPut() != nil, nil
	}
	answer, err := retry(t.ctx, func(ctx context.Context) (*GetResponse, error) {
		return t.client.Get(ctx, &GetRequest{Key: []byte(key), Consistency: t.snapshot})
	})
	if err != nil {
		return nil, false, err
	}
	t.saw(span{start: key}, answer.Timestamp)
	return answer.Value.GetValue(), answer.Value != nil, nil
}

// Scan returns the rows from start (inclusive) to end (exclusive) in order. An empty end includes the last key.
func (t *Transaction) Scan(start, end string) ([]*Row, error) {
	var rows []*Row
	for from := []byte(start); from != nil; {
		page, err := retry(t.ctx, func(ctx context.Context) (*ScanResponse, error) {
			return t.client.Scan(ctx, &ScanRequest{Start: from, End: []byte(end), Consistency: t.snapshot})
		})
		if err != nil {
			return nil, err
		}
		t.saw(span{start, end, true}, page.Timestamp)
		rows, from = append(rows, page.Rows...), page.Resume
	}
	rows = slices.DeleteFunc(rows, func(row *Row) bool { return t.writes[string(row.Key)] != nil })
	for key, own := range t.writes {
		if put := own.GetPut(); put != nil && start <= key && (end == "" || key < end) {
			rows = append(rows, &Row{Key: []byte(key), Value: bytes.Clone(put.Value)})
		}
	}
	slices.SortFunc(rows, func(a, b *Row) int { return bytes.Compare(a.Key, b.Key) })
	return rows, nil
}

// Put sets a key.
func (t *Transaction) Put(key string, value []byte) { t.writes[key] = Put(key, bytes.Clone(value)) }

// Delete deletes a key, if it has a value.
func (t *Transaction) Delete(key string) { t.writes[key] = Delete(key) }

func (t *Transaction) saw(keys span, timestamp uint64) {
	t.read[keys] = true
	if t.snapshot == nil {
		t.snapshot = At(timestamp)
	}
}

// claims give a transaction its turn. Their errors are ignored: a missing claim can only cause a conflict, and one that
// is not released expires.
type claims struct {
	client   KvClient
	priority *Priority
	held     map[string]bool
}

// take claims what the last try used, and returns the snapshot for the next one.
func (c claims) take(last *Transaction) (snapshot *Consistency) {
	ctx, cancel := context.WithTimeout(last.ctx, attemptTimeout)
	defer cancel()
	onlyRead := maps.Clone(last.read)
	for key := range last.writes {
		onlyRead[span{start: key}] = false
	}
	for span, shared := range onlyRead {
		for key, end := span.bounds(); key != nil; {
			c.held[string(key)] = true
			answer, _ := c.client.Claim(ctx, &ClaimRequest{Priority: c.priority, Key: key, End: end, Shared: shared})
			if answer.GetTimestamp() > snapshot.GetSnapshotTimestamp() {
				snapshot = At(answer.Timestamp)
			}
			key = answer.GetResume()
		}
	}
	return snapshot
}

func (c claims) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	for key := range c.held {
		_, _ = c.client.ReleaseClaims(ctx, &ReleaseClaimsRequest{Priority: c.priority, Key: []byte(key)})
	}
}
