// SPDX-License-Identifier: Apache-2.0

// The messages of etcd's API that the benchmark uses, read in place. The field numbers are those of
// proto/etcd.

package main

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	rangeMethod    = "/etcdserverpb.KV/Range"
	txnMethod      = "/etcdserverpb.KV/Txn"
	compactMethod  = "/etcdserverpb.KV/Compact"
	watchMethod    = "/etcdserverpb.Watch/Watch"
	snapshotMethod = "/etcdserverpb.Maintenance/Snapshot"

	memberRemoveMethod = "/etcdserverpb.Cluster/MemberRemove"
)

// Fields of responses.
const (
	responseHeader  = 1
	headerMember    = 2
	headerRevision  = 3
	rangeKeyValues  = 2
	txnSucceeded    = 2
	watchCreated    = 3
	watchEvents     = 11
	eventKeyValue   = 2
	eventPrevious   = 3
	keyValueKey     = 1
	keyValueChanged = 3
	keyValueValue   = 5
)

type message []byte

func (m message) withNumber(field protowire.Number, value int64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(value))
}

// withLength begins a field, whose content must follow.
func (m message) withLength(field protowire.Number, length int) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.BytesType), uint64(length))
}

func (m message) with(field protowire.Number, value []byte) message {
	return append(m.withLength(field, len(value)), value...)
}

// all yields the encoded value of each occurrence of a field, without its length.
func (m message) all(field protowire.Number) iter.Seq[message] {
	return func(yield func(message) bool) {
		for rest := m; len(rest) > 0; {
			number, kind, length := protowire.ConsumeField(rest)
			if length < 0 {
				panic("the server sent a malformed message")
			}
			value := rest[protowire.SizeTag(number):length]
			rest = rest[length:]
			if kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			if number == field && !yield(value) {
				return
			}
		}
	}
}

func (m message) get(field protowire.Number) message {
	for value := range m.all(field) {
		return value
	}
	return nil
}

func (m message) number(field protowire.Number) int64 {
	value, _ := protowire.ConsumeVarint(m.get(field))
	return int64(value)
}

func (m message) revision() int64 { return m.get(responseHeader).number(headerRevision) }

func (m message) member() int64 { return m.get(responseHeader).number(headerMember) }

// keysOf returns the first two fields of a range or watch request. The prefix ends in a slash.
func keysOf(prefix string) message {
	return message{}.with(1, []byte(prefix)).with(2, []byte(prefix[:len(prefix)-1]+"0"))
}

func pageRequest(prefix string, limit int64) message { return keysOf(prefix).withNumber(3, limit) }

func keysOnlyRequest(prefix string) message { return keysOf(prefix).withNumber(8, 1) }

func getRequest(key []byte) message { return message{}.with(1, key) }

func compactRequest(revision int64) message { return message{}.withNumber(1, revision) }

func memberRemoveRequest(member int64) message { return message{}.withNumber(1, member) }

func watchWithPreviousRequest(prefix string) message {
	return message{}.with(1, keysOf(prefix).withNumber(6, 1))
}

// updateRequest overwrites buffer with Kubernetes's transaction: put the key if it was last changed
// in that revision, and otherwise get it.
func updateRequest(buffer message, key, value []byte, revision int64) message {
	const compareModRevision = 2
	compare := message{}.withNumber(2, compareModRevision).with(3, key).withNumber(6, revision)
	put := message{}.with(1, key).withLength(2, len(value))
	operation := append(message{}.withLength(2, len(put)+len(value)), put...)
	request := buffer[:0].with(1, compare).withLength(2, len(operation)+len(value))
	return message(append(append(request, operation...), value...)).
		with(3, message{}.with(1, getRequest(key)))
}
