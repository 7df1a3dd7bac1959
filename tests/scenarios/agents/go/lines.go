// SPDX-License-Identifier: Apache-2.0

// Reads requests and writes replies.

package main

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"firn.example/firn"
)

var input = bufio.NewReader(os.Stdin)

var errorNames = map[string]error{
	"ErrInvalid": firn.ErrInvalid, "ErrNoKeyspace": firn.ErrNoKeyspace, "ErrReadOnly": firn.ErrReadOnly,
	"ErrUnsupported": errors.ErrUnsupported, "ErrConflict": firn.ErrConflict,
	"ErrUnavailable": firn.ErrUnavailable, "ErrUnknownOutcome": firn.ErrUnknownOutcome,
	"ErrSnapshotLost": firn.ErrSnapshotLost,
}

// A request has nil for the word "-".
type request [][]byte

func (r request) text(index int) string { return string(r[index]) }

func (r request) number(index int) int64 { return numberIn(r[index]) }

func (r request) duration(index int) time.Duration {
	return time.Duration(r.number(index)) * time.Millisecond
}

func numberIn(text []byte) int64 { return must(strconv.ParseInt(string(text), 10, 64)) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func milliseconds(moment time.Time) int64 {
	if moment.IsZero() {
		return 0
	}
	return moment.UnixMilli()
}

// requests overwrites each one after its use.
func requests(yield func(request) bool) {
	for {
		line, err := input.ReadString('\n')
		if err != nil {
			return
		}
		words := strings.Fields(line)
		r := make(request, len(words))
		for i, word := range words {
			if word != "-" {
				r[i] = must(hex.DecodeString(word[1:]))
			}
		}
		if !yield(r) {
			return
		}
		for _, word := range r {
			clear(word)
		}
	}
}

func reply(status string, results ...any) {
	words := []string{encode(status)}
	for _, result := range results {
		words = append(words, encode(result))
	}
	fmt.Println(strings.Join(words, " "))
}

func encode(result any) string {
	bytes, isBytes := result.([]byte)
	if result == nil || (isBytes && bytes == nil) {
		return "-"
	}
	if !isBytes {
		bytes = fmt.Append(nil, result)
	}
	return "x" + hex.EncodeToString(bytes)
}

// replyError names all kinds that the error matches, so that a second one fails the scenario.
func replyError(err error) {
	var names []string
	for name, kind := range errorNames {
		if errors.Is(err, kind) {
			names = append(names, name)
		}
	}
	var writeID any
	if details, ok := errors.AsType[*firn.Error](err); ok && details.WriteID != "" {
		writeID = details.WriteID
	}
	reply("error", strings.Join(names, "+"), describe(err), writeID)
}
