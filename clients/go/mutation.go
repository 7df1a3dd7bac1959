// SPDX-License-Identifier: Apache-2.0

// Writes as messages. Each copies its key and value, because it may be sent after its caller has left.

package firn

import (
	"bytes"
	"context"
	"time"

	pb "firn.example/firn/firnv1"
)

// An Expiry says when a key disappears. If a write has several, the last counts. The zero Expiry
// stands for the keyspace's default.
type Expiry struct {
	kind     expiryKind
	lifetime time.Duration
	moment   time.Time
}

type expiryKind int

const (
	byDefault expiryKind = iota
	after
	at
	never
)

// ExpireAfter counts from the commit, by the cluster's clock. A put with a negative lifetime deletes
// its key. The lifetime 0 is more likely a mistake, and fails the write with [ErrInvalid].
func ExpireAfter(lifetime time.Duration) Expiry { return Expiry{kind: after, lifetime: lifetime} }

// ExpireAt is only for puts. A time in the past deletes the key. The zero time means never, so
// ExpireAt(entry.Expires) keeps the expiry of any entry.
func ExpireAt(moment time.Time) Expiry {
	if moment.IsZero() {
		return NeverExpire()
	}
	return Expiry{kind: at, moment: moment}
}

// NeverExpire overrides the default of a keyspace.
func NeverExpire() Expiry { return Expiry{kind: never} }

// milliseconds rounds up, and returns at least 1.
func milliseconds(d time.Duration) uint64 { return uint64((max(d, 1)-1)/time.Millisecond) + 1 }

func timeOf(unixMs uint64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(min(unixMs, 1<<62)))
}

func withExpiry(m *pb.Mutation, expiries []Expiry) *pb.Mutation {
	if len(expiries) == 0 {
		return m
	}
	switch expiry := expiries[len(expiries)-1]; expiry.kind {
	case after:
		if expiry.lifetime < 0 && m.GetPut() != nil {
			return deleteMutation(m.Keyspace, string(m.GetPut().Key))
		}
		lifetime := &pb.Mutation_ExpireAfterMs{}
		if m.Expiry = lifetime; expiry.lifetime != 0 {
			lifetime.ExpireAfterMs = milliseconds(expiry.lifetime)
		}
	case at:
		m.Expiry = &pb.Mutation_ExpiresAtMs{ExpiresAtMs: uint64(max(expiry.moment.UnixMilli(), 1))}
	case never:
		m.Expiry = &pb.Mutation_NeverExpires{NeverExpires: true}
	}
	return m
}

func checkExpiry(m *pb.Mutation) error {
	if _, hasLifetime := m.Expiry.(*pb.Mutation_ExpireAfterMs); hasLifetime && m.GetExpireAfterMs() == 0 {
		return errorf(ErrInvalid, "ExpireAfter(0) gives a key no life: use NeverExpire to keep it, or delete it")
	}
	if m.GetExpiresAtMs() != 0 && m.GetPut() == nil {
		return errorf(ErrInvalid, "only a put takes ExpireAt: use ExpireAfter")
	}
	return nil
}

func putMutation(keyspace *pb.KeyspaceId, key string, value []byte, expiry []Expiry) *pb.Mutation {
	put := &pb.Mutation_Put{Key: []byte(key), Value: bytes.Clone(value)}
	return withExpiry(&pb.Mutation{Keyspace: keyspace, Operation: &pb.Mutation_Put_{Put: put}}, expiry)
}

func deleteMutation(keyspace *pb.KeyspaceId, key string) *pb.Mutation {
	return &pb.Mutation{Keyspace: keyspace, Operation: &pb.Mutation_Delete_{Delete: &pb.Mutation_Delete{Key: []byte(key)}}}
}

func deleteRangeMutation(keyspace *pb.KeyspaceId, keys Range) *pb.Mutation {
	return &pb.Mutation{Keyspace: keyspace, Operation: &pb.Mutation_DeleteRange{DeleteRange: keys.message()}}
}

func addMutation(keyspace *pb.KeyspaceId, key string, delta int64, expiry []Expiry) *pb.Mutation {
	add := &pb.Mutation_Add{Key: []byte(key), Delta: delta}
	return withExpiry(&pb.Mutation{Keyspace: keyspace, Operation: &pb.Mutation_Add_{Add: add}}, expiry)
}

func appendMutation(keyspace *pb.KeyspaceId, key string, suffix []byte, expiry []Expiry) *pb.Mutation {
	operation := &pb.Mutation_Append{Key: []byte(key), Value: bytes.Clone(suffix)}
	return withExpiry(&pb.Mutation{Keyspace: keyspace, Operation: &pb.Mutation_Append_{Append: operation}}, expiry)
}

// keyAndValue returns the bounds of a range delete.
func keyAndValue(m *pb.Mutation) (key, value []byte) {
	switch operation := m.Operation.(type) {
	case *pb.Mutation_Put_:
		return operation.Put.GetKey(), operation.Put.GetValue()
	case *pb.Mutation_Delete_:
		return operation.Delete.GetKey(), nil
	case *pb.Mutation_Add_:
		return operation.Add.GetKey(), nil
	case *pb.Mutation_Append_:
		return operation.Append.GetKey(), operation.Append.GetValue()
	}
	return m.GetDeleteRange().GetStart(), m.GetDeleteRange().GetEnd()
}

func commitOf(mutations ...*pb.Mutation) *pb.CommitRequest {
	return &pb.CommitRequest{Mutations: mutations}
}

func (c *client) commit(ctx context.Context, request *pb.CommitRequest) error {
	_, err := c.commitForSums(ctx, request)
	return err
}

func (c *client) commitForSums(ctx context.Context, request *pb.CommitRequest) ([]int64, error) {
	const framingBytes = 48
	size := framingBytes * len(request.ReleaseSnapshots)
	for _, m := range request.Mutations {
		if err := checkExpiry(m); err != nil {
			return nil, err
		}
		key, value := keyAndValue(m)
		size += framingBytes + len(m.Keyspace.Name) + len(key) + len(value)
	}
	for _, reads := range request.ReadSets {
		for _, check := range reads.Checks {
			size += spanBytes(check.Span)
		}
	}
	return c.writeForSums(ctx, request, size)
}
