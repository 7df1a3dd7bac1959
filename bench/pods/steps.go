// SPDX-License-Identifier: Apache-2.0

// The measurements, each on a running server that holds all pods.

package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

const (
	pageKeys         = 500
	snapshotTimeout  = time.Minute
	rateWhileJoining = 2000
)

type benchmark struct {
	*options
	server *server
	pods   *objects
	column *column
}

var steps = map[string]func(*benchmark) error{
	"update":   (*benchmark).update,
	"restart":  (*benchmark).restart,
	"list":     (*benchmark).list,
	"compact":  (*benchmark).compact,
	"lease":    (*benchmark).lease,
	"snapshot": (*benchmark).snapshot,
	"join":     (*benchmark).join,
}

// compactPeriodically compacts to the revision of one interval ago, as Kubernetes does.
func (b *benchmark) compactPeriodically(stop chan struct{}) error {
	for ticks := time.Tick(b.compactEvery); ; {
		revision, err := b.server.revision()
		if err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-ticks:
		}
		if err := b.server.compact(revision); err != nil {
			return err
		}
	}
}

func (b *benchmark) update() (err error) {
	stop, compacted := make(chan struct{}), make(chan error)
	go func() { compacted <- b.compactPeriodically(stop) }()
	defer func() {
		close(stop)
		err = errors.Join(err, <-compacted)
	}()
	before := b.server.usage()
	updates := load{objects: b.pods, inFlight: b.inFlight, duration: b.duration}
	peak, err := updates.run(b.server)
	if err != nil {
		return err
	}
	used := b.server.usageSince(before)
	b.column.add("updates a second", peak.updateRate)
	b.column.add("events a second", peak.eventRate)
	b.column.add("CPU for an update and its event, µs", used.cpuSeconds*1e6/float64(peak.updates))

	updates.rate = cmp.Or(b.rate, 0.8*peak.updateRate)
	paced, err := updates.run(b.server)
	b.column.add("paced: updates a second", paced.updateRate)
	b.column.add("paced: update latency p99, ms", quantileMilliseconds(paced.latencies, 0.99))
	b.column.add("paced: watch lag p50, ms", quantileMilliseconds(paced.lags, 0.5))
	b.column.add("paced: watch lag p99, ms", quantileMilliseconds(paced.lags, 0.99))
	b.column.add("paced: watch lag after the reply p99, ms",
		quantileMilliseconds(paced.lagsAfterReply, 0.99))
	b.column.add("paced: events that never arrived", float64(paced.updates-paced.events))
	return err
}

func (b *benchmark) restart() error {
	b.server.kill()
	took, err := b.server.start()
	b.column.add("restart after kill -9, s", took.Seconds())
	return err
}

// list changes a pod before each page, so that no answer can be reused.
func (b *benchmark) list() error {
	var times []time.Duration
	for index := range 5 {
		if _, err := b.pods.update(b.server.client, index, new(message)); err != nil {
			return err
		}
		began := time.Now()
		page, err := b.server.client.call(rangeMethod, pageRequest(b.pods.prefix, pageKeys))
		if err != nil {
			return err
		}
		times = append(times, time.Since(began))
		if keys := len(slices.Collect(page.all(rangeKeyValues))); keys != min(pageKeys, b.podCount) {
			return fmt.Errorf("the first page has %d pods", keys)
		}
	}
	b.column.add("first page, first time, ms", times[0].Seconds()*1000)
	b.column.add("first page, median of 5, ms", quantileMilliseconds(times, 0.5))
	return nil
}

func (b *benchmark) compactAndSettle() error {
	revision, err := b.server.revision()
	if err != nil {
		return err
	}
	if err := b.server.compact(revision); err != nil {
		return err
	}
	return b.server.settle()
}

// compact measures a Compact of the same garbage, however many pods there are.
func (b *benchmark) compact() error {
	if err := b.compactAndSettle(); err != nil {
		return err
	}
	garbage := load{objects: b.pods, inFlight: b.inFlight, duration: time.Hour, count: b.garbage}
	if _, err := garbage.write(b.server.client, time.Now()); err != nil {
		return err
	}
	if err := b.server.settle(); err != nil {
		return err
	}
	before := b.server.usage()
	err := b.compactAndSettle()
	used := b.server.usageSince(before)
	b.column.add("Compact: MB read", used.bytesRead/1e6)
	b.column.add("Compact: MB written", used.bytesWritten/1e6)
	b.column.add("Compact: CPU, s", used.cpuSeconds)
	return err
}

func (b *benchmark) lease() error {
	leases := newLeases(b.leaseCount)
	if err := leases.fill(b.server.client, b.inFlight); err != nil {
		return err
	}
	before, threadsBefore := b.server.usage(), b.server.threadCPUSeconds()
	result, err := load{objects: leases, inFlight: b.inFlight, duration: b.duration / 4}.run(b.server)
	if err != nil {
		return err
	}
	used, threads := b.server.usageSince(before), b.server.threadCPUSeconds()
	for each := range threads {
		threads[each] -= threadsBefore[each]
	}
	busiest := slices.SortedFunc(maps.Keys(threads),
		func(x, y thread) int { return cmp.Compare(threads[y], threads[x]) })
	microseconds := 1e6 / float64(result.updates)
	b.column.add("lease updates a second", result.updateRate)
	b.column.add("lease update: CPU, µs", used.cpuSeconds*microseconds)
	for rank, name := range []string{"busiest", "second", "third"} {
		b.column.addText("lease update: CPU of the "+name+" thread, µs",
			rounded(threads[busiest[rank]]*microseconds)+" "+busiest[rank].name)
	}
	return nil
}

// snapshot hangs up after the first message.
func (b *benchmark) snapshot() error {
	const row = "first byte of a snapshot, s"
	connection, err := dial(b.server.addresses.etcd)
	if err != nil {
		return err
	}
	defer connection.close()
	arrived, began := make(chan time.Duration, 1), time.Now()
	s := connection.start(snapshotMethod, nil, func([]byte) {
		select {
		case arrived <- time.Since(began):
		default:
		}
	})
	for timeout := time.After(snapshotTimeout); ; {
		select {
		case took := <-arrived:
			b.column.add(row, took.Seconds())
			return nil
		case <-timeout:
			b.column.addText(row, "over "+rounded(snapshotTimeout.Seconds()))
			return nil
		case err := <-s.done:
			if err != nil {
				return fmt.Errorf("the snapshot failed: %w", err)
			}
		}
	}
}

// join times a new member until it answers a linearizable read, while the updates continue. The
// member is a learner, so that the store stays usable if the benchmark ends before removing it.
func (b *benchmark) join() error {
	if b.server.isEtcd() {
		return nil
	}
	learner := &server{options: b.options, program: b.server.program,
		isSlowDisk: b.server.isSlowDisk, joins: b.server.addresses.native}
	if _, err := os.Stat(learner.directory()); err == nil { // It would restart, and not join.
		return fmt.Errorf("an interrupted run left %s: use another --data", learner.directory())
	}
	defer os.RemoveAll(learner.directory())
	defer learner.kill()
	var stop atomic.Bool
	var took time.Duration
	var paced loadResult
	err := inParallel(2, func(worker int) (err error) {
		defer stop.Store(true)
		if worker == 0 {
			took, err = learner.start()
		} else {
			paced, err = load{objects: b.pods, inFlight: b.inFlight, duration: startTimeout,
				rate: cmp.Or(b.rate, rateWhileJoining), stop: &stop}.run(b.server)
		}
		return err
	})
	if err != nil {
		return err
	}
	b.column.add("join: time to catch up, s", took.Seconds())
	b.column.add("join: updates a second", paced.updateRate)
	b.column.add("join: update latency p99, ms", quantileMilliseconds(paced.latencies, 0.99))
	b.column.add("join: watch lag p99, ms", quantileMilliseconds(paced.lags, 0.99))
	b.column.add("join: peak RSS of the new member, MiB", learner.peakMemory()/(1<<20))
	return learner.leave(b.server)
}

// addSpace measures the store after the last Compact, if one of the steps has made one.
func (b *benchmark) addSpace() error {
	bytes, err := b.server.diskBytes()
	b.column.add("on disk, MB", bytes/1e6)
	b.column.add("on disk, share of the values", bytes/b.pods.valueBytes())
	b.column.add("peak RSS, MiB", b.server.peakMemory()/(1<<20))
	return err
}
