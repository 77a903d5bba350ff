// This program does a job under a lock, so that only one worker does it at a time. If a worker dies, another one takes
// over. Usage: go run ./examples/worker NAME [host:port]...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"kvcluster.example/kvcluster.git/clients/go/kvcluster"
)

func main() {
	nodes := os.Args[2:]
	if len(nodes) == 0 {
		nodes = []string{"127.0.0.1:7400"}
	}
	if err := run(os.Args[1], nodes); err != nil {
		log.Fatal(err)
	}
}

func run(name string, nodes []string) error {
	connection, err := kvcluster.Connect(nodes...)
	if err != nil {
		return err
	}
	defer connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	sessions := kvcluster.NewSessions(kvcluster.NewKvClient(connection))
	defer sessions.Close(ctx)

	lock, err := kvcluster.TakeLock(ctx, sessions, "lock/report", []byte(name), 3*time.Second)
	if err != nil {
		return err
	}
	defer lock.Release(ctx)
	fmt.Println(name, "has the lock")
	select {
	case <-time.After(time.Second): // The work.
	case <-lock.Context().Done():
		return context.Cause(lock.Context())
	}
	// If another worker has taken over unnoticed, this fails with ErrLockLost.
	report := kvcluster.Put("report", []byte("by "+name))
	if _, err := lock.Write(ctx, &kvcluster.WriteRequest{Operations: []*kvcluster.Operation{report}}); err != nil {
		return err
	}
	fmt.Println(name, "is done")
	return nil
}
