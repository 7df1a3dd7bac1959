// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "firn.example/firn/firnv1"
)

// The kinds of Go for the failures of the shared table.
var kindsOfFailures = map[string]error{
	"invalid request": ErrInvalid, "refused": ErrInvalid, "unknown outcome": ErrUnknownOutcome,
	"unavailable": ErrUnavailable, "server failure": ErrServer, "conflict": ErrConflict,
	"not found": ErrNoKeyspace, "scan expired": ErrSnapshotLost,
}

// Where Go differs from that table on purpose, by cause and effect. An empty retry is the table's.
var ownDecisions = map[string]struct {
	retry string
	kind  error
}{
	// Go has finer kinds of errors.
	"UNKNOWN_METHOD NOT_APPLIED":        {"", errors.ErrUnsupported},
	"UNSUPPORTED NOT_APPLIED":           {"", errors.ErrUnsupported},
	"CLUSTER_LEVEL_TOO_LOW NOT_APPLIED": {"", errors.ErrUnsupported},
	"NO_IDENTITY NOT_APPLIED":           {"", ErrPermission},
	"INVALID_TOKEN NOT_APPLIED":         {"", ErrPermission},
	"LOGIN_FAILED NOT_APPLIED":          {"", ErrPermission},
	"PERMISSION_DENIED NOT_APPLIED":     {"", ErrPermission},
	"NO_SPACE NOT_APPLIED":              {"", ErrNoSpace},
	"CHANGES_LOST NOT_APPLIED":          {"", ErrChangesLost},
	"CLOCKS_DISAGREE NEVER_APPLIED":     {"", ErrUnavailable},
	// No attempt was applied, so a new request ID is safe.
	"SESSION_EXPIRED NOT_APPLIED":  {"same", ErrUnavailable},
	"RESULT_FORGOTTEN NOT_APPLIED": {"same", ErrUnavailable},
	"NOT_RUN NEVER_APPLIED":        {"same", ErrUnavailable},
	// Another member has its own files, and the request ID keeps the retry safe.
	"DATA_CORRUPT POSSIBLY_APPLIED": {"next", ErrUnknownOutcome},
}

// failEveryCommit returns where a write is sent again, and its error. Fences fail in the same way.
func failEveryCommit(t *fakeNetwork, fault error) (retry string, err error) {
	db := t.open(allMembers + "?timeout=300ms")
	began := time.Now()
	t.intercept(func(k *fakeCall) error {
		switch {
		case k.method != "Commit":
			return k.run()
		case fault == keysHeld && time.Since(began) > time.Second: // A hold extends the timeout.
			return fakeFailure{codes.ResourceExhausted, "OVERLOADED", "BUSY", "NOT_APPLIED"}
		}
		return fault
	})
	t.change(func() { t.db1.roundTrip, t.db2.roundTrip, t.db3.roundTrip = 0, 0, 0 }) // The timeout cuts no attempt short.
	err = t.add(db, "a")
	switch attempts := slices.DeleteFunc(t.takeCalls("Commit"), (*fakeCall).isFence); {
	case len(attempts) == 1:
		return "no", err
	case attempts[0].member == attempts[1].member:
		return "same", err
	}
	return "next", err
}

func TestWriteMeetsEachFailureAsTheSharedTableSays(t *testing.T) {
	used := map[string]bool{}
	for row := range strings.Lines(readShared(t, "src/client/calls/testdata/failures.txt")) {
		if strings.HasPrefix(row, "#") {
			continue
		}
		cells := strings.Split(row, "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		fault := fakeFailure{reason: cells[1], cause: cells[2], effect: cells[3]}
		if err := fault.code.UnmarshalJSON([]byte(strconv.Quote(cells[0]))); err != nil {
			t.Fatal(err)
		}
		name, wantRetry, wantKind := fault.cause+" "+fault.effect, cells[4], kindsOfFailures[cells[5]]
		if own, differs := ownDecisions[name]; differs {
			if used[name], wantKind = true, own.kind; own.retry != "" {
				wantRetry = own.retry
			}
		}
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *fakeNetwork) {
				retry, err := failEveryCommit(t, fault)
				if t.wantError(err, wantKind); retry != wantRetry {
					t.Errorf("the retry is %q, want %q", retry, wantRetry)
				}
				_, isKnown := pb.Cause_value["CAUSE_"+fault.cause]
				if cause := err.(*Error).Cause; isKnown && wantKind != ErrUnknownOutcome && fault != keysHeld && cause != "CAUSE_"+fault.cause {
					t.Errorf("the cause is %q", cause)
				}
			})
		})
	}
	if len(used) != len(ownDecisions) {
		t.Errorf("the table has only these of Go's own decisions: %v", used)
	}
}

// Go reads no message. So this takes the place of the table's rows for servers without causes.
func TestOnlyAStatusThatBlamesTheRequestProvesAWriteUnapplied(t *testing.T) {
	proofs := []codes.Code{codes.InvalidArgument, codes.Unimplemented, codes.PermissionDenied, codes.Unauthenticated}
	for code := codes.Canceled; code <= codes.Unauthenticated; code++ {
		inBubble(t, func(t *fakeNetwork) {
			_, err := failEveryCommit(t, status.Error(code, "from a proxy"))
			if err == nil || errors.Is(err, ErrUnknownOutcome) == slices.Contains(proofs, code) {
				t.Errorf("%v: %v", code, err)
			}
		})
	}
}

func TestWaitsGrowUpToALimit(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		failure failure
		age     time.Duration
		want    []time.Duration // With the most jitter, for attempts of 10 ms.
	}{
		{failure{code: codes.Unavailable}, time.Second, []time.Duration{20 * ms, 40 * ms, 80 * ms, 100 * ms, 100 * ms}},
		{failure{code: codes.Unavailable}, time.Minute, []time.Duration{20 * ms, 40 * ms, 80 * ms, 160 * ms, 320 * ms, 500 * ms, 500 * ms}},
		{failure{code: codes.ResourceExhausted, retryAfter: time.Second}, 0, []time.Duration{1020 * ms, 1040 * ms}},
		{failure{code: codes.Unauthenticated}, 0, []time.Duration{0, 20 * ms, 40 * ms}},
		{failure{cause: pb.Cause_CAUSE_NOT_RUN}, 0, []time.Duration{0, 20 * ms}},
		{failure{cause: pb.Cause_CAUSE_KEYS_HELD}, 0, []time.Duration{40 * ms, 40 * ms}},
	} {
		var h history
		for i, want := range c.want {
			if wait, retries := h.next(&c.failure, 10*ms, c.age, 1); wait != want || !retries {
				t.Errorf("%#v: wait %d is %v (%v), want %v", c.failure, i+1, wait, retries, want)
			}
		}
	}
}
