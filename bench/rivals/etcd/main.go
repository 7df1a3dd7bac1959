// SPDX-License-Identifier: Apache-2.0
//
// The workload of ../transfers.cc, through the STM of etcd's own client. ../runs.py describes the
// arguments, input and output.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const (
	initialBalance   = 1_000_000_000
	amountMax        = 100
	accountsPerBatch = 100
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func accountKey(account int) string { return fmt.Sprintf("%08d", account) }

// A transferLoop makes random transfers on one connection, and remembers their effect on each account.
type transferLoop struct {
	client  *clientv3.Client
	random  *rand.Rand
	changes []int
}

func (loop *transferLoop) commitTransfer() (attempts int64) {
	accounts := len(loop.changes)
	payer := loop.random.IntN(accounts)
	payee := (payer + 1 + loop.random.IntN(accounts-1)) % accounts
	amount := 1 + loop.random.IntN(amountMax)
	from, to := accountKey(payer), accountKey(payee)
	must(concurrency.NewSTM(loop.client, func(stm concurrency.STM) error {
		attempts++
		fromBalance, toBalance := must(strconv.Atoi(stm.Get(from))), must(strconv.Atoi(stm.Get(to)))
		if fromBalance < amount {
			return errors.New("a transfer would overdraw an account")
		}
		stm.Put(from, strconv.Itoa(fromBalance-amount))
		stm.Put(to, strconv.Itoa(toBalance+amount))
		return nil
	}, concurrency.WithIsolation(concurrency.Serializable), concurrency.WithPrefetch(from, to)))
	loop.changes[payer] -= amount
	loop.changes[payee] += amount
	return attempts
}

func createAccounts(client *clientv3.Client, count int) {
	puts := make([]clientv3.Op, count)
	for account := range puts {
		puts[account] = clientv3.OpPut(accountKey(account), strconv.Itoa(initialBalance))
	}
	for batch := range slices.Chunk(puts, accountsPerBatch) {
		must(client.Txn(context.Background()).Then(batch...).Commit())
	}
}

func runAndReport(loops []transferLoop, seconds float64) {
	start, commits := time.Now(), make([]int, len(loops))
	var attempts atomic.Int64
	var workers sync.WaitGroup
	for i := range loops {
		workers.Go(func() {
			for ; time.Since(start).Seconds() < seconds; commits[i]++ {
				attempts.Add(loops[i].commitTransfer())
			}
		})
	}
	workers.Wait()
	fmt.Printf("%s\n", must(json.Marshal(map[string]any{
		"seconds": time.Since(start).Seconds(), "attempts": attempts.Load(), "operations": commits})))
}

func verifyBalances(loops []transferLoop, accounts int) {
	var balances []int
	surplus := -accounts * initialBalance
	for _, row := range must(loops[0].client.Get(context.Background(), "", clientv3.WithPrefix())).Kvs {
		balance := must(strconv.Atoi(string(row.Value)))
		balances, surplus = append(balances, balance), surplus+balance
	}
	if surplus != 0 {
		log.Fatalf("the total of all balances is off by %d", surplus)
	}
	expected := slices.Repeat([]int{initialBalance}, accounts)
	for _, loop := range loops {
		for account, change := range loop.changes {
			expected[account] += change
		}
	}
	if !slices.Equal(balances, expected) {
		log.Fatal("the balances do not match the acknowledged transfers")
	}
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("expected the arguments ADDRESS ACCOUNTS CLIENTS")
	}
	accounts := must(strconv.Atoi(os.Args[2]))
	loops := make([]transferLoop, must(strconv.Atoi(os.Args[3])))
	for i := range loops {
		client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]}))
		loops[i] = transferLoop{client, rand.New(rand.NewPCG(uint64(i), 0)), make([]int, accounts)}
	}
	createAccounts(loops[0].client, accounts)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		runAndReport(loops, must(strconv.ParseFloat(lines.Text(), 64)))
	}
	verifyBalances(loops, accounts)
}
