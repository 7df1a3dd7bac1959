// SPDX-License-Identifier: Apache-2.0

// Merges the stored entries of a range with a transaction's own writes, and records what it visits.

package firn

import (
	"cmp"
	"context"
)

type txScan struct {
	tx       *Tx
	settings scanSettings
	writes   *ownWrites
	yield    func(Entry, error) bool
	yielded  int
	scanned  *scannedRange // The current part. It is nil if the transaction has deleted that.
}

// run reads no stored key that the transaction has deleted by a range delete.
func (s *txScan) run(ctx context.Context, keys Range) {
	for goesOn := s.settings.limit > 0; goesOn && !keys.isEmpty(); {
		part, rest, isDeleted := s.writes.nextPart(keys, s.settings.isReverse)
		if keys = rest; isDeleted {
			s.scanned = nil
			goesOn = s.emitOwn(part)
		} else {
			goesOn = s.merge(ctx, part)
		}
	}
}

// merge and the methods below return whether the scan goes on.
func (s *txScan) merge(ctx context.Context, part Range) bool {
	tx := s.tx
	s.scanned = &scannedRange{wanted: part}
	tx.mu.Lock()
	used := tx.space()
	used.scans = append(used.scans, s.scanned)
	tx.mu.Unlock()

	settings := s.settings
	settings.limit, settings.mayExceedLimit = settings.limit-s.yielded, true
	rest := part
	for entry, err := range tx.view.scan(ctx, tx.keyspace, part, settings) {
		if err != nil {
			return s.fail(err)
		}
		var passed Range // The keys between this stored one and the last.
		if settings.isReverse {
			passed, rest = rest.After(entry.Key), rest.Before(entry.Key)
		} else {
			passed, rest = rest.Before(entry.Key), rest.After(entry.Key)
		}
		if !s.emitOwn(passed) {
			return false
		}
		s.visitThrough(entry.Key, 1)
		if !s.emit(entry, s.writes.find(entry.Key)) {
			return false
		}
	}
	if !s.emitOwn(rest) {
		return false
	}
	s.visit(part, 0)
	return true
}

func (s *txScan) visit(visited Range, newKeys uint64) {
	s.tx.mu.Lock()
	defer s.tx.mu.Unlock()
	s.scanned.visited, s.scanned.count = visited, s.scanned.count+newKeys
}

func (s *txScan) visitThrough(key string, newKeys uint64) {
	switch {
	case s.scanned == nil:
	case s.settings.isReverse:
		s.visit(s.scanned.wanted.From(key), newKeys)
	default:
		s.visit(s.scanned.wanted.Before(key+"\x00"), newKeys)
	}
}

// emitOwn is for a range without stored keys.
func (s *txScan) emitOwn(keys Range) bool {
	for {
		key, write := s.writes.next(keys, s.settings.isReverse)
		if write == nil {
			return true
		}
		s.visitThrough(key, 0)
		if !s.emit(Entry{Key: key}, write) {
			return false
		}
		if s.settings.isReverse {
			keys = keys.Before(key)
		} else {
			keys = keys.After(key)
		}
	}
}

func (s *txScan) fail(err error) bool {
	s.tx.mu.Lock()
	s.tx.scanErr = cmp.Or(s.tx.scanErr, err)
	s.tx.mu.Unlock()
	s.yield(Entry{}, err)
	return false
}

// emit first applies the transaction's write to the entry, unless that is nil.
func (s *txScan) emit(entry Entry, write *ownWrite) bool {
	if write != nil {
		var err error
		if entry, err = write.applyTo(entry, s.tx.view, s.settings.isKeysOnly); err != nil {
			return s.fail(err)
		} else if entry.Value == nil {
			return true
		}
	}
	if s.settings.isKeysOnly {
		entry.Value = nil
	}
	s.yielded++
	return s.yield(entry, nil) && s.yielded < s.settings.limit
}
