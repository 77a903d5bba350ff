package kvcluster

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestTransactionSeesItsOwnWrites(t *testing.T) {
	sessions, prefix := newSessions(t), key(t)
	for _, name := range []string{"a", "b", "d"} {
		put(t, sessions, prefix+name, "old")
	}
	var seen []string
	_, err := sessions.Transact(deadline(t), func(txn *Transaction) error {
		txn.Delete(prefix + "a")
		txn.Put(prefix+"b", []byte("new"))
		txn.Put(prefix+"c", []byte("new"))
		if _, found, err := txn.Get(prefix + "a"); found || err != nil {
			t.Errorf("the deleted key: %v, %v", found, err)
		}
		rows, err := txn.Scan(prefix, prefix+"z")
		seen = nil
		for _, row := range rows {
			seen = append(seen, strings.TrimPrefix(string(row.Key), prefix)+"="+string(row.Value))
		}
		return err
	})
	check(t, err)
	if !slices.Equal(seen, []string{"b=new", "c=new", "d=old"}) {
		t.Error(seen)
	}
}

func TestTransactionIsRepeatedAfterANewKeyInItsScan(t *testing.T) {
	sessions, prefix := newSessions(t), key(t)
	tries := 0
	_, err := sessions.Transact(deadline(t), func(txn *Transaction) error {
		rows, err := txn.Scan(prefix+"/", prefix+"0")
		if tries++; tries == 1 {
			put(t, sessions, prefix+"/new", "")
		}
		txn.Put(prefix+"count", []byte(strconv.Itoa(len(rows))))
		return err
	})
	check(t, err)
	if count := string(stored(t, sessions, prefix+"count").GetValue()); tries != 2 || count != "1" {
		t.Errorf("counted %q in %d tries", count, tries)
	}
}

func TestTransactionThatFailsWritesNothing(t *testing.T) {
	sessions, key, refused := newSessions(t), key(t), errors.New("refused")
	_, err := sessions.Transact(deadline(t), func(txn *Transaction) error {
		txn.Put(key, nil)
		return refused
	})
	if found := stored(t, sessions, key); !errors.Is(err, refused) || found != nil {
		t.Errorf("%v, %v", found, err)
	}
}

func TestTransactionThatRunsOutOfTimeNamesItsConflict(t *testing.T) {
	sessions, key := newSessions(t), key(t)
	ctx, cancel := context.WithCancel(deadline(t))
	defer cancel()
	tries := 0
	_, err := sessions.Transact(ctx, func(txn *Transaction) error {
		if tries++; tries == 2 {
			cancel()
		}
		_, _, err := txn.Get(key)
		put(t, sessions, key, "theirs")
		txn.Put(key, []byte("ours"))
		return err
	})
	var conflict *ConflictError
	if !errors.As(err, &conflict) || string(conflict.Key) != key {
		t.Error(err)
	}
}
