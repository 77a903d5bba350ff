// This program moves money between two accounts in concurrent transactions. Usage: go run ./examples/transfer host:port...
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	"kvcluster.example/kvcluster.git/clients/go/kvcluster"
)

var errTooPoor = errors.New("not enough money")

func add(t *kvcluster.Transaction, account string, amount int) error {
	value, found, err := t.Get(account)
	balance := 0
	if found {
		balance, err = strconv.Atoi(string(value))
	}
	if err != nil {
		return err
	}
	if balance+amount < 0 {
		return errTooPoor
	}
	t.Put(account, []byte(strconv.Itoa(balance+amount)))
	return nil
}

func transfer(t *kvcluster.Transaction) error {
	if err := add(t, "account/bob", 10); err != nil {
		return err
	}
	return add(t, "account/alice", -10)
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: transfer host:port...")
	}
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(nodes []string) error {
	connection, err := kvcluster.Connect(nodes...)
	if err != nil {
		return err
	}
	defer connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	sessions := kvcluster.NewSessions(kvcluster.NewKvClient(connection))
	defer sessions.Close(ctx)

	var rows []*kvcluster.Row
	list := func(t *kvcluster.Transaction) (err error) {
		rows, err = t.Scan("account/", "account0")
		return err
	}
	show := func(when string) {
		for _, row := range rows {
			fmt.Printf("%s: %s has %s\n", when, row.Key, row.Value)
		}
	}
	if _, err := sessions.Transact(ctx, func(t *kvcluster.Transaction) error {
		t.Put("account/alice", []byte("100"))
		t.Delete("account/bob")
		return list(t)
	}); err != nil {
		return err
	}
	show("before")

	results := make(chan error, 12)
	for range cap(results) {
		go func() {
			_, err := sessions.Transact(ctx, transfer)
			results <- err
		}()
	}
	refused := 0
	for range cap(results) {
		if err := <-results; errors.Is(err, errTooPoor) {
			refused++
		} else if err != nil {
			return err
		}
	}
	fmt.Println(refused, "of", cap(results), "transfers were refused")

	if _, err := sessions.Transact(ctx, list); err != nil {
		return err
	}
	show("after")
	return nil
}
