// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"errors"
	"iter"
	"time"

	pb "firn.example/firn/firnv1"
)

// A Keyspace is a separate set of keys in a database. It is safe for concurrent use, and needs no
// close. Batches, snapshots and transactions can span several keyspaces; see their method In.
//
// Each read sees every write that was acknowledged before the call. Each write is on the disks of a
// majority of the members when it returns.
type Keyspace struct {
	client *client
	id     *pb.KeyspaceId
}

// An Entry is a key with its value. The caller owns the value.
type Entry struct {
	Key   string
	Value []byte
	// Revision is that of the last write to the key. Every write to a cluster has a higher revision
	// than all before it.
	Revision uint64
	// Expires is by the cluster's clock. It is zero if the key never expires.
	Expires time.Time
}

func entryOf(stored *pb.Entry) Entry {
	return Entry{string(stored.Key), present(stored.Value), stored.Revision, timeOf(stored.ExpiresAtMs)}
}

// present keeps an empty value apart from a missing one.
func present(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

// Name returns "" for the default keyspace.
func (k *Keyspace) Name() string { return string(k.id.Name) }

// Get returns the key's value, or [ErrNotFound].
func (k *Keyspace) Get(ctx context.Context, key string) ([]byte, error) {
	entry, err := k.GetEntry(ctx, key)
	return entry.Value, err
}

// GetEntry is like Get, but also returns the key's revision and expiry.
func (k *Keyspace) GetEntry(ctx context.Context, key string) (Entry, error) {
	response, err := k.client.read(ctx, &pb.ReadRequest{Queries: []*pb.Query{{Span: keySpan(k.id, key)}}})
	if err != nil {
		return Entry{}, err
	}
	if entries := response.Results[0].Entries; len(entries) > 0 {
		return Entry{key, present(entries[0].Value), entries[0].Revision, timeOf(entries[0].ExpiresAtMs)}, nil
	}
	return Entry{}, ErrNotFound
}

// MultiGet returns a value for each key, all from one state of the database. The value of a missing
// key is nil, and an empty value is not.
func (k *Keyspace) MultiGet(ctx context.Context, keys ...string) ([][]byte, error) {
	return onNewView(k.client, func(v *view) ([][]byte, error) { return valuesOf(v.multiGet(ctx, k.id, keys)) })
}

// Count returns the number of keys in the range. The cluster reads them all.
func (k *Keyspace) Count(ctx context.Context, keys Range) (int, error) {
	return onNewView(k.client, func(v *view) (int, error) { return v.count(ctx, k.id, keys) })
}

// Scan returns the entries of the range in the order of their keys, all from the state in which the
// loop began. It fetches them in pages, and ends after its first error:
//
//	for entry, err := range db.Scan(ctx, firn.Prefix("eu/")) {
//		if err != nil {
//			return err
//		}
//		…
//	}
//
// After [ErrSnapshotLost], you can go on in a newer state with [Range.After].
func (k *Keyspace) Scan(ctx context.Context, keys Range, options ...ScanOption) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		v := newView(k.client, forOneJob)
		defer v.close()
		v.scan(ctx, k.id, keys, scanSettingsOf(options))(yield)
	}
}

// Revision returns the revision of the cluster's last write, in any keyspace.
func (k *Keyspace) Revision(ctx context.Context) (uint64, error) {
	response, err := k.client.read(ctx, &pb.ReadRequest{})
	return response.GetPoint().GetRevision(), err
}

// Put sets the key's value. Without an expiry, the keyspace's default applies.
func (k *Keyspace) Put(ctx context.Context, key string, value []byte, expiry ...Expiry) error {
	return k.client.commit(ctx, commitOf(putMutation(k.id, key, value, expiry)))
}

// Delete succeeds also if the key is missing.
func (k *Keyspace) Delete(ctx context.Context, key string) error {
	return k.client.commit(ctx, commitOf(deleteMutation(k.id, key)))
}

// DeleteRange deletes all keys of the range at once. Its cost does not grow with their number.
func (k *Keyspace) DeleteRange(ctx context.Context, keys Range) error {
	return k.client.commit(ctx, commitOf(deleteRangeMutation(k.id, keys)))
}

// Add adds to a counter, which is a 64-bit integer in decimal text, perhaps with a + or with white
// space around it. A missing key counts as 0, and only then does the expiry apply. If the value is
// anything else, or the sum would overflow, Add fails with [ErrInvalid] and changes nothing. A batch
// or a transaction then fails as a whole. Concurrent adds never conflict.
func (k *Keyspace) Add(ctx context.Context, key string, delta int64, expiry ...Expiry) error {
	return k.client.commit(ctx, commitOf(addMutation(k.id, key, delta, expiry)))
}

// Increment is like [Keyspace.Add], and returns the sum. The user needs read access to the key. It
// fails with [errors.ErrUnsupported] while the cluster has a member of release 0.6.0.
func (k *Keyspace) Increment(ctx context.Context, key string, delta int64, expiry ...Expiry) (int64, error) {
	increment := addMutation(k.id, key, delta, expiry)
	increment.GetAdd().ReturnSum = true
	sums, err := k.client.commitForSums(ctx, commitOf(increment))
	if details, hasDetails := errors.AsType[*Error](err); hasDetails && details.kind == errors.ErrUnsupported {
		return 0, &Error{Cause: details.Cause, kind: details.kind, message: details.message +
			"; until every member is upgraded, replace the increment by an add and a get in a transaction"}
	} else if err != nil {
		return 0, err
	} else if len(sums) != 1 {
		return 0, malformedError("the increment was applied, but its sum is missing")
	}
	return sums[0], nil
}

// Append extends the key's value without reading it. The expiry applies only if the key is missing.
func (k *Keyspace) Append(ctx context.Context, key string, suffix []byte, expiry ...Expiry) error {
	return k.client.commit(ctx, commitOf(appendMutation(k.id, key, suffix, expiry)))
}

// onNewView starts the job again if it loses its snapshot, of which its caller knows nothing.
func onNewView[T any](c *client, job func(*view) (T, error)) (T, error) {
	for losses := 0; ; losses++ {
		v := newView(c, forOneJob)
		result, err := job(v)
		v.close()
		if !errors.Is(err, ErrSnapshotLost) || losses == lostSnapshotsMax {
			return result, err
		}
	}
}

// checkSameDatabase panics, because only a mistake in the program mixes two databases.
func (c *client) checkSameDatabase(other *Keyspace) {
	if other.client != c {
		panic("firn: the keyspace belongs to another DB")
	}
}
