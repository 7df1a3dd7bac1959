// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// These are the kinds of errors. A feature that the client or the cluster lacks fails with
// [errors.ErrUnsupported].
var (
	// ErrNotFound says that the key is missing or has expired. It is never wrapped.
	ErrNotFound = errors.New("key not found")
	// ErrInvalid says that an argument is malformed or above a limit. A retry would fail too.
	ErrInvalid = errors.New("invalid argument")
	// ErrPermission says that the login has failed, or that the user lacks access.
	ErrPermission = errors.New("access denied")
	// ErrReadOnly says that the database was opened with [ReadOnly].
	ErrReadOnly = errors.New("read-only")
	// ErrClosed says that the database or the snapshot is closed, or that the transaction has ended.
	ErrClosed = errors.New("closed")
	// ErrConflict says that a key which the transaction has read has changed. Run it again.
	ErrConflict = errors.New("conflict")
	// ErrUnavailable says that the cluster has not served the call within the URL's timeout.
	// Nothing was written. Retry later.
	ErrUnavailable = errors.New("unavailable")
	// ErrUnknownOutcome says that a write may have been applied, or may still be. Before you repeat
	// it, pass its [Error.WriteID] to [DB.Settle], or read its keys through the same [DB].
	ErrUnknownOutcome = errors.New("unknown outcome")
	// ErrSnapshotLost says that the member which held a snapshot, a scan or a transaction has
	// failed or discarded it. Start a new one.
	ErrSnapshotLost = errors.New("snapshot lost")
	// ErrNoKeyspace says that the keyspace is missing or was dropped.
	ErrNoKeyspace = errors.New("no such keyspace")
	// ErrChangesLost says that the cluster does not keep the changes after a revision. Check that
	// it keeps any, with [KeepChanges]. Then copy the keys from a [Snapshot], and continue at its revision.
	ErrChangesLost = errors.New("changes lost")
	// ErrNoSpace says that the cluster's disks are full. Free some space, and retry.
	ErrNoSpace = errors.New("no space")
	// ErrServer says that a member's files are corrupt or its response is malformed. Check its log.
	ErrServer = errors.New("server failure")
)

// An Error has the details of a failed call. Get it with [errors.AsType].
type Error struct {
	// Cause is the member's name for the failure, such as "CAUSE_KEY_TOO_LARGE", or is empty.
	Cause string
	// WriteID names the write if the error matches [ErrUnknownOutcome]. See [DB.Settle].
	WriteID string

	kind    error
	also    error // The context's error, if its end has caused an unknown outcome.
	message string
}

func (e *Error) Error() string { return fmt.Sprintf("firn: %v: %s", e.kind, e.message) }

// Unwrap returns the kinds that the error matches.
func (e *Error) Unwrap() []error {
	if e.also != nil {
		return []error{e.kind, e.also}
	}
	return []error{e.kind}
}

func errorf(kind error, format string, arguments ...any) *Error {
	return &Error{kind: kind, message: fmt.Sprintf(format, arguments...)}
}

// reasonOf returns an error's text for use in that of another.
func reasonOf(err error) string { return strings.TrimPrefix(err.Error(), "firn: ") }

// contextError matches both ctx.Err() and the context's cause.
func contextError(ctx context.Context) error {
	if err, cause := ctx.Err(), context.Cause(ctx); err != nil && cause != err {
		return fmt.Errorf("%w (%w)", err, cause)
	}
	return ctx.Err()
}

func closedError() error { return errorf(ErrClosed, "the database is closed") }

func malformedError(what string) error {
	return errorf(ErrServer, "a member has sent a malformed response: %s", what)
}

func unknownOutcomeError(id writeID, reason string) *Error {
	err := errorf(ErrUnknownOutcome, "%s; the write may or may not be applied, even later: before "+
		"you repeat it, settle it by its ID %v, or read through this DB", reason, id)
	err.WriteID = id.String()
	return err
}
