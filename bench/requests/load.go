// SPDX-License-Identifier: Apache-2.0
//
// load ADDRESS get|put|watch SECONDS sends requests through etcd's Go client, 64 at a time, and
// prints the latency of each in microseconds. A watch request is one put that 10,000 watchers see.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const watchers = 10_000

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx, kind, value := context.Background(), os.Args[2], strings.Repeat("v", 100)
	client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]}))
	must(client.Put(ctx, "key", value))
	latencies := make([][]time.Duration, 64)
	var watches []clientv3.WatchChan
	for kind == "watch" && len(watches) < watchers {
		latencies, watches = latencies[:1], append(watches, client.Watch(ctx, "key"))
	}
	end := time.Now().Add(must(time.ParseDuration(os.Args[3] + "s")))
	var workers sync.WaitGroup
	for i := range latencies {
		workers.Go(func() {
			for start := time.Now(); start.Before(end); start = time.Now() {
				if kind == "get" {
					must(client.Get(ctx, "key"))
				} else {
					must(client.Put(ctx, "key", value))
				}
				for _, watch := range watches {
					if len((<-watch).Events) != 1 {
						panic("a watcher missed its event")
					}
				}
				latencies[i] = append(latencies[i], time.Since(start))
			}
		})
	}
	workers.Wait()
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	for _, list := range latencies {
		for _, latency := range list {
			fmt.Fprintln(out, latency.Microseconds())
		}
	}
}
