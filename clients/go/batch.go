// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"slices"

	pb "firn.example/firn/firnv1"
)

// A Batch collects writes, and applies all of them or none, in order. Its methods are those of a
// [Keyspace], and copy their arguments. It is not safe for concurrent use.
type Batch struct {
	keyspace  *Keyspace
	mutations *[]*pb.Mutation
}

// NewBatch returns an empty batch for this keyspace.
func (k *Keyspace) NewBatch() *Batch { return &Batch{k, new([]*pb.Mutation)} }

// In returns the same batch, as seen from another keyspace of its database.
func (b *Batch) In(keyspace *Keyspace) *Batch {
	b.keyspace.client.checkSameDatabase(keyspace)
	return &Batch{keyspace, b.mutations}
}

// Put is like [Keyspace.Put].
func (b *Batch) Put(key string, value []byte, expiry ...Expiry) {
	b.add(putMutation(b.keyspace.id, key, value, expiry))
}

// Delete is like [Keyspace.Delete].
func (b *Batch) Delete(key string) { b.add(deleteMutation(b.keyspace.id, key)) }

// DeleteRange is like [Keyspace.DeleteRange].
func (b *Batch) DeleteRange(keys Range) { b.add(deleteRangeMutation(b.keyspace.id, keys)) }

// Add is like [Keyspace.Add].
func (b *Batch) Add(key string, delta int64, expiry ...Expiry) {
	b.add(addMutation(b.keyspace.id, key, delta, expiry))
}

// Append is like [Keyspace.Append].
func (b *Batch) Append(key string, suffix []byte, expiry ...Expiry) {
	b.add(appendMutation(b.keyspace.id, key, suffix, expiry))
}

func (b *Batch) add(m *pb.Mutation) { *b.mutations = append(*b.mutations, m) }

// Len returns the number of writes in all keyspaces.
func (b *Batch) Len() int { return len(*b.mutations) }

// Commit applies the writes, and then empties the batch. After an error, the batch keeps them.
func (b *Batch) Commit(ctx context.Context) error {
	c := b.keyspace.client
	if b.Len() == 0 {
		return c.checkWritable()
	}
	err := c.commit(ctx, commitOf(slices.Clip(*b.mutations)...))
	if err == nil {
		*b.mutations = nil
	}
	return err
}
