// SPDX-License-Identifier: Apache-2.0

// Updates random objects while a watcher with prev_kv checks and times their events.

package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

type watcher struct {
	connection *client
	first      int64 // The revision of the first event.

	mutex    sync.Mutex
	arrivals []time.Time // Of the events, one for each revision.
	failure  error
}

func startWatcher(address, prefix string) (*watcher, error) {
	connection, err := dial(address)
	if err != nil {
		return nil, err
	}
	w, created := &watcher{connection: connection}, make(chan struct{})
	s := connection.start(watchMethod, watchWithPreviousRequest(prefix), func(response []byte) {
		if message(response).number(watchCreated) != 0 {
			w.first = message(response).revision() + 1
			close(created)
		}
		w.receive(response)
	})
	select {
	case <-created:
		return w, nil
	case err = <-s.done:
	case <-time.After(callTimeout):
		err = errors.New("timeout")
	}
	connection.close()
	return nil, fmt.Errorf("cannot watch %s: %v", prefix, err)
}

func (w *watcher) receive(response message) {
	now := time.Now()
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for event := range response.all(watchEvents) {
		current, expected := event.get(eventKeyValue), w.first+int64(len(w.arrivals))
		if revision := current.number(keyValueChanged); revision != expected {
			w.failure = fmt.Errorf("the watcher got revision %d instead of %d", revision, expected)
		}
		// An event of the compacted revision itself has no previous value.
		if previous := event.get(eventPrevious); previous != nil &&
			len(previous.get(keyValueValue)) != len(current.get(keyValueValue)) {
			w.failure = fmt.Errorf("revision %d has a wrong previous value", expected)
		}
		w.arrivals = append(w.arrivals, now)
	}
}

// await returns the arrivals once there are `count` of them, or fewer after the timeout.
func (w *watcher) await(count int, timeout time.Duration) ([]time.Time, error) {
	for end := time.Now().Add(timeout); ; time.Sleep(5 * time.Millisecond) {
		w.mutex.Lock()
		arrivals, failure := w.arrivals, w.failure
		w.mutex.Unlock()
		if len(arrivals) >= count || failure != nil || time.Now().After(end) {
			return arrivals, failure
		}
	}
}

type load struct {
	objects  *objects
	inFlight int
	duration time.Duration
	rate     float64      // Updates a second; 0 for a closed loop.
	count    int64        // Ends the load early, unless it is 0.
	stop     *atomic.Bool // Ends the load early once it is set, unless it is nil.
}

type update struct {
	revision          int64
	due, acknowledged time.Time
}

type loadResult struct {
	updates, events                 int
	updateRate, eventRate           float64
	latencies, lags, lagsAfterReply []time.Duration
}

// write gives each worker its own objects, so that no transaction conflicts with another.
func (l load) write(c *client, start time.Time) ([]update, error) {
	var started atomic.Int64
	updates := make([][]update, l.inFlight)
	err := inParallel(l.inFlight, func(worker int) error {
		var buffer message
		own := (len(l.objects.revisions) - worker + l.inFlight - 1) / l.inFlight
		for {
			number, due := started.Add(1), time.Now()
			if l.rate > 0 {
				due = start.Add(time.Duration(float64(number)/l.rate*1000) * time.Millisecond)
			}
			if max(time.Since(start), due.Sub(start)) >= l.duration || l.count > 0 && number > l.count ||
				l.stop != nil && l.stop.Load() {
				return nil
			}
			time.Sleep(time.Until(due))
			revision, err := l.objects.update(c, worker+rand.IntN(own)*l.inFlight, &buffer)
			if err != nil {
				return err
			}
			updates[worker] = append(updates[worker], update{revision, due, time.Now()})
		}
	})
	return slices.Concat(updates...), err
}

// run waits for late events as long as the load took. One that is still missing counts as if it
// arrived then, so its lag is too low.
func (l load) run(s *server) (result loadResult, err error) {
	w, err := startWatcher(s.addresses.etcd, l.objects.prefix)
	if err != nil {
		return result, err
	}
	defer w.connection.close()
	start := time.Now()
	updates, err := l.write(s.client, start)
	if err != nil {
		return result, err
	}
	writing := time.Since(start)
	arrivals, err := w.await(len(updates), max(writing, time.Second))
	end := time.Now()
	for _, each := range updates {
		arrival := end
		if index := int(each.revision - w.first); index < len(arrivals) {
			arrival = arrivals[index]
		}
		result.latencies = append(result.latencies, each.acknowledged.Sub(each.due))
		result.lags = append(result.lags, arrival.Sub(each.due))
		result.lagsAfterReply = append(result.lagsAfterReply, max(arrival.Sub(each.acknowledged), 0))
	}
	result.updates, result.events = len(updates), len(arrivals)
	result.updateRate = float64(len(updates)) / writing.Seconds()
	result.eventRate = float64(len(arrivals)) / end.Sub(start).Seconds()
	return result, err
}

func quantileMilliseconds(durations []time.Duration, fraction float64) float64 {
	if len(durations) == 0 {
		return 0
	}
	slices.Sort(durations)
	return durations[int(float64(len(durations))*fraction)].Seconds() * 1000
}
