// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"iter"

	pb "firn.example/firn/firnv1"
)

// A Snapshot reads one state of the database, in which no key expires. It is safe for concurrent
// use. It keeps old values on the cluster's disks, so close it.
//
// One member holds the snapshot. Reads fail with [ErrSnapshotLost] if that member fails, or after
// an hour without a read.
type Snapshot struct {
	view     *view
	keyspace *pb.KeyspaceId
	revision uint64
}

// Snapshot returns the current state of the whole database, as seen from this keyspace. The context
// covers only this call.
func (k *Keyspace) Snapshot(ctx context.Context) (*Snapshot, error) {
	v := newView(k.client, forManyJobs)
	response, err := v.read(ctx, &pb.ReadRequest{}, true)
	if err != nil {
		return nil, err
	}
	return &Snapshot{v, k.id, response.Point.Revision}, nil
}

// In returns the same snapshot, as seen from another keyspace of its database.
func (s *Snapshot) In(keyspace *Keyspace) *Snapshot {
	s.view.client.checkSameDatabase(keyspace)
	return &Snapshot{s.view, keyspace.id, s.revision}
}

// Revision is that of the last write in the snapshot. [Keyspace.Changes] continues there.
func (s *Snapshot) Revision() uint64 { return s.revision }

// Get is like [Keyspace.Get].
func (s *Snapshot) Get(ctx context.Context, key string) ([]byte, error) {
	entry, err := s.GetEntry(ctx, key)
	return entry.Value, err
}

// GetEntry is like [Keyspace.GetEntry].
func (s *Snapshot) GetEntry(ctx context.Context, key string) (Entry, error) {
	return onlyEntryOf(s.view.multiGet(ctx, s.keyspace, []string{key}))
}

// MultiGet is like [Keyspace.MultiGet].
func (s *Snapshot) MultiGet(ctx context.Context, keys ...string) ([][]byte, error) {
	return valuesOf(s.view.multiGet(ctx, s.keyspace, keys))
}

// Count is like [Keyspace.Count].
func (s *Snapshot) Count(ctx context.Context, keys Range) (int, error) {
	return s.view.count(ctx, s.keyspace, keys)
}

// Scan is like [Keyspace.Scan].
func (s *Snapshot) Scan(ctx context.Context, keys Range, options ...ScanOption) iter.Seq2[Entry, error] {
	return s.view.scan(ctx, s.keyspace, keys, scanSettingsOf(options))
}

// Close releases the snapshot in all its keyspaces. It does not wait, and always returns nil.
func (s *Snapshot) Close() error {
	s.view.close()
	return nil
}
