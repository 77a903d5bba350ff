// A program on pgx, which prints what it reads. It connects as the PG environment variables say.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// show prints the columns and rows of a query, or its SQLSTATE.
func show(conn *pgx.Conn, sql string, arguments ...any) {
	rows, _ := conn.Query(ctx, sql, arguments...)
	for rows.Next() {
		for i, value := range must(rows.Values()) {
			field := rows.FieldDescriptions()[i]
			fmt.Printf("%s(%d)=%T %v; ", field.Name, field.TypeModifier, value, value)
		}
		fmt.Println()
	}
	if failure, ok := errors.AsType[*pgconn.PgError](rows.Err()); ok {
		fmt.Println(failure.Code, failure.ConstraintName)
		return
	}
	check(rows.Err())
	fmt.Println(rows.CommandTag())
}

// values stores and reads a value of each type in each of pgx's ways to send a query.
func values(conn *pgx.Conn) {
	must(conn.Exec(ctx, `
		CREATE TYPE color AS ENUM ('red', 'green');
		CREATE TABLE things (
			id serial PRIMARY KEY, flag bool, small int2, big int8, ratio float4, price numeric(10, 3), name varchar(9),
			data bytea, key uuid, day date, clock time, moment timestamptz, span interval, document jsonb,
			numbers int4[], color color)`))
	conn.TypeMap().RegisterType(must(conn.LoadType(ctx, "color")))
	conn.TypeMap().RegisterType(must(conn.LoadType(ctx, "_color")))
	moment := time.Date(2026, 3, 4, 5, 6, 7, 8000, time.UTC)
	for _, mode := range []pgx.QueryExecMode{
		pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe, pgx.QueryExecModeDescribeExec,
		pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
	} {
		show(conn, `INSERT INTO things VALUES (DEFAULT, $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15)
			RETURNING *`, mode, true, -7, int64(1)<<40, 1.5, "12.3456", "it's é", []byte{0, 255},
			"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "2026-03-04", "05:06:07", moment, 90*time.Minute, `{"a": [1, null]}`,
			[]int32{1, 2}, "green")
		show(conn, "SELECT count(*), array_agg(color)::text FROM things WHERE id = ANY ($1)", mode, []int32{1, 3, 9})
		show(conn, "SELECT 1 / $1::int", mode, 0)
	}
	show(conn, "SELECT array_agg(color), NULL::text, ROW(1, 'a'::text) FROM things WHERE name = @name",
		pgx.NamedArgs{"name": "it's é"})
}

// batches sends statements in a pipeline, which is one transaction.
func batches(conn *pgx.Conn) {
	must(conn.Exec(ctx, "CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0))"))
	for _, balances := range [][]int{{100, -1, 100}, {100, 100, 100, 100}} {
		var batch pgx.Batch
		for id, balance := range balances {
			batch.Queue("INSERT INTO accounts VALUES ($1, $2)", id, balance)
		}
		fmt.Println(conn.SendBatch(ctx, &batch).Close())
		show(conn, "SELECT count(*) FROM accounts")
	}
}

// savepoints nests a transaction that fails in one that commits.
func savepoints(conn *pgx.Conn) {
	check(pgx.BeginFunc(ctx, conn, func(outer pgx.Tx) error {
		must(outer.Exec(ctx, "INSERT INTO accounts VALUES (4, 100)"))
		fmt.Println(pgx.BeginFunc(ctx, outer, func(inner pgx.Tx) error {
			_, err := inner.Exec(ctx, "INSERT INTO accounts VALUES (5, 1), (4, 1)")
			return err
		}))
		return nil
	}))
	show(conn, "SELECT * FROM accounts WHERE id > $1", 3)
}

// transfers moves money from several connections at once, and then reads through database/sql.
func transfers(pool *pgxpool.Pool) {
	var workers sync.WaitGroup
	for worker := range 4 {
		workers.Go(func() {
			for range 10 {
				check(pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
					must(tx.Exec(ctx, "UPDATE accounts SET balance = balance - 3 WHERE id = $1", worker))
					_, err := tx.Exec(ctx, "UPDATE accounts SET balance = balance + 3 WHERE id = 4")
					return err
				}))
			}
		})
	}
	workers.Wait()

	db := stdlib.OpenDBFromPool(pool)
	defer db.Close()
	var sum, most int64
	check(db.QueryRow("SELECT sum(balance), max(balance) FROM accounts").Scan(&sum, &most))
	fmt.Println(sum, most)
}

func main() {
	conn := must(pgx.Connect(ctx, ""))
	defer conn.Close(ctx)
	pool := must(pgxpool.New(ctx, ""))
	defer pool.Close()
	check(pool.Ping(ctx))
	values(conn)
	batches(conn)
	savepoints(conn)
	transfers(pool)
}
