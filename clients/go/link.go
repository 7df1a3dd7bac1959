// SPDX-License-Identifier: Apache-2.0

// One connection to one address.
//
// After a failure, the router replaces the link instead of letting gRPC reconnect. gRPC's own delay
// grows to two minutes, and it never notices a connection that a firewall has forgotten.

package firn

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"math"
	"net"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// A network is what the client needs of the system. Tests replace it.
type network struct {
	dial   func(ctx context.Context, network, address string) (net.Conn, error)
	lookUp func(ctx context.Context, host string) ([]string, error)
}

func systemNetwork() network {
	return network{dial: new(net.Dialer).DialContext, lookUp: net.DefaultResolver.LookupHost}
}

type link struct {
	conn      *grpc.ClientConn
	createdAt time.Time
	heardAt   atomic.Int64 // Nanoseconds after createdAt at which bytes last arrived, or 0.

	// The router's mutex guards these.
	calls        int
	isRetired    bool // It closes when its last call ends.
	hasReplied   bool
	probingSince time.Time // Zero unless a probe is in flight.
}

// newLink does not connect yet. The name is what a certificate must have, and tlsConfig may be nil.
func newLink(n network, kind, address, name string, tlsConfig *tls.Config) (*link, error) {
	// Fixed windows spare a scan the round trips in which gRPC would let them grow.
	const streamWindowBytes, connectionWindowBytes = 4 << 20, 16 << 20
	l := &link{createdAt: time.Now()}
	security := insecure.NewCredentials()
	if tlsConfig != nil {
		security, name = credentials.NewTLS(tlsConfig), cmp.Or(tlsConfig.ServerName, name)
	}
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := n.dial(ctx, kind, address)
		if err != nil {
			return nil, err
		}
		return observedConn{conn, l}, nil
	}
	var err error
	l.conn, err = grpc.NewClient("passthrough:///firn",
		grpc.WithContextDialer(dial),
		grpc.WithAuthority(name),
		grpc.WithTransportCredentials(security),
		// A node cannot see that gRPC has repeated a write. Without a buffer, gRPC does not even repeat
		// a refused stream, which is how HAProxy reports a member that has died with the request.
		grpc.WithDisableRetry(),
		grpc.WithStaticStreamWindowSize(streamWindowBytes),
		grpc.WithStaticConnWindowSize(connectionWindowBytes),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.MaxRetryRPCBufferSize(0)))
	return l, err
}

func (l *link) isProbing() bool { return !l.probingSince.IsZero() }

func (l *link) isSilentSince(moment time.Time) bool {
	heardAt := time.Duration(l.heardAt.Load())
	return heardAt == 0 || l.createdAt.Add(heardAt).Before(moment)
}

type observedConn struct {
	net.Conn
	link *link
}

func (c observedConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if n > 0 {
		c.link.heardAt.Store(int64(time.Since(c.link.createdAt)) + 1)
	}
	return n, err
}

// readPEM returns a file as UTF-8. A byte order mark may name UTF-16, and a bundle that was joined
// from several files may have a mark before each.
func readPEM(path string) ([]byte, error) {
	saved, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), saved)
	return bytes.ReplaceAll(text, []byte("\ufeff"), nil), err
}

func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	certificate, err := readPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}

// loadTLS reads the URL's files into a copy of base, which may be nil. Each new link calls it, so
// that renewed certificates need no restart.
func loadTLS(u *clusterURL, base *tls.Config) (*tls.Config, error) {
	config := &tls.Config{}
	if base != nil {
		config = base.Clone()
	}
	if u.caFile != "" {
		authorities, err := readPEM(u.caFile)
		if err != nil {
			return nil, errorf(ErrInvalid, "cannot read the URL's ca: %v", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, errorf(ErrInvalid, "%s has no certificate: name a PEM file as the URL's ca", u.caFile)
		}
	}
	if u.certFile != "" {
		certificate, err := loadKeyPair(u.certFile, u.keyFile)
		if err != nil {
			return nil, errorf(ErrInvalid, "cannot use the URL's cert and key: %v", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}
