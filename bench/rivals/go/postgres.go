// SPDX-License-Identifier: Apache-2.0
//
// The statements of ../postgres_transfers.cc. They are prepared and pipelined, so that an attempt
// takes two round trips, as it does with Firn and etcd.
package main

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const serializationFailure = "40001"

const (
	createTable = "CREATE TABLE accounts (id int PRIMARY KEY, balance bigint) WITH (fillfactor = 80)"
	begin       = "BEGIN ISOLATION LEVEL SERIALIZABLE"
	read        = "SELECT balance FROM accounts WHERE id IN ($1, $2) ORDER BY id"
	write       = "UPDATE accounts SET balance = $2 WHERE id = $1"
	commit      = "COMMIT"
	rollback    = "ROLLBACK"
)

type postgresBank struct{ pool *pgxpool.Pool }

func openPostgres(address string, clients int) postgresBank {
	config := must(pgxpool.ParseConfig(address))
	delete(config.ConnConfig.RuntimeParams, "gssencmode") // Only libpq has this option.
	first := must(pgx.ConnectConfig(ctx, config.ConnConfig))
	must(first.Exec(ctx, createTable)) // The statements need it.
	check(first.Close(ctx))
	// pgx would otherwise drop the statements from its cache after each conflict.
	config.AfterConnect = func(ctx context.Context, connection *pgx.Conn) error {
		for _, statement := range []string{begin, read, write, commit, rollback} {
			must(connection.Prepare(ctx, statement, statement))
		}
		return nil
	}
	config.MaxConns = int32(clients)
	return postgresBank{must(pgxpool.NewWithConfig(ctx, config))}
}

func (b postgresBank) createAccounts(count int) {
	must(b.pool.Exec(ctx, "INSERT INTO accounts SELECT generate_series(0, $1::int), $2", count-1, initialBalance))
	must(b.pool.Exec(ctx, "VACUUM ANALYZE accounts"))
}

func (b postgresBank) balances(int) []int {
	return must(pgx.CollectRows(must(b.pool.Query(ctx, "SELECT balance FROM accounts ORDER BY id")), pgx.RowTo[int]))
}

func (b postgresBank) commit(t transfer) (attempts int) {
	connection := must(b.pool.Acquire(ctx))
	defer connection.Release()
	for attempts = 1; ; attempts++ {
		err := tryCommit(connection.Conn(), t)
		if failure, ok := errors.AsType[*pgconn.PgError](err); !ok || failure.Code != serializationFailure {
			check(err)
			return attempts
		}
	}
}

func tryCommit(connection *pgx.Conn, t transfer) error {
	var reads, writes pgx.Batch
	var balances []int
	if connection.PgConn().TxStatus() == 'E' { // The last attempt has failed before its commit.
		reads.Queue(rollback)
	}
	reads.Queue(begin)
	reads.Queue(read, t.first, t.second).Query(func(rows pgx.Rows) (err error) {
		balances, err = pgx.CollectRows(rows, pgx.RowTo[int])
		return err
	})
	if err := connection.SendBatch(ctx, &reads).Close(); err != nil {
		return err
	}
	first, second := t.apply(balances[0], balances[1])
	writes.Queue(write, t.first, first)
	writes.Queue(write, t.second, second)
	writes.Queue(commit)
	return connection.SendBatch(ctx, &writes).Close()
}
