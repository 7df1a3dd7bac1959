// SPDX-License-Identifier: Apache-2.0

// The failure of one attempt, and what it means (docs/reference/protocol.md, "Failures").

package firn

import (
	"errors"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "firn.example/firn/firnv1"
)

// A failure never reaches the user. The retry loop turns the last one into an [Error].
type failure struct {
	address    string
	code       codes.Code
	message    string
	reason     pb.ErrorDetail_Reason
	cause      pb.Cause // Unspecified if the node sent none, or one that this release does not know.
	effect     pb.Effect
	retryAfter time.Duration
	isTimeout  bool // The client has abandoned the attempt because it took too long.
}

func (f *failure) Error() string {
	if f.address == "" {
		return f.message
	}
	return f.address + ": " + f.message
}

// withEffect returns a copy, because the operations of a call share their failure.
func (f *failure) withEffect(effect pb.Effect) *failure {
	changed := *f
	changed.effect = effect
	return &changed
}

func failureOfStatus(address string, err error, trailers metadata.MD) *failure {
	trailer := func(name string) string {
		if values := trailers[name]; len(values) > 0 {
			return values[0]
		}
		return ""
	}
	detail := &pb.ErrorDetail{
		Reason: pb.ErrorDetail_Reason(pb.ErrorDetail_Reason_value[trailer("firn-reason")]),
		Cause:  pb.Cause(pb.Cause_value[trailer("firn-cause")]),
		Effect: pb.Effect(pb.Effect_value[trailer("firn-effect")]),
	}
	detail.RetryAfterMs, _ = strconv.ParseUint(trailer("firn-retry-after-ms"), 10, 64)
	if detail.Effect == pb.Effect_EFFECT_UNSPECIFIED && trailer("firn-effect") != "" {
		detail.Effect = pb.Effect_EFFECT_POSSIBLY_APPLIED
	}
	s := status.Convert(err)
	return failureOfOutcome(address, &pb.Failure{Code: uint32(s.Code()), Message: s.Message(), Detail: detail})
}

// failureOfOutcome accepts nil, which stands for an outcome that this release does not know.
func failureOfOutcome(address string, outcome *pb.Failure) *failure {
	if outcome == nil {
		return &failure{address: address, code: codes.Unknown, message: "the response lacks the outcome"}
	}
	const retryAfterMsMax = 60_000
	detail := outcome.GetDetail()
	return &failure{
		address:    address,
		code:       codes.Code(outcome.Code),
		message:    outcome.Message,
		reason:     detail.GetReason(),
		cause:      detail.GetCause(),
		effect:     detail.GetEffect(),
		retryAfter: time.Duration(min(detail.GetRetryAfterMs(), retryAfterMsMax)) * time.Millisecond,
	}
}

type remedy int

const (
	giveUp       remedy = iota // A retry would fail in the same way.
	tryNextNode                // This node cannot serve now.
	backOff                    // The node is healthy but overloaded.
	keepPlace                  // Resend at once, to stay in the queue of a hold.
	sendAlone                  // The commit was left out of its Exchange.
	renewToken                 // Log in again.
	renewSession               // Use a new session, unless an attempt in the old one may be applied.
)

// diagnose returns what to do, and the kind of the error if the call gives up. It decides by the
// cause, and otherwise by the reason and the status, which is all that a proxy or a newer node may
// leave to go by.
func (f *failure) diagnose() (remedy, error) {
	switch f.cause {
	case pb.Cause_CAUSE_KEYS_HELD:
		return keepPlace, ErrUnavailable
	case pb.Cause_CAUSE_NOT_RUN:
		return sendAlone, ErrUnavailable
	case pb.Cause_CAUSE_OTHER_CLUSTER:
		return tryNextNode, ErrUnavailable
	case pb.Cause_CAUSE_NO_SPACE:
		return backOff, ErrNoSpace
	case pb.Cause_CAUSE_CLOCKS_DISAGREE:
		return giveUp, ErrUnavailable
	case pb.Cause_CAUSE_LOGIN_FAILED:
		return giveUp, ErrPermission
	case pb.Cause_CAUSE_UNSUPPORTED, pb.Cause_CAUSE_CLUSTER_LEVEL_TOO_LOW:
		return giveUp, errors.ErrUnsupported
	case pb.Cause_CAUSE_MESSAGE_TOO_LARGE, pb.Cause_CAUSE_METADATA_TOO_LARGE,
		pb.Cause_CAUSE_TOO_MANY_OPERATIONS, pb.Cause_CAUSE_RESPONSE_TOO_LARGE:
		return giveUp, ErrInvalid
	}
	switch f.reason {
	case pb.ErrorDetail_NOT_LEADER, pb.ErrorDetail_NO_LEADER, pb.ErrorDetail_DRAINING,
		pb.ErrorDetail_TOO_STALE, pb.ErrorDetail_OUTCOME_UNKNOWN, pb.ErrorDetail_NODE_STOPPED:
		return tryNextNode, ErrUnavailable
	case pb.ErrorDetail_SESSION_EXPIRED, pb.ErrorDetail_RESULT_FORGOTTEN:
		return renewSession, ErrUnavailable
	case pb.ErrorDetail_SNAPSHOT_LOST, pb.ErrorDetail_SCAN_EXPIRED:
		return giveUp, ErrSnapshotLost
	case pb.ErrorDetail_CHANGES_LOST:
		return giveUp, ErrChangesLost
	case pb.ErrorDetail_CONFLICT:
		return giveUp, ErrConflict
	case pb.ErrorDetail_KEYSPACE_NOT_FOUND:
		return giveUp, ErrNoKeyspace
	}
	switch f.code {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Internal, codes.Unknown:
		return tryNextNode, ErrUnavailable
	case codes.DataLoss, codes.NotFound: // A file on this node is corrupt or missing.
		return tryNextNode, ErrServer
	case codes.ResourceExhausted:
		return backOff, ErrUnavailable
	case codes.Unauthenticated:
		return renewToken, ErrPermission
	case codes.PermissionDenied:
		return giveUp, ErrPermission
	case codes.Unimplemented:
		return giveUp, errors.ErrUnsupported
	case codes.InvalidArgument, codes.OutOfRange, codes.FailedPrecondition:
		return giveUp, ErrInvalid
	}
	return giveUp, ErrServer
}

// mayBeApplied describes only this attempt. Without an effect, only a status that blames the
// request or its sender proves that nothing was applied.
func (f *failure) mayBeApplied() bool {
	switch f.effect {
	case pb.Effect_EFFECT_NOT_APPLIED, pb.Effect_EFFECT_NEVER_APPLIED:
		return false
	case pb.Effect_EFFECT_UNSPECIFIED:
		return f.code != codes.InvalidArgument && f.code != codes.Unimplemented &&
			f.code != codes.PermissionDenied && f.code != codes.Unauthenticated && !f.isFinal()
	}
	return true
}

// isFinal reports whether no attempt with the request's ID was applied, or ever will be.
func (f *failure) isFinal() bool {
	return f.effect == pb.Effect_EFFECT_NEVER_APPLIED || f.reason == pb.ErrorDetail_CONFLICT ||
		f.reason == pb.ErrorDetail_KEYSPACE_NOT_FOUND
}

// lacksMethod reports whether the member, its cluster's level or a proxy rules out a method that
// needs no permission of its own.
func (f *failure) lacksMethod() bool {
	return f.code == codes.Unimplemented || f.cause == pb.Cause_CAUSE_CLUSTER_LEVEL_TOO_LOW ||
		(f.code == codes.PermissionDenied && f.cause == pb.Cause_CAUSE_UNSPECIFIED)
}

func (f *failure) toError() *Error {
	_, kind := f.diagnose()
	err := errorf(kind, "%v", f)
	if f.cause != pb.Cause_CAUSE_UNSPECIFIED {
		err.Cause = f.cause.String()
	}
	if kind == ErrChangesLost {
		err.message += "; the option firn.KeepChanges makes the cluster keep later changes"
	}
	if f.code == codes.Unauthenticated {
		err.message += "; a URL takes user:password@ before its hosts, or the parameter token"
	}
	return err
}

// asFailure returns nil if the error is none, or is already final.
func asFailure(err error) *failure {
	f, _ := err.(*failure)
	return f
}
