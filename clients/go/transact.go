// SPDX-License-Identifier: Apache-2.0

// Runs a transaction again after conflicts, and decides which keys it then holds
// (docs/reference/protocol.md, "Transactions").

package firn

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	pb "firn.example/firn/firnv1"
)

// Transact runs the function in a transaction, and commits that if the function returns nil. Any
// other result discards the writes, and is returned as it is.
//
// The function runs again after a conflict or a lost snapshot, so it must have no other effects than
// through tx. After two conflicts, the cluster makes other writers of the same keys wait, so a
// transaction finishes under any contention. Transact never repeats a commit that may be applied.
//
// The function must not change what it reads through the DB itself. Such a transaction conflicts
// with itself, and fails with [ErrConflict] after about half a minute.
func (k *Keyspace) Transact(ctx context.Context, body func(tx *Tx) error) error {
	var plan holdPlan
	for losses := 0; ; {
		tx := k.newTx()
		tx.isManaged = true
		tx.view.hold, tx.view.holdLimit = plan.hold(), plan.limit
		hasConflicted, runTime, err := tx.run(ctx, body)
		switch {
		case err == nil:
			return nil
		case hasConflicted:
			if !plan.noteConflict(tx.transaction, runTime) {
				return errorf(ErrConflict, "the transaction keeps conflicting, even with other writers held "+
					"back: its function must not wait for a write to the keys that it reads")
			}
		case tx.view.wasLost() && losses < lostSnapshotsMax && !errors.Is(err, ErrUnknownOutcome):
			losses++
		default:
			return err
		}
	}
}

// run also returns the time from the first read to the commit.
func (tx *Tx) run(ctx context.Context, body func(tx *Tx) error) (hasConflicted bool, runTime time.Duration, err error) {
	defer tx.Rollback()
	if ctx.Err() != nil {
		return false, 0, tx.view.client.explainEnd(ctx, nil, 0)
	}
	if err := body(tx); err != nil {
		return false, 0, err
	}
	runTime = tx.view.age()
	err = tx.commit(ctx)
	return errors.Is(err, ErrConflict), runTime, err
}

// A holdPlan has the keys that the failed attempts of one transaction have used.
type holdPlan struct {
	conflicts int
	timeouts  int // Attempts that have outlasted their hold.
	limit     time.Duration
	keyspaces map[uint32]*heldKeyspace
}

type heldKeyspace struct {
	id     *pb.KeyspaceId
	keys   map[string]bool // Each is named on its own, so that the leader checks its expiry.
	ranges map[Range]bool
	bytes  int
}

const (
	optimisticAttempts = 2
	// A function that still conflicts after so many attempts uses other keys each time.
	narrowAttempts = 8
	// The limit doubles with each, so these take half a minute if the function waits for its own hold.
	holdTimeoutsMax = 5
	// The leader has little memory for holds, so beyond this one range stands for all keys of a keyspace.
	holdBytesMax = 128 << 10
)

// noteConflict reports whether another attempt can succeed.
func (p *holdPlan) noteConflict(t *transaction, runTime time.Duration) bool {
	if t.view.hold != nil && runTime >= p.limit*9/10 { // The grant came before the first read's response.
		p.timeouts++
	}
	p.conflicts++
	p.limit = max(p.limit, holdTimeout, 2*runTime)
	if p.keyspaces == nil {
		p.keyspaces = map[uint32]*heldKeyspace{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for number, used := range t.spaces {
		if p.keyspaces[number] == nil {
			p.keyspaces[number] = &heldKeyspace{id: used.id, keys: map[string]bool{}, ranges: map[Range]bool{}}
		}
		p.keyspaces[number].add(used)
	}
	return p.timeouts < holdTimeoutsMax
}

// add takes all that a scan has wanted, because the next attempt may read further.
func (h *heldKeyspace) add(used *usedKeyspace) {
	const spanBytes = 64
	addKey := func(key string, _ *ownWrite) bool {
		if !h.keys[key] {
			h.keys[key], h.bytes = true, h.bytes+spanBytes+len(h.id.Name)+2*len(key)
		}
		return true
	}
	addRange := func(_ string, keys Range) bool {
		if !h.ranges[keys] {
			h.ranges[keys], h.bytes = true, h.bytes+spanBytes+len(h.id.Name)+len(keys.start)+len(keys.end)
		}
		return true
	}
	for key := range used.keys {
		addKey(key, nil)
	}
	for _, scan := range used.scans {
		addRange("", scan.wanted)
	}
	used.writes.byKey.Scan(addKey)
	used.writes.deleted.Scan(addRange)
}

// hold returns nil for an optimistic attempt.
func (p *holdPlan) hold() *pb.Hold {
	if p.conflicts < optimisticAttempts {
		return nil
	}
	hold := &pb.Hold{Id: 1 + rand.Uint64N(math.MaxUint64-1), TimeoutMs: uint32(milliseconds(holdTimeout))}
	for _, held := range p.keyspaces {
		isSmall := held.bytes <= holdBytesMax/len(p.keyspaces)
		if p.conflicts >= narrowAttempts {
			hold.Spans = append(hold.Spans, All().span(held.id))
		} else if !isSmall {
			hold.Spans = append(hold.Spans, held.extent().span(held.id))
		}
		if isSmall {
			for key := range held.keys {
				hold.Spans = append(hold.Spans, keySpan(held.id, key))
			}
			for keys := range held.ranges {
				hold.Spans = append(hold.Spans, keys.span(held.id))
			}
		}
	}
	return hold
}

func (h *heldKeyspace) extent() (all Range) {
	include := func(keys Range) {
		if all.isEmpty() {
			all = keys
		}
		all = all.join(keys)
	}
	for key := range h.keys {
		include(Only(key))
	}
	for keys := range h.ranges {
		include(keys)
	}
	return all
}
