// SPDX-License-Identifier: Apache-2.0

// Merges the stored entries of a range with a transaction's own writes, and records what it visits.

package firn

import "context"

type txScan struct {
	tx       *Tx
	settings scanSettings
	writes   *ownWrites
	yield    func(Entry, error) bool
	yielded  int
}

// run reads no stored key that the transaction has deleted by a range delete.
func (s *txScan) run(ctx context.Context, keys Range) {
	for goesOn := s.settings.limit > 0; goesOn && !keys.isEmpty(); {
		part, rest, isDeleted := s.writes.nextPart(keys, s.settings.isReverse)
		if keys = rest; isDeleted {
			goesOn = s.emitOwn(part)
		} else {
			goesOn = s.merge(ctx, part)
		}
	}
}

// merge and the methods below return whether the scan goes on.
func (s *txScan) merge(ctx context.Context, part Range) bool {
	tx, scanned := s.tx, &scannedRange{wanted: part}
	visit := func(visited Range, count uint64) {
		tx.mu.Lock()
		defer tx.mu.Unlock()
		scanned.visited, scanned.count = visited, scanned.count+count
	}
	tx.mu.Lock()
	used := tx.space()
	used.scans = append(used.scans, scanned)
	tx.mu.Unlock()

	settings := s.settings
	settings.limit, settings.mayExceedLimit = settings.limit-s.yielded, true
	rest := part
	for entry, err := range tx.view.scan(ctx, tx.keyspace, part, settings) {
		if err != nil {
			s.yield(Entry{}, err)
			return false
		}
		var passed Range // The keys between this stored one and the last.
		if settings.isReverse {
			visit(part.From(entry.Key), 1)
			passed, rest = rest.After(entry.Key), rest.Before(entry.Key)
		} else {
			visit(part.Before(entry.Key+"\x00"), 1)
			passed, rest = rest.Before(entry.Key), rest.After(entry.Key)
		}
		if !s.emitOwn(passed) {
			return false
		}
		if write := s.writes.find(entry.Key); write != nil {
			if entry = write.applyTo(entry); entry.Value == nil {
				continue
			}
		}
		if !s.emit(entry) {
			return false
		}
	}
	visit(part, 0)
	return s.emitOwn(rest)
}

// emitOwn is for a range without stored keys.
func (s *txScan) emitOwn(keys Range) bool {
	for {
		key, write := s.writes.next(keys, s.settings.isReverse)
		if write == nil {
			return true
		}
		if entry := write.applyTo(Entry{Key: key}); entry.Value != nil && !s.emit(entry) {
			return false
		}
		if s.settings.isReverse {
			keys = keys.Before(key)
		} else {
			keys = keys.After(key)
		}
	}
}

func (s *txScan) emit(entry Entry) bool {
	if s.settings.isKeysOnly {
		entry.Value = nil
	}
	s.yielded++
	return s.yield(entry, nil) && s.yielded < s.settings.limit
}
