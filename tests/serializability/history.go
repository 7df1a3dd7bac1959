// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// A transaction is one line of a history. Its reads precede its writes, and do not see them.
// Histories leave out the transactions that certainly had no effect and no consistent reads.
type transaction struct {
	Call     int64 // Before its first request, in any unit of one clock.
	Return   int64 // After its last response.
	Unknown  bool  // It has no Return, and applies once at any later time, or never.
	Optional bool  // It applies once before its Return, or never.
	Reads    []read
	Writes   []write
	Dropped  []string // It was refused because one of these keyspaces is gone.
	Note     string   // For the reader of a failure.

	line int
}

// A span is one key, or else a range.
type span struct {
	Keyspace string // Empty for the default one. Each creation of a keyspace needs another name.
	Key      *string
	Start    string
	End      *string // Exclusive. Without it, the range reaches the last key.
}

// A read has either all rows of its span, or their number.
type read struct {
	span
	Rows  map[string]string
	Count *int
}

type write struct {
	span
	Op      string // put, delete, add, unchecked_add, append, or drop for the whole keyspace.
	Value   string
	Sum     string // What an add has returned, if it is known.
	Expires *window
}

// A window has the earliest and the latest time at which a key may expire.
type window [2]int64

var never = window{math.MaxInt64, math.MaxInt64}

func (s span) contains(k key) bool {
	if s.Key != nil {
		return k == key{s.Keyspace, *s.Key}
	}
	return k.keyspace == s.Keyspace && k.name >= s.Start && (s.End == nil || k.name < *s.End)
}

func (t *transaction) validate() error {
	if t.Return < t.Call {
		return errors.New("it returns before its call")
	}
	for _, r := range t.Reads {
		if (r.Rows == nil) == (r.Count == nil) {
			return errors.New("a read needs either rows or a count")
		}
	}
	for _, w := range t.Writes {
		writesKey := w.Key != nil && slices.Contains([]string{"put", "add", "unchecked_add", "append"}, w.Op)
		if !writesKey && w.Op != "delete" && w.Op != "drop" {
			return fmt.Errorf("the operation %q is unknown, or lacks its key", w.Op)
		}
	}
	return nil
}

func parseHistory(input io.Reader) ([]*transaction, error) {
	decoder := json.NewDecoder(input)
	decoder.DisallowUnknownFields()
	var history []*transaction
	for {
		t := &transaction{line: len(history) + 1}
		err := decoder.Decode(t)
		if err == io.EOF && len(history) > 0 {
			return history, nil
		}
		if t.Unknown {
			t.Return = math.MaxInt64
		}
		if err == nil {
			err = t.validate()
		}
		if err != nil {
			return nil, fmt.Errorf("line %d is malformed: %w", t.line, err)
		}
		history = append(history, t)
	}
}
