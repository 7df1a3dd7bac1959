// SPDX-License-Identifier: Apache-2.0
//
// The workload of ../transfers.cc.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strconv"
)

const (
	initialBalance = 1_000_000_000
	amountMax      = 100
)

type transfer struct {
	first, second int // The accounts, in key order.
	amount        int // Negative if the second account pays the first.
}

// apply returns the new balances.
func (t transfer) apply(first, second int) (int, int) {
	if first < t.amount || second < -t.amount {
		log.Fatal("a transfer would overdraw an account")
	}
	return first - t.amount, second + t.amount
}

type bank interface {
	createAccounts(count int)
	// commit retries until the transfer commits.
	commit(transfer) (attempts int)
	// balances returns them in key order.
	balances(count int) []int
}

// transfers remembers the effect of the acknowledged transfers.
type transfers struct {
	banks   []bank  // One for all clients, or one for each.
	changes [][]int // By client and account.
}

func createAccounts(count, clients int, banks ...bank) *transfers {
	banks[0].createAccounts(count)
	changes := make([][]int, clients)
	for client := range changes {
		changes[client] = make([]int, count)
	}
	return &transfers{banks, changes}
}

func (t *transfers) prepare(client int, _ []string) func() (int, int) {
	bank, changes := t.banks[client%len(t.banks)], t.changes[client]
	return func() (int, int) {
		payer := rand.IntN(len(changes))
		payee := (payer + 1 + rand.IntN(len(changes)-1)) % len(changes)
		amount := 1 + rand.IntN(amountMax)
		changes[payer] -= amount
		changes[payee] += amount
		if payer < payee {
			return 1, bank.commit(transfer{payer, payee, amount})
		}
		return 1, bank.commit(transfer{payee, payer, -amount})
	}
}

func (t *transfers) verify() {
	expected := slices.Repeat([]int{initialBalance}, len(t.changes[0]))
	balances, surplus := t.banks[0].balances(len(expected)), -len(expected)*initialBalance
	for _, balance := range balances {
		surplus += balance
	}
	if surplus != 0 {
		log.Fatalf("the total of all balances is off by %d", surplus)
	}
	for _, changes := range t.changes {
		for account, change := range changes {
			expected[account] += change
		}
	}
	if !slices.Equal(balances, expected) {
		log.Fatal("the balances do not match the acknowledged transfers")
	}
}

// Firn and etcd keep each balance under a key, as decimal text.

func accountKey(account int) string { return fmt.Sprintf("%08d", account) }

func accountKeys(count int) (keys []string) {
	for account := range count {
		keys = append(keys, accountKey(account))
	}
	return keys
}

func putAccounts(store store, count int) {
	putInBatches(store, accountKeys(count), slices.Repeat([][]byte{formatBalance(initialBalance)}, count))
}

func getBalances(store store, count int) (balances []int) {
	for _, value := range getInBatches(store, accountKeys(count)) {
		balances = append(balances, parseBalance(value))
	}
	return balances
}

func formatBalance(balance int) []byte { return strconv.AppendInt(nil, int64(balance), 10) }

func parseBalance[T string | []byte](value T) int { return must(strconv.Atoi(string(value))) }
