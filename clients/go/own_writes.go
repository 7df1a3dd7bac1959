// SPDX-License-Identifier: Apache-2.0

// What a transaction has written to one keyspace, indexed for its own reads.

package firn

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/tidwall/btree"

	pb "firn.example/firn/firnv1"
)

// An ownWrite is the last write to a key. It never changes.
type ownWrite struct {
	mutation *pb.Mutation
	earlier  *ownWrite // Only for an add or an append.
	isBlind  bool      // The result does not depend on the stored value.
}

// applyTo takes and returns an entry whose value is nil if the key is missing. An add fails as it
// would in the commit, unless the values are not known.
func (w *ownWrite) applyTo(stored Entry, in *view, isKeysOnly bool) (Entry, error) {
	entry := Entry{Key: stored.Key}
	if !w.isBlind {
		entry.Value, entry.Expires = bytes.Clone(stored.Value), stored.Expires
	}
	var newestFirst []*pb.Mutation
	for ; w != nil; w = w.earlier {
		newestFirst = append(newestFirst, w.mutation)
	}
	for _, m := range slices.Backward(newestFirst) {
		if m.GetPut() != nil || entry.Value == nil {
			entry.Expires = in.expiryOf(m)
		}
		switch operation := m.Operation.(type) {
		case *pb.Mutation_Put_:
			entry.Value = present(bytes.Clone(operation.Put.Value))
		case *pb.Mutation_Add_:
			sum, err := sumOf(entry, operation.Add.Delta)
			if err != nil && !isKeysOnly {
				return Entry{}, err
			}
			entry.Value = strconv.AppendInt(nil, sum, 10)
		case *pb.Mutation_Append_:
			entry.Value = present(append(entry.Value, operation.Append.Value...))
		}
	}
	return entry, nil
}

// expiryOf returns when a key expires that the mutation creates, if it were committed in this state.
func (v *view) expiryOf(m *pb.Mutation) time.Time {
	lifetimeMs := m.GetExpireAfterMs()
	if m.Expiry == nil {
		stored, _ := v.client.lifetimes.Load(m.Keyspace.GetNumber())
		lifetimeMs, _ = stored.(uint64)
	}
	if lifetimeMs == 0 {
		return timeOf(m.GetExpiresAtMs())
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	nowMs := cmp.Or(v.point.GetTimeMs(), uint64(time.Now().UnixMilli())) // No read may have been sent.
	return timeOf(nowMs + min(lifetimeMs, 1<<62))
}

// sumOf decides an add as the cluster does (src/format/addition.cc).
func sumOf(entry Entry, delta int64) (int64, error) {
	if entry.Value == nil {
		return delta, nil
	}
	number, err := strconv.ParseInt(string(bytes.Trim(entry.Value, " \t\n\v\f\r")), 10, 64)
	reason := "its value is not a 64-bit decimal integer: check the key, or put an integer first"
	if sum := number + delta; err == nil && (sum > number) == (delta > 0) {
		return sum, nil
	} else if err == nil {
		reason = "the sum would overflow 64 bits: put a number closer to 0 first"
	}
	refusal := errorf(ErrInvalid, "cannot add to key %.64q: %s", entry.Key, reason)
	refusal.Cause = pb.Cause_CAUSE_INVALID_ADD.String()
	return 0, refusal
}

type ownWrites struct {
	byKey   btree.Map[string, *ownWrite]
	deleted btree.Map[string, Range] // By their starts. They neither overlap nor touch.
}

func (o *ownWrites) add(m *pb.Mutation) {
	if keys := m.GetDeleteRange(); keys != nil {
		o.deleteRange(rangeOf(keys))
		return
	}
	keyBytes, _ := keyAndValue(m)
	key, write := string(keyBytes), &ownWrite{mutation: m, isBlind: true}
	if m.GetAdd() != nil || m.GetAppend() != nil {
		write.earlier = o.find(key)
		write.isBlind = write.earlier != nil && write.earlier.isBlind
	}
	o.byKey.Set(key, write)
}

func (o *ownWrites) deleteRange(keys Range) {
	if keys.isEmpty() {
		return
	}
	for {
		key, _, found := firstFrom(&o.byKey, keys.start)
		if !found || !keys.Contains(key) {
			break
		}
		o.byKey.Delete(key)
	}
	if _, before, found := lastUpTo(&o.deleted, keys.start); found && (before.isOpen || before.end >= keys.start) {
		keys = keys.join(before)
	}
	for {
		start, next, found := firstFrom(&o.deleted, keys.start)
		if !found || (!keys.isOpen && start > keys.end) {
			break
		}
		keys = keys.join(next)
		o.deleted.Delete(start)
	}
	o.deleted.Set(keys.start, keys)
}

var deletedByRange = &ownWrite{mutation: &pb.Mutation{}, isBlind: true}

// find returns nil if the transaction has not written the key.
func (o *ownWrites) find(key string) *ownWrite {
	if write, found := o.byKey.Get(key); found {
		return write
	}
	if _, keys, found := lastUpTo(&o.deleted, key); found && keys.Contains(key) {
		return deletedByRange
	}
	return nil
}

// copy takes constant time. Later writes do not change the result.
func (o *ownWrites) copy() *ownWrites { return &ownWrites{*o.byKey.Copy(), *o.deleted.Copy()} }

// next returns the write to the first or last key of the range, or nil.
func (o *ownWrites) next(keys Range, isReverse bool) (key string, write *ownWrite) {
	found := false
	switch {
	case !isReverse:
		key, write, found = firstFrom(&o.byKey, keys.start)
	case keys.isOpen:
		key, write, found = o.byKey.Max()
	default:
		key, write, found = lastBefore(&o.byKey, keys.end)
	}
	if !found || !keys.Contains(key) {
		return "", nil
	}
	return key, write
}

// nextPart splits off the first or last part of a range that is not empty. The transaction has
// deleted either all stored keys of that part, or none by a range delete.
func (o *ownWrites) nextPart(keys Range, isReverse bool) (part, rest Range, isDeleted bool) {
	if !isReverse {
		part = keys
		if _, deleted, found := lastUpTo(&o.deleted, keys.start); found && deleted.Contains(keys.start) {
			if isDeleted = true; !deleted.isOpen {
				part = keys.Before(deleted.end)
			}
		} else if start, _, found := firstFrom(&o.deleted, keys.start); found {
			part = keys.Before(start)
		}
		if !part.isOpen {
			rest = keys.From(part.end)
		}
		return part, rest, isDeleted
	}
	_, deleted, found := o.deleted.Max()
	if !keys.isOpen {
		_, deleted, found = lastBefore(&o.deleted, keys.end)
	}
	switch {
	case !found:
		part = keys
	case deleted.isOpen || (!keys.isOpen && deleted.end >= keys.end):
		part, isDeleted = keys.From(deleted.start), true
	default:
		part = keys.From(deleted.end)
	}
	return part, keys.Before(part.start), isDeleted
}

func firstFrom[V any](tree *btree.Map[string, V], from string) (key string, value V, found bool) {
	tree.Ascend(from, func(k string, v V) bool {
		key, value, found = k, v, true
		return false
	})
	return key, value, found
}

func lastBefore[V any](tree *btree.Map[string, V], end string) (key string, value V, found bool) {
	tree.Descend(end, func(k string, v V) bool {
		key, value, found = k, v, k < end
		return !found
	})
	return key, value, found
}

func lastUpTo[V any](tree *btree.Map[string, V], last string) (key string, value V, found bool) {
	return lastBefore(tree, last+"\x00")
}
