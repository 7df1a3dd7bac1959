// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"errors"
	"iter"
	"strconv"
	"time"

	pb "firn.example/firn/firnv1"
)

// A ChangeKind says which write a [Change] reports.
type ChangeKind int

// Later releases may add kinds.
const (
	ChangePut ChangeKind = iota + 1
	ChangeDelete
	ChangeDeleteRange
	ChangeAdd
	ChangeAppend
	// ChangeProgress is no write, and has only a revision. See [Progress].
	ChangeProgress
)

func (k ChangeKind) String() string {
	if k < ChangePut || k > ChangeProgress {
		return "ChangeKind(" + strconv.Itoa(int(k)) + ")"
	}
	return [...]string{"put", "delete", "delete_range", "add", "append", "progress"}[k-ChangePut]
}

// A Change is one write. No change reports that a key has expired; each says when its key does.
type Change struct {
	Kind ChangeKind
	// Revision is the change's own. Pass it as `after` to continue with the next change.
	Revision uint64
	Keyspace string // It is "" for the default keyspace.
	Key      string
	Value    []byte // That of a put, or what was appended.
	Delta    int64  // That of an add.
	Range    Range  // That of a range delete, within the range that you follow.
	// Time is that of the commit, by the cluster's clock.
	Time time.Time
	// Expires is zero for never. An add or an append keeps the expiry of its key instead, unless the
	// key is missing or has expired by Time.
	Expires time.Time
	// EndsCommit is set for the last change that you get of each commit. A copy of the keys is
	// consistent after each such change.
	EndsCommit bool
}

// A ChangesOption changes what a loop over changes returns.
type ChangesOption func(*changesSettings)

type changesSettings struct{ reportsProgress bool }

// Progress adds a change of the kind [ChangeProgress] whenever the loop has had all changes so far,
// and every few seconds while it waits. Break there to read changes without waiting. Or store its
// revision, so that a restart after a long quiet time needs no changes that the cluster has dropped.
func Progress() ChangesOption { return func(s *changesSettings) { s.reportsProgress = true } }

// Changes returns the writes to the range after a revision, in order, and then waits for more. Get
// the revision from [Snapshot.Revision], [Keyspace.Revision] or an earlier change. The cluster
// must keep its changes; see [KeepChanges].
//
// The loop has each change once, also if its member fails. It ends only with an error:
//
//   - That of the context, or [ErrClosed].
//   - [ErrUnavailable] after an outage that outlasts the URL's timeout. Call again with the last revision.
//   - [ErrChangesLost] if a change is no longer kept, or the cluster was restored.
//   - [ErrNoKeyspace] after the range delete that reports the drop of the keyspace.
//
// A slow loop delays no writer, and takes bounded memory.
func (k *Keyspace) Changes(ctx context.Context, after uint64, keys Range, options ...ChangesOption) iter.Seq2[Change, error] {
	return k.client.changes(ctx, after, keys.span(k.id), options)
}

// AllChanges is like [Keyspace.Changes], but has the writes to all keyspaces. The user needs read
// access to all of them.
func (db *DB) AllChanges(ctx context.Context, after uint64, options ...ChangesOption) iter.Seq2[Change, error] {
	return db.client.changes(ctx, after, nil, options)
}

func (c *client) changes(ctx context.Context, after uint64, span *pb.Span, options []ChangesOption) iter.Seq2[Change, error] {
	var s changesSettings
	for _, option := range options {
		option(&s)
	}
	return func(yield func(Change, error) bool) {
		f := &feed{client: c, span: span, revision: after}
		defer f.drop()
		for {
			page, err := f.next(ctx)
			if err != nil {
				yield(Change{}, err)
				return
			}
			for _, each := range page.Changes {
				if change, err := changeOf(each); !yield(change, err) || err != nil {
					return
				}
			}
			if s.reportsProgress && !page.HasMore && !yield(Change{Kind: ChangeProgress, Revision: page.Revision}, nil) {
				return
			}
		}
	}
}

func changeOf(message *pb.Change) (Change, error) {
	m := message.GetMutation()
	if m.GetOperation() == nil {
		return Change{}, errorf(errors.ErrUnsupported, "change %d is of a newer kind: upgrade the client", message.Revision)
	}
	key, value := keyAndValue(m)
	change := Change{Revision: message.Revision, Keyspace: string(m.Keyspace.GetName()), Key: string(key),
		Time: timeOf(message.TimeMs), Expires: timeOf(m.GetExpiresAtMs()), EndsCommit: message.EndsCommit}
	if lifetime := m.GetExpireAfterMs(); lifetime != 0 {
		change.Expires = timeOf(message.TimeMs + min(lifetime, 1<<62))
	}
	switch operation := m.Operation.(type) {
	case *pb.Mutation_Put_:
		change.Kind, change.Value = ChangePut, present(value)
	case *pb.Mutation_Delete_:
		change.Kind = ChangeDelete
	case *pb.Mutation_DeleteRange:
		change.Kind, change.Key, change.Range = ChangeDeleteRange, "", rangeOf(operation.DeleteRange)
	case *pb.Mutation_Add_:
		change.Kind, change.Delta = ChangeAdd, operation.Add.GetDelta()
	case *pb.Mutation_Append_:
		change.Kind, change.Value = ChangeAppend, present(value)
	}
	return change, nil
}
