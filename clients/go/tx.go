// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"sync"

	pb "firn.example/firn/firnv1"
)

// A Tx is a transaction. It reads one state of the database together with its own writes, and
// collects those writes until the commit. That applies all of them if nothing that the transaction
// has read has changed or expired, and otherwise none. Its methods are those of a [Keyspace].
//
// An entry that the transaction has written has no revision yet. Its lifetime starts at the commit,
// so it shows an expiry that is slightly early. A Tx is safe for concurrent use.
type Tx struct {
	*transaction
	keyspace *pb.KeyspaceId
}

// A transaction drops the values that it has fetched once they exceed this.
const keptBytesMax = 8 << 20

type transaction struct {
	view      *view
	isManaged bool // Transact commits it.

	mu        sync.Mutex
	spaces    map[uint32]*usedKeyspace
	mutations []*pb.Mutation
	keptBytes int
	hasEnded  bool
	scanErr   error // Of the first scan that has failed.
}

// A usedKeyspace has what a transaction has read and written in one keyspace.
type usedKeyspace struct {
	id     *pb.KeyspaceId
	writes ownWrites
	keys   map[string]bool  // Each that it has got, and whether that is stored.
	kept   map[string]Entry // Some of those, so that a second get needs no round trip.
	scans  []*scannedRange
}

type scannedRange struct {
	wanted  Range
	visited Range // Only this part is checked, so writes beyond the end of a loop are no conflict.
	count   uint64
}

// Begin starts a transaction in the current state. The context covers only that start, so end the
// transaction with [Tx.Commit] or [Tx.Rollback]. Prefer [Keyspace.Transact], which saves a round
// trip and retries after conflicts.
func (k *Keyspace) Begin(ctx context.Context) (*Tx, error) {
	tx := k.newTx()
	if _, err := tx.view.read(ctx, &pb.ReadRequest{}, true); err != nil {
		return nil, err
	}
	return tx, nil
}

func (k *Keyspace) newTx() *Tx {
	return &Tx{&transaction{view: newView(k.client, forManyJobs), spaces: map[uint32]*usedKeyspace{}}, k.id}
}

// In returns the same transaction, as seen from another keyspace of its database.
func (tx *Tx) In(keyspace *Keyspace) *Tx {
	tx.view.client.checkSameDatabase(keyspace)
	return &Tx{tx.transaction, keyspace.id}
}

// space requires the mutex.
func (tx *Tx) space() *usedKeyspace {
	used := tx.spaces[tx.keyspace.Number]
	if used == nil {
		used = &usedKeyspace{id: tx.keyspace, keys: map[string]bool{}, kept: map[string]Entry{}}
		tx.spaces[tx.keyspace.Number] = used
	}
	return used
}

// Get is like [Keyspace.Get].
func (tx *Tx) Get(ctx context.Context, key string) ([]byte, error) {
	entry, err := tx.GetEntry(ctx, key)
	return entry.Value, err
}

// GetEntry is like [Keyspace.GetEntry].
func (tx *Tx) GetEntry(ctx context.Context, key string) (Entry, error) {
	return onlyEntryOf(tx.multiGet(ctx, []string{key}))
}

// MultiGet is like [Keyspace.MultiGet].
func (tx *Tx) MultiGet(ctx context.Context, keys ...string) ([][]byte, error) {
	return valuesOf(tx.multiGet(ctx, keys))
}

func (tx *Tx) multiGet(ctx context.Context, keys []string) ([]Entry, error) {
	entries, writes := make([]Entry, len(keys)), make([]*ownWrite, len(keys))
	var unknown []string
	var places []int
	tx.mu.Lock()
	used := tx.space()
	for i, key := range keys {
		entry, isKept := used.kept[key]
		entry.Key, entry.Value = key, bytes.Clone(entry.Value)
		entries[i], writes[i] = entry, used.writes.find(key)
		if !isKept && (writes[i] == nil || !writes[i].isBlind) {
			unknown, places = append(unknown, key), append(places, i)
		}
	}
	tx.mu.Unlock()
	fetched, err := tx.view.multiGet(ctx, tx.keyspace, unknown)
	if err != nil {
		return nil, err
	}
	tx.mu.Lock()
	defer tx.mu.Unlock()
	for i, entry := range fetched {
		entries[places[i]] = entry
		tx.keep(used, entry)
	}
	for i, write := range writes {
		if write == nil {
			continue
		}
		if entries[i], err = write.applyTo(entries[i], tx.view, false); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

func (t *transaction) keep(used *usedKeyspace, entry Entry) {
	const entryBytes = 128
	used.keys[entry.Key] = entry.Value != nil
	size := entryBytes + len(entry.Key) + len(entry.Value)
	if size > keptBytesMax {
		return
	}
	if t.keptBytes += size; t.keptBytes > keptBytesMax {
		for _, each := range t.spaces {
			clear(each.kept)
		}
		t.keptBytes = size
	}
	entry.Value = bytes.Clone(entry.Value)
	used.kept[entry.Key] = entry
}

// Count is like [Keyspace.Count], but fetches the keys.
func (tx *Tx) Count(ctx context.Context, keys Range) (int, error) {
	count := 0
	for _, err := range tx.Scan(ctx, keys, KeysOnly()) {
		if err != nil {
			return 0, err
		}
		count++
	}
	return count, nil
}

// Scan is like [Keyspace.Scan]. It sees the writes that the transaction had when the loop began, so
// the loop may write. The commit also conflicts if a key was added to the part that the loop visited.
//
// A scan that fails also fails the commit, because a loop can ignore the error by accident.
func (tx *Tx) Scan(ctx context.Context, keys Range, options ...ScanOption) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		if _, err := tx.view.state(); err != nil {
			yield(Entry{}, err)
			return
		}
		tx.mu.Lock()
		s := txScan{tx: tx, settings: scanSettingsOf(options), writes: tx.space().writes.copy(), yield: yield}
		tx.mu.Unlock()
		s.run(ctx, keys)
	}
}

// Put is like [Keyspace.Put].
func (tx *Tx) Put(key string, value []byte, expiry ...Expiry) {
	tx.add(putMutation(tx.keyspace, key, value, expiry))
}

// Delete is like [Keyspace.Delete].
func (tx *Tx) Delete(key string) { tx.add(deleteMutation(tx.keyspace, key)) }

// DeleteRange is like [Keyspace.DeleteRange].
func (tx *Tx) DeleteRange(keys Range) { tx.add(deleteRangeMutation(tx.keyspace, keys)) }

// Add is like [Keyspace.Add]. It causes no conflict, unless the transaction also reads the key.
// Such a read fails if the add would.
func (tx *Tx) Add(key string, delta int64, expiry ...Expiry) {
	tx.add(addMutation(tx.keyspace, key, delta, expiry))
}

// Append is like [Keyspace.Append].
func (tx *Tx) Append(key string, suffix []byte, expiry ...Expiry) {
	tx.add(appendMutation(tx.keyspace, key, suffix, expiry))
}

// add panics instead of losing a write in silence.
func (tx *Tx) add(m *pb.Mutation) {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.hasEnded {
		panic("firn: a write to a transaction that has ended")
	}
	tx.mutations = append(tx.mutations, m)
	tx.space().writes.add(m)
}

// Commit ends a transaction from [Keyspace.Begin]. After [ErrConflict], run a new one. A transaction
// that has written nothing needs no round trip, and never conflicts.
func (tx *Tx) Commit(ctx context.Context) error {
	if tx.isManaged {
		return errorf(ErrInvalid, "Transact commits its transaction itself: return nil instead")
	}
	return tx.commit(ctx)
}

// Rollback ends the transaction, and discards its writes. It does nothing after a commit, so you can
// defer it. A write to an ended transaction panics.
func (tx *Tx) Rollback() {
	tx.mu.Lock()
	tx.hasEnded = true
	tx.mu.Unlock()
	tx.view.close()
}

func (t *transaction) commit(ctx context.Context) error {
	c := t.view.client
	t.mu.Lock()
	t.hasEnded = true
	_, err := t.view.state()
	err = cmp.Or(err, t.scanErr)
	if err != nil || len(t.mutations) == 0 {
		t.mu.Unlock()
		t.view.close()
		return err
	}
	release := t.view.detach()
	request := &pb.CommitRequest{Mutations: t.mutations, HoldId: release.GetReleaseHoldId(),
		ReleaseSnapshots: release.GetReleaseSnapshots()}
	if checks := t.checks(); len(checks) > 0 {
		request.ReadSets = []*pb.ReadSet{{Point: t.view.point, Checks: checks}}
	}
	t.mu.Unlock()

	err = c.commit(ctx, request)
	if err != nil && !errors.Is(err, ErrConflict) && release != nil {
		c.updateLeases(release)
	}
	if errors.Is(err, ErrNoKeyspace) {
		return t.explainDrop(ctx, err)
	}
	return err
}

func (t *transaction) checks() (checks []*pb.ReadSet_Check) {
	for _, used := range t.spaces {
		for key, isStored := range used.keys {
			check := &pb.ReadSet_Check{Span: keySpan(used.id, key)}
			if isStored {
				check.Count = 1
			}
			checks = append(checks, check)
		}
		isSeen := map[Range]bool{}
		for _, scan := range used.scans {
			if !scan.visited.isEmpty() && !isSeen[scan.visited] {
				isSeen[scan.visited] = true
				checks = append(checks, &pb.ReadSet_Check{Span: scan.visited.span(used.id), Count: scan.count})
			}
		}
	}
	return checks
}

// explainDrop reports a conflict if the dropped keyspace was only read.
func (t *transaction) explainDrop(ctx context.Context, dropped error) error {
	isChecked := map[uint32]bool{}
	for _, m := range t.mutations {
		if isChecked[m.Keyspace.Number] {
			continue
		}
		isChecked[m.Keyspace.Number] = true
		if exists, err := t.view.client.hasKeyspace(ctx, m.Keyspace); err != nil || !exists {
			return dropped
		}
	}
	return errorf(ErrConflict, "a keyspace that the transaction read was dropped; nothing was written, run it again")
}
