// SPDX-License-Identifier: Apache-2.0
//
// The workload of ../blocking_calls.cc: gets and puts of random records.
package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strconv"
)

const (
	valueBytes   = 100
	keysPerBatch = 100 // etcd allows 128 operations in a transaction.
)

// A store is one handle or pool, which all goroutines share. A write returns once a majority of the
// nodes has synced it.
type store interface {
	get(key string) []byte
	put(key string, value []byte)
	getAll(keys []string) [][]byte
	putAll(keys []string, values [][]byte)
}

// records knows the last value of each key. No two clients use the same record.
type records struct {
	store    store
	clients  int
	keys     []string
	versions []uint32
}

func fillRecords(store store, count, clients int) *records {
	if count < clients {
		log.Fatal("each goroutine needs a key of its own")
	}
	r := &records{store, clients, make([]string, count), make([]uint32, count)}
	values := make([][]byte, count)
	for record := range count {
		r.keys[record], values[record] = fmt.Sprintf("g%015d", record), r.value(record, nil)
	}
	putInBatches(store, r.keys, values)
	return r
}

func putInBatches(store store, keys []string, values [][]byte) {
	for batch := range slices.Chunk(keys, keysPerBatch) {
		store.putAll(batch, values[:len(batch)])
		values = values[len(batch):]
	}
}

func getInBatches(store store, keys []string) (values [][]byte) {
	for batch := range slices.Chunk(keys, keysPerBatch) {
		values = append(values, store.getAll(batch)...)
	}
	return values
}

// value overwrites the buffer with the record's random letters.
func (r *records) value(record int, buffer []byte) []byte {
	var random rand.PCG
	random.Seed(uint64(record), uint64(r.versions[record]))
	for buffer = buffer[:0]; len(buffer) < valueBytes; {
		buffer = binary.LittleEndian.AppendUint64(buffer, random.Uint64()&0x1F1F1F1F1F1F1F1F|0x4040404040404040)
	}
	return buffer[:valueBytes]
}

func (r *records) checkValue(record int, value, buffer []byte) {
	if !bytes.Equal(value, r.value(record, buffer)) {
		log.Fatal("the store returned a wrong value for ", r.keys[record])
	}
}

// prepare ignores the connections and the depth of the request.
func (r *records) prepare(client int, request []string) func() (int, int) {
	operation, batch := request[0], must(strconv.Atoi(request[3]))
	buffer := make([]byte, 2*valueBytes)
	draw := func() int { return rand.IntN(len(r.keys)/r.clients)*r.clients + client }
	write := func(put func(string, []byte)) func() (int, int) {
		return func() (int, int) {
			record := draw()
			r.versions[record]++
			put(r.keys[record], r.value(record, buffer))
			return 1, 1
		}
	}
	switch {
	case operation == "get" && batch == 1:
		return func() (int, int) {
			record := draw()
			r.checkValue(record, r.store.get(r.keys[record]), buffer)
			return 1, 1
		}
	case operation == "get":
		return func() (int, int) {
			drawn, keys := make([]int, batch), make([]string, batch)
			for i := range batch {
				drawn[i] = draw()
				keys[i] = r.keys[drawn[i]]
			}
			values := r.store.getAll(keys)
			for i, record := range drawn {
				r.checkValue(record, values[i], buffer)
			}
			return batch, batch
		}
	case operation == "put" && batch == 1:
		return write(r.store.put)
	case operation == "grouped-put" && batch == 1:
		// Firn's library groups concurrent puts by itself.
		if grouping, ok := r.store.(interface{ putInGroup(string, []byte) }); ok {
			return write(grouping.putInGroup)
		}
		return write(r.store.put)
	}
	log.Fatal("the operation must be get, or put or grouped-put without batches")
	return nil
}

func (r *records) verify() {
	values := getInBatches(r.store, r.keys)
	for record := range r.keys {
		r.checkValue(record, values[record], nil)
	}
}
