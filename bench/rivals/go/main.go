// SPDX-License-Identifier: Apache-2.0
//
// firn-bench-go runs a workload on goroutines, through the Go library of Firn or of a rival.
// ../runs.py describes its first arguments, its input and its output.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// No call has a deadline, because runs.py ends a program that hangs.
var ctx = context.Background()

// A workload has filled its store. Its methods exit after any error or wrong answer.
type workload interface {
	// prepare returns the step that a client repeats during a run. The step reports how many
	// operations it has completed, and how many attempts they took.
	prepare(client int, request []string) func() (operations, attempts int)
	verify()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func start(address string, keys, clients int, workloadAndLibrary string) workload {
	switch workloadAndLibrary {
	case "records firn":
		return fillRecords(openFirn(address), keys, clients)
	case "records etcd":
		return fillRecords(openEtcd(address), keys, clients)
	case "records go-redis":
		return fillRecords(openGoRedis(address, clients), keys, clients)
	case "records valkey-go":
		return fillRecords(openValkeyGo(address, clients), keys, clients)
	case "transfers firn":
		return createAccounts(keys, clients, openFirn(address))
	case "transfers postgres":
		return createAccounts(keys, clients, openPostgres(address, clients))
	case "transfers etcd":
		return createAccounts(keys, clients, openEtcd(address))
	case "transfers etcd --own-connections":
		banks := make([]bank, clients)
		for client := range banks {
			banks[client] = openEtcd(address)
		}
		return createAccounts(keys, clients, banks...)
	}
	log.Fatalf("unknown workload and library %q: ../comparisons.py has the valid ones", workloadAndLibrary)
	return nil
}

func runAndReport(work workload, clients int, seconds float64, request []string) {
	operations := make([]int, clients)
	var attempts atomic.Int64
	var running sync.WaitGroup
	begin := time.Now()
	for client := range clients {
		running.Go(func() {
			step, done, tried := work.prepare(client, request), 0, 0
			for done == 0 || time.Since(begin).Seconds() < seconds {
				stepOperations, stepAttempts := step()
				done, tried = done+stepOperations, tried+stepAttempts
			}
			operations[client] = done
			attempts.Add(int64(tried))
		})
	}
	running.Wait()
	fmt.Printf("%s\n", must(json.Marshal(map[string]any{
		"seconds": time.Since(begin).Seconds(), "attempts": attempts.Load(), "operations": operations})))
}

func main() {
	if len(os.Args) < 6 {
		log.Fatal("expected the arguments ADDRESS KEYS CLIENTS WORKLOAD LIBRARY")
	}
	keys, clients := must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3]))
	work := start(os.Args[1], keys, clients, strings.Join(os.Args[4:], " "))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		runAndReport(work, clients, must(strconv.ParseFloat(words[0], 64)), words[1:])
	}
	work.verify()
}
