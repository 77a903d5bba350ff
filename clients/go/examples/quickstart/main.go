// This program writes and reads keys. Usage: go run ./examples/quickstart [host:port]...
// If KVCLUSTER_CA_FILE names the certificate of an authority, it uses TLS. It then identifies itself with
// KVCLUSTER_CERT_FILE and KVCLUSTER_KEY_FILE, or with KVCLUSTER_TOKEN_FILE, if they are set.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"kvcluster.example/kvcluster.git/clients/go/kvcluster"
)

func main() {
	nodes := os.Args[1:]
	if len(nodes) == 0 {
		nodes = []string{"127.0.0.1:7400"}
	}
	if err := run(nodes); err != nil {
		log.Fatal(describe(err))
	}
}

func run(nodes []string) error {
	connection, err := connect(nodes)
	if err != nil {
		return err
	}
	defer connection.Close()
	client := kvcluster.NewKvClient(connection)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	// With sessions, a write takes effect once, however often it is retried.
	sessions := kvcluster.NewSessions(client)
	defer sessions.Close(ctx)
	put, err := sessions.Write(ctx, &kvcluster.WriteRequest{
		Operations: []*kvcluster.Operation{kvcluster.Put("greeting", []byte("hello from Go"))},
	})
	if err != nil {
		return err
	}
	fmt.Println("written at version", put.Timestamp)

	get, err := client.Get(ctx, &kvcluster.GetRequest{Key: []byte("greeting")})
	if err != nil {
		return err
	}
	if get.Value != nil {
		fmt.Printf("read %q, version %d\n", get.Value.Value, get.Value.Version)
	}

	// Compare-and-set. A condition that does not hold is not an error.
	cas, err := sessions.Write(ctx, &kvcluster.WriteRequest{
		Conditions: []*kvcluster.Condition{kvcluster.IfVersion("greeting", 0)},
		Operations: []*kvcluster.Operation{kvcluster.Put("greeting", []byte("never"))},
	})
	if err != nil {
		return err
	}
	if cas.Failure != nil {
		fmt.Printf("nothing changed: the key has %q\n", cas.Failure.Current.GetValue())
	}

	// All keys with a prefix. They are read page by page, and all pages show the same state.
	scan := &kvcluster.ScanRequest{Start: []byte("greet"), End: kvcluster.PrefixEnd([]byte("greet"))}
	for more := true; more; {
		page, err := client.Scan(ctx, scan)
		if err != nil {
			return err
		}
		for _, row := range page.Rows {
			fmt.Printf("%s = %s\n", row.Key, row.Value)
		}
		scan.Start, more = page.Resume, page.Resume != nil
		scan.Consistency = kvcluster.At(page.Timestamp)
	}
	return nil
}

func connect(nodes []string) (*grpc.ClientConn, error) {
	if authorities := os.Getenv("KVCLUSTER_CA_FILE"); authorities != "" {
		return kvcluster.ConnectTLS(kvcluster.TLS{
			Authorities: authorities,
			Certificate: os.Getenv("KVCLUSTER_CERT_FILE"),
			Key:         os.Getenv("KVCLUSTER_KEY_FILE"),
			Token:       os.Getenv("KVCLUSTER_TOKEN_FILE"),
		}, nodes...)
	}
	return kvcluster.Connect(nodes...)
}

// describe formats the error of a call. It contains an ErrorDetail, whose kind says what to do.
func describe(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if detail, ok := detail.(*kvcluster.ErrorDetail); ok {
			return fmt.Sprintf("%T: %s", detail.Kind, detail.Message)
		}
	}
	return err.Error()
}
