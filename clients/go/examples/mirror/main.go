// This program keeps a copy of all keys with a prefix, and prints a digest of it at each checkpoint. The copy then equals
// a scan at that timestamp. Usage: go run ./examples/mirror PREFIX host:port...
package main

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"log"
	"maps"
	"os"
	"slices"

	"kvcluster.example/kvcluster.git/clients/go/kvcluster"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: mirror PREFIX host:port...")
	}
	log.Fatal(run(kvcluster.Prefix(os.Args[1]), os.Args[2:]))
}

func run(keys kvcluster.Keys, nodes []string) error {
	connection, err := kvcluster.Connect(nodes...)
	if err != nil {
		return err
	}
	defer connection.Close()
	for {
		err := mirror(context.Background(), kvcluster.NewKvClient(connection), keys)
		if !errors.Is(err, kvcluster.ErrTooOld) {
			return err
		}
		log.Print("starting over: ", err)
	}
}

// mirror scans the keys, and then follows their changes from the timestamp of the scan.
func mirror(ctx context.Context, client kvcluster.KvClient, keys kvcluster.Keys) error {
	rows, scanned, err := scan(ctx, client, keys)
	if err != nil {
		return err
	}
	watcher, err := kvcluster.WatchAfter(ctx, client, keys, scanned)
	if err != nil {
		return err
	}
	defer watcher.Close()
	for {
		update, err := watcher.Next()
		if err != nil {
			return err
		}
		for _, event := range update.Events {
			if event.Deleted {
				delete(rows, string(event.Key))
			} else {
				rows[string(event.Key)] = &kvcluster.Row{Key: event.Key, Value: event.Value, Version: event.Version}
			}
		}
		fmt.Printf("checkpoint %d: %d keys, digest %016x\n", update.Checkpoint, len(rows), digest(rows))
	}
}

// scan returns the rows by key, and the timestamp of their state.
func scan(ctx context.Context, client kvcluster.KvClient, keys kvcluster.Keys) (map[string]*kvcluster.Row, uint64, error) {
	var found []*kvcluster.Row
	timestamp, err := kvcluster.NewSessions(client).Transact(ctx, func(t *kvcluster.Transaction) (err error) {
		found, err = t.Scan(keys.Start, keys.End)
		return err
	})
	rows := map[string]*kvcluster.Row{}
	for _, row := range found {
		rows[string(row.Key)] = row
	}
	return rows, timestamp, err
}

func digest(rows map[string]*kvcluster.Row) uint64 {
	hash := fnv.New64a()
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprintf(hash, "%x %x %d\n", key, rows[key].Value, rows[key].Version)
	}
	return hash.Sum64()
}
