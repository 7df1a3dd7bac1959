// SPDX-License-Identifier: Apache-2.0
//
// Valkey through go-redis and through valkey-go. Both pipeline the gets of concurrent goroutines.
// WAIT blocks its connection, so a put takes one from the pool, and sends SET and WAIT together.
package main

import (
	"log"
	"regexp"
	"runtime"
	"strconv"

	"github.com/redis/go-redis/v9"
	"github.com/valkey-io/valkey-go"
)

// replicasAwaited returns how many replicas form a majority with the primary.
func replicasAwaited(info string) int {
	replicas := must(strconv.Atoi(regexp.MustCompile(`connected_slaves:(\d+)`).FindStringSubmatch(info)[1]))
	return (replicas + 1) / 2
}

func checkReplicas(acknowledged int64, awaited int) {
	if acknowledged < int64(awaited) {
		log.Fatal("too few replicas acknowledged a write")
	}
}

type goRedisStore struct {
	*putGroups
	client    *redis.Client
	pipeliner *redis.AutoPipeliner
	replicas  int
}

func openGoRedis(url string, clients int) *goRedisStore {
	options := must(redis.ParseURL(url))
	options.PoolSize, options.PipelinePoolSize = clients, clients
	options.ReadTimeout, options.WriteTimeout = -2, -2 // Sets no deadlines on the socket.
	client := redis.NewClient(options)
	s := &goRedisStore{client: client, replicas: replicasAwaited(must(client.Info(ctx, "replication").Result())),
		pipeliner: must(client.AutoPipeline())}
	s.putGroups = startPutGroups(s)
	return s
}

func (s *goRedisStore) get(key string) []byte        { return must(s.pipeliner.Get(ctx, key).Bytes()) }
func (s *goRedisStore) put(key string, value []byte) { s.putAll([]string{key}, [][]byte{value}) }

func (s *goRedisStore) getAll(keys []string) (values [][]byte) {
	for _, value := range must(s.client.MGet(ctx, keys...).Result()) {
		values = append(values, []byte(value.(string)))
	}
	return values
}

func (s *goRedisStore) putAll(keys []string, values [][]byte) {
	pipeline := s.client.Pipeline()
	for i, key := range keys {
		pipeline.Set(ctx, key, values[i], 0)
	}
	wait := pipeline.Do(ctx, "WAIT", s.replicas, 0)
	must(pipeline.Exec(ctx))
	checkReplicas(must(wait.Int64()), s.replicas)
}

type valkeyGoStore struct {
	*putGroups
	client   valkey.Client
	replicas int
}

func openValkeyGo(url string, clients int) *valkeyGoStore {
	options := must(valkey.ParseURL(url))
	options.DisableCache, options.ForceSingleClient, options.BlockingPoolSize = true, true, clients
	options.PipelineMultiplex, options.YieldBeforeFlush = -1, true // Gets share one connection and its writes.
	client := must(valkey.NewClient(options))
	info := must(client.Do(ctx, client.B().Info().Section("replication").Build()).ToString())
	s := &valkeyGoStore{client: client, replicas: replicasAwaited(info)}
	s.putGroups = startPutGroups(s)
	return s
}

func (s *valkeyGoStore) get(key string) []byte {
	return must(s.client.Do(ctx, s.client.B().Get().Key(key).Build()).AsBytes())
}

func (s *valkeyGoStore) put(key string, value []byte) { s.putAll([]string{key}, [][]byte{value}) }

func (s *valkeyGoStore) getAll(keys []string) (values [][]byte) {
	for _, value := range must(s.client.Do(ctx, s.client.B().Mget().Key(keys...).Build()).AsStrSlice()) {
		values = append(values, []byte(value))
	}
	return values
}

func (s *valkeyGoStore) putAll(keys []string, values [][]byte) {
	commands := make(valkey.Commands, 0, len(keys)+1)
	for i, key := range keys {
		commands = append(commands, s.client.B().Set().Key(key).Value(valkey.BinaryString(values[i])).Build())
	}
	wait := s.client.B().Wait().Numreplicas(int64(s.replicas)).Timeout(0).Build()
	results := s.client.DoMulti(ctx, append(commands, wait)...)
	for _, result := range results {
		check(result.Error())
	}
	checkReplicas(must(results[len(keys)].AsInt64()), s.replicas)
}

// putGroups is a group commit, which an application could add to either library. The puts that
// arrive during one write form the next, and share its WAIT.
type putGroups struct{ queue chan queuedPut }

type queuedPut struct {
	key   string
	value []byte
	done  chan struct{}
}

func startPutGroups(store store) *putGroups {
	groups := &putGroups{make(chan queuedPut, keysPerBatch)}
	go func() {
		for first := range groups.queue {
			runtime.Gosched() // Lets the other goroutines of the last group queue their next puts.
			group := []queuedPut{first}
			for len(groups.queue) > 0 {
				group = append(group, <-groups.queue)
			}
			keys, values := make([]string, len(group)), make([][]byte, len(group))
			for i, put := range group {
				keys[i], values[i] = put.key, put.value
			}
			store.putAll(keys, values)
			for _, put := range group {
				close(put.done)
			}
		}
	}()
	return groups
}

func (g *putGroups) putInGroup(key string, value []byte) {
	done := make(chan struct{})
	g.queue <- queuedPut{key, value, done}
	<-done
}
