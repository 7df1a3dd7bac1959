// SPDX-License-Identifier: Apache-2.0

// Checks histories of transactions for strict serializability, which is linearizability with the
// whole database as the object. Porcupine searches for the order. Each argument is a file with one
// JSON object per line (history.go), recorded on a database that was empty.
package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

const searchTimeout = 2 * time.Minute

// The end of the history is an operation without input, and leads to the state nil. That accepts
// every transaction, and only those of unknown outcome can come so late: they never applied.
var model = porcupine.NondeterministicModel{
	Init: func() []any { return []any{database{rows: map[key]row{}}} },
	Step: func(state, input, _ any) (next []any) {
		if state == nil || input == nil {
			return []any{nil}
		}
		for _, d := range state.(database).run(input.(*transaction)) {
			next = append(next, d)
		}
		if input.(*transaction).Optional {
			next = append(next, state)
		}
		return next
	},
	Equal: func(a, b any) bool {
		if a == nil || b == nil {
			return a == nil && b == nil
		}
		return a.(database).equal(b.(database))
	},
	Hash: func(state any) uint64 {
		d, _ := state.(database)
		return d.hash()
	},
}

// firstUnexplained returns the earliest transaction that the longest valid order lacks.
func firstUnexplained(history []*transaction, info porcupine.LinearizationInfo) (first *transaction) {
	var longest []porcupine.Operation
	for _, order := range info.PartialLinearizationsOperations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	isOrdered := map[any]bool{}
	for _, operation := range longest {
		isOrdered[operation.Input] = true
	}
	for _, t := range history {
		if !isOrdered[t] && (first == nil || t.Return < first.Return) {
			first = t
		}
	}
	return first
}

func checkFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	history, err := parseHistory(file)
	if err != nil {
		return err
	}
	operations := []porcupine.Operation{{Call: math.MaxInt64 - 1, Return: math.MaxInt64 - 1}}
	for _, t := range history {
		operations = append(operations, porcupine.Operation{Input: t, Call: t.Call, Return: t.Return})
	}
	switch result, info := porcupine.CheckOperationsVerbose(model.ToModel(), operations, searchTimeout); result {
	case porcupine.Ok:
		return nil
	case porcupine.Illegal:
		t := firstUnexplained(history, info)
		return fmt.Errorf("not strictly serializable: no order explains line %d %s", t.line, t.Note)
	default:
		return errors.New("the search timed out: record fewer concurrent or unknown transactions")
	}
}

func main() {
	status := 0
	for _, path := range os.Args[1:] {
		if err := checkFile(path); err != nil {
			fmt.Printf("%s: %v\n", path, err)
			status = 1
		}
	}
	os.Exit(status)
}
