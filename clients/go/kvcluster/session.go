package kvcluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// The maximum number of concurrent writes. Each of them uses a session of its own.
	maxWrites = 64
	// The timeout of an attempt. After that, another node is tried, if the connection has one.
	attemptTimeout = 2 * time.Second
)

// ErrNotDone means that a write was not done and never will be.
var ErrNotDone = errors.New("the write was not done and never will be")

// Unknown means that a write may have been done or may still be, and that no node could tell in time. Sessions.Settle
// asks again. The session of the write is not used for other writes until then, because it would forget this one. If
// the write is never settled, the session expires after an hour.
type Unknown struct {
	Cause error
	// The session as it was at the time of the write.
	session session
	key     []byte
	settled sync.Once
}

func (u *Unknown) Error() string {
	write := fmt.Sprintf("%d-%d-%x", u.session.id, u.session.number, u.key)
	return fmt.Sprintf("the outcome of write %s is unknown: %v", write, u.Cause)
}

func (u *Unknown) Unwrap() error { return u.Cause }

// Sessions makes writes that take effect once, however often they are retried. It is safe for concurrent use.
type Sessions struct {
	client KvClient
	room   chan struct{}
	mutex  sync.Mutex
	idle   []*session
}

// A session makes one write at a time, and numbers its writes.
type session struct{ id, number uint64 }

func (s *session) attempt(retry bool) *Attempt {
	return &Attempt{Session: s.id, Number: s.number, AcknowledgedBelow: s.number, Retry: retry}
}

// NewSessions returns a Sessions, which opens sessions when writes need them.
func NewSessions(client KvClient) *Sessions {
	return &Sessions{client: client, room: make(chan struct{}, maxWrites)}
}

// Write applies all operations atomically if all conditions hold. If not, the Failure of the response names the first
// condition that does not hold. Write retries until the deadline of the context, and reserves a quarter of the time to
// find out what became of the write if its outcome is unknown.
func (s *Sessions) Write(ctx context.Context, write *WriteRequest) (*WriteResponse, error) {
	trying, cancel := ctx, context.CancelFunc(func() {})
	if deadline, ok := ctx.Deadline(); ok {
		trying, cancel = context.WithDeadline(ctx, deadline.Add(-time.Until(deadline)/4))
	}
	defer cancel()
	if err := trying.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotDone, err)
	}
	select {
	case s.room <- struct{}{}:
		defer func() { <-s.room }()
	case <-trying.Done():
		return nil, fmt.Errorf("%w: %d other writes are in progress", ErrNotDone, maxWrites)
	}
	for {
		session, err := s.take(trying)
		if err != nil {
			return nil, fmt.Errorf("%w: no session: %w", ErrNotDone, err)
		}
		unclear := false
		answer, err := retry(trying, func(ctx context.Context) (*WriteResponse, error) {
			write.Attempt = session.attempt(unclear)
			answer, err := s.client.Write(ctx, write)
			unclear = unclear || verdict(err) == mayBeDone
			return answer, err
		})
		switch {
		case unclear && err != nil:
			return s.Settle(ctx, &Unknown{Cause: err, session: *session, key: lowestKey(write)})
		case verdict(err) == expired:
			// The session was idle for too long. The next one may have expired, too.
			continue
		}
		s.give(session)
		return answer, err
	}
}

// Settle finds out what became of a write. It returns the response to the write, or ErrNotDone.
func (s *Sessions) Settle(ctx context.Context, unknown *Unknown) (*WriteResponse, error) {
	settled, err := retry(ctx, func(ctx context.Context) (*SettleResponse, error) {
		return s.client.Settle(ctx, &SettleRequest{Attempt: unknown.session.attempt(true), Key: unknown.key})
	})
	if err != nil {
		return nil, unknown
	}
	unknown.settled.Do(func() { s.give(&session{unknown.session.id, unknown.session.number}) })
	if settled.Answer == nil {
		return nil, fmt.Errorf("%w: %w", ErrNotDone, unknown.Cause)
	}
	return settled.Answer, nil
}

// lowestKey returns the key whose range records the outcome of a write.
func lowestKey(write *WriteRequest) []byte {
	var keys []string
	for _, operation := range write.Operations {
		switch kind := operation.GetKind().(type) {
		case *Operation_Put:
			keys = append(keys, string(kind.Put.GetKey()))
		case *Operation_PutWithTtl:
			keys = append(keys, string(kind.PutWithTtl.GetKey()))
		case *Operation_Delete:
			keys = append(keys, string(kind.Delete.GetKey()))
		case *Operation_DeleteRange:
			keys = append(keys, string(kind.DeleteRange.GetStart()))
		}
	}
	if len(keys) == 0 {
		for _, condition := range write.Conditions {
			keys = append(keys, string(condition.GetKey()))
		}
	}
	if len(keys) == 0 {
		return []byte{0}
	}
	return []byte(max(slices.Min(keys), "\x00"))
}

// Close closes the sessions that no write is using. Sessions that are left open count towards a limit of the cluster
// for an hour.
func (s *Sessions) Close(ctx context.Context) error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for ; len(s.idle) > 0; s.idle = s.idle[1:] {
		if _, err := s.client.CloseSession(ctx, &CloseSessionRequest{Session: s.idle[0].id}); err != nil {
			return err
		}
	}
	return nil
}

// take returns the session that was used last, or a new one, with the number for the next write.
func (s *Sessions) take(ctx context.Context) (*session, error) {
	s.mutex.Lock()
	if last := len(s.idle) - 1; last >= 0 {
		defer s.mutex.Unlock()
		session := s.idle[last]
		s.idle = s.idle[:last]
		session.number++
		return session, nil
	}
	s.mutex.Unlock()
	opened, err := retry(ctx, func(ctx context.Context) (*OpenSessionResponse, error) {
		return s.client.OpenSession(ctx, &OpenSessionRequest{})
	})
	if err != nil {
		return nil, err
	}
	return &session{id: opened.Session, number: 1}, nil
}

func (s *Sessions) give(session *session) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.idle = append(s.idle, session)
}

// The meaning of an error for the attempt that returned it.
type meaning int

const (
	refused   meaning = iota // Nothing was done, and a retry would be refused as well.
	notNow                   // Nothing was done, and a retry may succeed.
	mayBeDone                // A write may have been done or may still be.
	expired                  // Nothing was done, because the session has expired.
)

// detail returns what a node says about an error, or nil.
func detail(err error) *ErrorDetail {
	for _, detail := range status.Convert(err).Details() {
		if detail, ok := detail.(*ErrorDetail); ok {
			return detail
		}
	}
	return nil
}

func verdict(err error) meaning {
	if detail := detail(err); detail != nil {
		switch detail.Kind.(type) {
		// A new cluster takes a moment to learn that its members need no upgrade.
		case *ErrorDetail_NotLeader, *ErrorDetail_NoLeader, *ErrorDetail_Busy, *ErrorDetail_NeedsUpgrade:
			return notNow
		// nil is a kind that this program does not know yet.
		case *ErrorDetail_DeadlineExceeded, *ErrorDetail_OutcomeUnknown, nil:
			return mayBeDone
		case *ErrorDetail_SessionExpired:
			return expired
		}
		return refused
	}
	// The error does not come from a node: the connection broke, or the deadline expired.
	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown, codes.Internal:
		return mayBeDone
	}
	return refused
}

// retry repeats a call until it succeeds, is refused, or the context is done.
func retry[A any](ctx context.Context, call func(context.Context) (A, error)) (A, error) {
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		answer, err := call(attempt)
		cancel()
		if err == nil || verdict(err) == refused || verdict(err) == expired {
			return answer, err
		}
		select {
		case <-time.After(rand.N(pause)):
		case <-ctx.Done():
			return answer, err
		}
	}
}
