// SPDX-License-Identifier: Apache-2.0

// Generates the keys and values of pods and node leases, and writes them.

package main

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
)

const namespaces = 1000

// Values are random windows of this text. It is too long for two of them to overlap often, so a
// store can only compress each value by itself.
var corpus = sync.OnceValue(func() []byte {
	random := rand.New(rand.NewPCG(1, 2))
	var text []byte
	for len(text) < 64<<20 {
		text = fmt.Appendf(text, `{"name":"%08x%08x","uid":"%016x%016x%08x","valueFrom":{"fieldRef":`+
			`{"apiVersion":"v1","fieldPath":"metadata.annotations"}},"f:resources":{"f:limits":`+
			`{"f:cpu":{},"f:memory":{}}},"port":%d,"protocol":"TCP"},`,
			random.Uint32(), random.Uint32(), random.Uint64(), random.Uint64(), random.Uint32(),
			random.IntN(65536))
	}
	return text
})

// objects are all those of one resource.
type objects struct {
	prefix    string
	bytesOf   func(index int) int
	revisions []int64 // Of each object's last change; 0 if it does not exist.
}

// newPods makes pods of 4 to 20 KB, and of 10 KB on average.
func newPods(count int) *objects {
	return &objects{"/registry/pods/", func(index int) int {
		_, uniform := math.Modf(float64(index) * math.Phi)
		return 4000 + int(16000*math.Pow(uniform, 5.0/3))
	}, make([]int64, count)}
}

func newLeases(count int) *objects {
	return &objects{"/registry/leases/", func(int) int { return 480 }, make([]int64, count)}
}

func (o *objects) namespace(index int) string {
	return fmt.Sprintf("%snamespace-%03d/", o.prefix, index%namespaces)
}

func (o *objects) valueBytes() float64 {
	total := 0
	for index := range o.revisions {
		total += o.bytesOf(index)
	}
	return float64(total)
}

// update writes a new value, and returns its revision. It reuses buffer for the request.
func (o *objects) update(c *client, index int, buffer *message) (int64, error) {
	key := fmt.Appendf(nil, "%sobject-%09d", o.namespace(index), index)
	size := o.bytesOf(index)
	value := corpus()[rand.IntN(len(corpus())-size):][:size]
	*buffer = updateRequest(*buffer, key, value, o.revisions[index])
	response, err := c.call(txnMethod, *buffer)
	if err != nil {
		return 0, err
	}
	if response.number(txnSucceeded) == 0 {
		return 0, fmt.Errorf("%s is not at revision %d, where it was left", key, o.revisions[index])
	}
	o.revisions[index] = response.revision()
	return o.revisions[index], nil
}

// fill finds the objects that an earlier run has left, and creates the others.
func (o *objects) fill(c *client, inFlight int) error {
	for namespace := range namespaces {
		response, err := c.call(rangeMethod, keysOnlyRequest(o.namespace(namespace)))
		if err != nil {
			return err
		}
		for found := range response.all(rangeKeyValues) {
			key := found.get(keyValueKey)
			index, err := strconv.Atoi(string(key[bytes.LastIndexByte(key, '-')+1:]))
			if err != nil || index >= len(o.revisions) {
				return fmt.Errorf("the store holds %s, which is not of this run; use another --data", key)
			}
			o.revisions[index] = found.number(keyValueChanged)
		}
	}
	return inParallel(inFlight, func(worker int) (err error) {
		var buffer message
		for index := worker; index < len(o.revisions) && err == nil; index += inFlight {
			if o.revisions[index] == 0 {
				_, err = o.update(c, index, &buffer)
			}
		}
		return err
	})
}

// inParallel waits for all workers, and returns one of their errors.
func inParallel(workers int, work func(worker int) error) (failure error) {
	results := make(chan error)
	for worker := range workers {
		go func() { results <- work(worker) }()
	}
	for range workers {
		if err := <-results; err != nil {
			failure = err
		}
	}
	return failure
}
