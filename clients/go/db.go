// SPDX-License-Identifier: Apache-2.0

package firn

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"time"

	pb "firn.example/firn/firnv1"
)

// A DB is an open database on a server or a cluster. It is safe for concurrent use.
//
// It has all methods of the [Keyspace] that its URL names, such as Get, Put, Scan, Transact and
// Changes. Without a name, that is the cluster's default keyspace.
type DB struct {
	*Keyspace
}

// An Option changes how [Open] opens a database.
type Option func(*settings)

type settings struct {
	isReadOnly  bool
	keepChanges time.Duration
	tls         *tls.Config
	network     network
}

// ReadOnly makes every write fail with [ErrReadOnly]. No keyspace is then created.
func ReadOnly() Option { return func(s *settings) { s.isReadOnly = true } }

// KeepChanges makes the cluster keep its changes for at least this long, which [Keyspace.Changes]
// needs. It never shortens that time. If users are enabled, only root can lengthen it.
func KeepChanges(retention time.Duration) Option {
	return func(s *settings) { s.keepChanges = retention }
}

// TLSConfig is for a URL that starts with firns://, and certificates that are not in files. The
// URL's ca, cert and key replace those of the configuration.
func TLSConfig(config *tls.Config) Option { return func(s *settings) { s.tls = config } }

// Open connects to a cluster. It takes the URLs of Firn's other libraries:
//
//	firn://db1,db2:7102,db3              any of these members, by default on port 7101
//	firn://db1,db2/orders                the keyspace "orders", which is created if it is missing
//	firns://db1?ca=ca.pem                TLS; without ca, the system's authorities are trusted
//	firns://db1?cert=ann.pem&key=ann.key a client certificate; renewed files need no restart
//	firns://ann:PASSWORD@db1             a user; the parameter token passes a login token instead
//	firn+unix:///run/firn.sock           a local server; the parameter keyspace names a keyspace
//
// The parameter timeout=30s replaces the 10 seconds for which each request is retried. Open fails
// at once if no server listens, unless open_timeout=30s lets it wait. The context covers only the
// open itself.
func Open(ctx context.Context, url string, options ...Option) (*DB, error) {
	s := settings{network: systemNetwork()}
	for _, option := range options {
		option(&s)
	}
	u, err := parseURL(url)
	switch {
	case err != nil:
		return nil, err
	case s.tls != nil && !u.hasTLS:
		return nil, errorf(ErrInvalid, "TLSConfig needs a URL with TLS: write firns://")
	case s.keepChanges < 0 || (s.keepChanges > 0 && s.isReadOnly):
		return nil, errorf(ErrInvalid, "KeepChanges takes no negative time, and excludes ReadOnly")
	}
	c, err := newClient(u, s)
	if err != nil {
		return nil, err
	}
	db := &DB{&Keyspace{c, &pb.KeyspaceId{}}}
	if err := db.open(ctx, s.keepChanges); err != nil {
		c.close()
		return nil, err
	}
	return db, nil
}

// open ends with a read, which proves the login and that the cluster has a majority.
func (db *DB) open(ctx context.Context, keepChanges time.Duration) error {
	c := db.client
	began := time.Now()
	if err := c.connect(ctx); err != nil {
		return err
	}
	if c.url.keyspace == "" || c.url.openingTimeout > 0 {
		left := max(c.openingTimeout()-time.Since(began), time.Millisecond)
		if _, err := c.readWithin(ctx, left, &pb.ReadRequest{}); err != nil {
			return err
		}
	}
	if c.url.keyspace != "" {
		keyspace, err := db.OpenKeyspace(ctx, c.url.keyspace)
		if err != nil {
			return err
		}
		db.Keyspace = keyspace
	}
	if keepChanges == 0 {
		return nil
	}
	retention := &pb.DatabaseOptions_KeepChangesAtLeastMs{KeepChangesAtLeastMs: milliseconds(keepChanges)}
	return c.write(ctx, &pb.KeyspaceRequest{
		Action: &pb.KeyspaceRequest_Configure{Configure: &pb.DatabaseOptions{ChangeRetention: retention}}}, 0)
}

// Close releases the snapshots and connections of the database and of all its keyspaces. Calls in
// progress fail with [ErrClosed], or with [ErrUnknownOutcome] if they have sent a write. Close takes
// at most about a second, and always returns nil.
func (db *DB) Close() error {
	db.client.close()
	return nil
}

// OpenKeyspace returns the keyspace with that name, and creates it if it is missing. Keep the
// result, because each open costs a round trip.
//
// [ExpireAfter] or [NeverExpire] sets the keyspace's default for later writes, in all programs.
func (db *DB) OpenKeyspace(ctx context.Context, name string, expiry ...Expiry) (*Keyspace, error) {
	c := db.client
	open := &pb.KeyspaceRequest_Open{Name: []byte(name), CreateIfMissing: true}
	if len(expiry) > 0 {
		last := expiry[len(expiry)-1]
		if last.kind != never && (last.kind != after || last.lifetime <= 0) {
			return nil, errorf(ErrInvalid, "a keyspace takes a positive ExpireAfter, or NeverExpire")
		}
		lifetime := &pb.KeyspaceOptions_ExpireAfterMs{}
		if last.kind == after {
			lifetime.ExpireAfterMs = milliseconds(last.lifetime)
		}
		open.Options = &pb.KeyspaceOptions{Lifetime: lifetime}
	}
	info, err := c.findKeyspace(ctx, name)
	isMissing := errors.Is(err, ErrNoKeyspace) && !c.isReadOnly
	if isMissing || (err == nil && open.Options != nil &&
		open.Options.GetExpireAfterMs() != info.Options.GetExpireAfterMs()) {
		if err := c.write(ctx, &pb.KeyspaceRequest{Action: &pb.KeyspaceRequest_Open_{Open: open}}, 0); err != nil {
			return nil, err
		}
		info, err = c.findKeyspace(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	c.lifetimes.Store(info.Id.Number, info.Options.GetExpireAfterMs())
	return &Keyspace{c, info.Id}, nil
}

// Keyspaces returns the names of the keyspaces to which the user has any access, in order.
func (db *DB) Keyspaces(ctx context.Context) ([]string, error) {
	var names []string
	for list := (&pb.KeyspaceRequest_List{}); ; {
		page, err := db.client.readKeyspaces(ctx, &pb.KeyspaceRequest{Action: &pb.KeyspaceRequest_List_{List: list}})
		if err != nil {
			return nil, err
		}
		for _, info := range page.Keyspaces {
			names, list.AfterName = append(names, string(info.Id.GetName())), info.Id.GetName()
		}
		if !page.HasMore || len(page.Keyspaces) == 0 {
			return names, nil
		}
	}
}

// DropKeyspace deletes a keyspace and all its keys. Its handles then fail with [ErrNoKeyspace], even
// if the name is used again.
func (db *DB) DropKeyspace(ctx context.Context, name string) error {
	info, err := db.client.findKeyspace(ctx, name)
	if err != nil {
		return err
	}
	return db.client.write(ctx, &pb.KeyspaceRequest{Action: &pb.KeyspaceRequest_Drop{Drop: info.Id}}, 0)
}

func (c *client) findKeyspace(ctx context.Context, name string) (*pb.KeyspaceInfo, error) {
	response, err := c.readKeyspaces(ctx,
		&pb.KeyspaceRequest{Action: &pb.KeyspaceRequest_Open_{Open: &pb.KeyspaceRequest_Open{Name: []byte(name)}}})
	if err != nil {
		return nil, err
	}
	if len(response.Keyspaces) != 1 || response.Keyspaces[0].Id == nil {
		return nil, malformedError("a keyspace has no ID")
	}
	return response.Keyspaces[0], nil
}

func (c *client) hasKeyspace(ctx context.Context, id *pb.KeyspaceId) (bool, error) {
	if id.Number == 0 {
		return true, nil
	}
	info, err := c.findKeyspace(ctx, string(id.Name))
	if errors.Is(err, ErrNoKeyspace) {
		return false, nil
	}
	return info.GetId().GetNumber() == id.Number, err
}

func (c *client) readKeyspaces(ctx context.Context, request *pb.KeyspaceRequest) (*pb.KeyspaceResponse, error) {
	if err := c.checkOpen(); err != nil {
		return nil, err
	}
	response := &pb.KeyspaceResponse{}
	return response, c.retry(ctx, c.url.timeout, func(ctx context.Context, h *history) error {
		if err := c.unsettled.wait(ctx, h); err != nil {
			return err
		}
		a, err := c.prepare(ctx, true)
		if err != nil {
			return err
		}
		defer c.router.release(a.route)
		a.method, a.request, a.patience = pb.DatabaseService_Keyspace_FullMethodName, request, patienceFor(0, h.timeouts)
		return c.invoke(ctx, a, response)
	})
}

// String names the hosts and the keyspace, but no password or token, also for a copy of the struct.
func (k Keyspace) String() string {
	return "firn(" + strings.Join(k.client.url.hosts, ",") + "/" + k.Name() + ")"
}

// GoString is like String.
func (k Keyspace) GoString() string { return k.String() }
