// SPDX-License-Identifier: Apache-2.0

// The token that the client's calls carry (docs/reference/protocol.md, "Authentication").

package firn

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "firn.example/firn/firnv1"
)

type login struct {
	user, password string // Without a user, the token never changes.

	mu      sync.Mutex
	token   string
	isValid bool
}

func (l *login) current() (token string, isValid bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.token, l.isValid || l.user == ""
}

// discard does nothing if another call has already replaced the token.
func (l *login) discard(token string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isValid = l.isValid && l.token != token
}

// token logs in on the route if that is necessary.
func (c *client) token(ctx context.Context, rt route) (string, error) {
	if token, isValid := c.login.current(); isValid {
		return token, nil
	}
	err := c.once(ctx, "login", rt, func(rt route) error {
		if _, isValid := c.login.current(); isValid {
			return nil
		}
		token, err := c.authenticate(rt)
		c.login.mu.Lock()
		defer c.login.mu.Unlock()
		c.login.token, c.login.isValid = token, err == nil
		return err
	})
	token, _ := c.login.current()
	return token, err
}

// authenticate encodes its messages by hand. They belong to etcd's API, and a program cannot
// register them twice, as it would if it also used etcd's client.
func (c *client) authenticate(rt route) (string, error) {
	const nameField, passwordField, tokenField = 1, 2, 2
	// It covers the hashing, and the two seconds by which a member delays logins after failed ones.
	const patience = 5 * time.Second
	fields := protowire.AppendTag(nil, nameField, protowire.BytesType)
	fields = protowire.AppendString(fields, c.login.user)
	fields = protowire.AppendTag(fields, passwordField, protowire.BytesType)
	fields = protowire.AppendString(fields, c.login.password)
	request, response := &emptypb.Empty{}, &emptypb.Empty{}
	request.ProtoReflect().SetUnknown(fields)

	err := c.invoke(c.ctx, attempt{route: rt, method: "/etcdserverpb.Auth/Authenticate", request: request,
		patience: patience}, response)
	switch f := asFailure(err); {
	case f != nil && f.cause == pb.Cause_CAUSE_USERS_DISABLED:
		return "", nil
	case f != nil && f.code == codes.InvalidArgument:
		return "", errorf(ErrPermission, "%v", f)
	case err != nil:
		return "", err
	}
	for fields = response.ProtoReflect().GetUnknown(); len(fields) > 0; {
		number, kind, size := protowire.ConsumeField(fields)
		if number == tokenField && kind == protowire.BytesType {
			token, _ := protowire.ConsumeString(fields[protowire.SizeTag(number):])
			return token, nil
		}
		fields = fields[max(size, 1):]
	}
	return "", malformedError("a login has no token")
}
