// SPDX-License-Identifier: Apache-2.0

// The members of a fake cluster: real gRPC servers on connections in memory. They run in a bubble of
// package synctest, whose clock advances only while every goroutine waits. So a sleep takes no time,
// and a measured time is exact.

package firn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "firn.example/firn/firnv1"
)

const allMembers = "firn://db1,db2,db3"

// A fakeNetwork has the members db1, db2 and db3, at 10.0.0.1 and the next addresses. db1 leads.
type fakeNetwork struct {
	*testing.T
	db1, db2, db3 *fakeMember
	cluster       *fakeCluster // That of all members at first.

	mu          sync.Mutex // Guards the members and their clusters too.
	interceptor func(*fakeCall) error
	calls       []*fakeCall
	connections int // That the client has not closed.
}

type fakeMember struct {
	network    *fakeNetwork
	id         uint64
	address    string
	advertised string
	cluster    *fakeCluster
	roundTrip  time.Duration
	server     *grpc.Server
	listener   *bufconn.Listener // Nil while the member is down.
	resumed    chan struct{}     // Nil unless the member is paused.
}

// A fakeCall is a request that has arrived. Its responses are sent unless the interceptor fails.
type fakeCall struct {
	ctx       context.Context
	member    *fakeMember
	method    string // Without the service.
	headers   metadata.MD
	request   proto.Message
	responses []proto.Message
}

// inBubble also fails the test if a goroutine outlasts it.
func inBubble(t *testing.T, test func(t *fakeNetwork)) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNetwork{T: t, cluster: newFakeCluster(0xa, 0xa)}
		for i, place := range []**fakeMember{&n.db1, &n.db2, &n.db3} {
			address := fmt.Sprintf("10.0.0.%d:7101", i+1)
			m := &fakeMember{network: n, id: uint64(i + 1), address: address, advertised: address,
				cluster: n.cluster, roundTrip: time.Millisecond}
			*place = m
			m.start()
			t.Cleanup(m.kill)
		}
		n.cluster.leader = n.db1
		test(n)
	})
}

func (n *fakeNetwork) members() []*fakeMember { return []*fakeMember{n.db1, n.db2, n.db3} }

func (n *fakeNetwork) option(s *settings) { s.network = network{dial: n.dial, lookUp: n.lookUp} }

// open returns once the client has measured all distances.
func (n *fakeNetwork) open(url string) *DB {
	n.Helper()
	db, err := Open(n.Context(), url, n.option)
	n.must(err)
	n.Cleanup(func() { _ = db.Close() })
	time.Sleep(time.Second)
	return db
}

func (n *fakeNetwork) lookUp(_ context.Context, host string) ([]string, error) {
	if i := slices.Index([]string{"db1", "db2", "db3"}, host); i >= 0 {
		return []string{fmt.Sprintf("10.0.0.%d", i+1)}, nil
	}
	return nil, errors.New("no such host")
}

// dial gets no answer at an address without a member, as behind a firewall.
func (n *fakeNetwork) dial(ctx context.Context, _, address string) (net.Conn, error) {
	i := slices.IndexFunc(n.members(), func(m *fakeMember) bool { return m.address == address })
	if i < 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	listener := locked(n, func() *bufconn.Listener { return n.members()[i].listener })
	if listener == nil {
		return nil, errors.New("connection refused")
	}
	conn, err := listener.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	n.change(func() { n.connections++ })
	return &fakeConn{Conn: conn, member: n.members()[i], closed: make(chan struct{})}, nil
}

func locked[T any](n *fakeNetwork, get func() T) T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return get()
}

func (n *fakeNetwork) change(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

// intercept has the function handle all calls but GetStatus. It serves one with [fakeCall.run].
func (n *fakeNetwork) intercept(interceptor func(*fakeCall) error) {
	n.change(func() { n.interceptor = interceptor })
}

// interceptNext is for the next call of the method only.
func (n *fakeNetwork) interceptNext(method string, interceptor func(*fakeCall) error) {
	isUsed := false
	n.intercept(func(k *fakeCall) error {
		isNext := false
		n.change(func() { isNext, isUsed = !isUsed && k.method == method, isUsed || k.method == method })
		if isNext {
			return interceptor(k)
		}
		return k.run()
	})
}

// takeCalls returns the calls of these methods since it was last called.
func (n *fakeNetwork) takeCalls(methods ...string) (calls []*fakeCall) {
	synctest.Wait()
	n.change(func() { calls, n.calls = n.calls, nil })
	return slices.DeleteFunc(calls, func(k *fakeCall) bool { return !slices.Contains(methods, k.method) })
}

// A fakeConn is the client's end, which hears nothing while the member is paused.
type fakeConn struct {
	net.Conn
	member  *fakeMember
	closed  chan struct{}
	closing sync.Once
}

func (c *fakeConn) Read(buffer []byte) (int, error) {
	count, err := c.Conn.Read(buffer)
	c.member.waitWhilePaused(c.closed)
	return count, err
}

func (c *fakeConn) Close() error {
	c.closing.Do(func() {
		close(c.closed)
		c.member.network.change(func() { c.member.network.connections-- })
	})
	return c.Conn.Close()
}

func (m *fakeMember) start() {
	server, listener := grpc.NewServer(grpc.UnknownServiceHandler(m.serve)), bufconn.Listen(1<<16)
	m.network.change(func() { m.server, m.listener = server, listener })
	go func() { _ = server.Serve(listener) }()
}

func (m *fakeMember) kill() {
	m.network.change(func() { m.listener = nil })
	m.server.Stop()
	m.resume()
}

func (m *fakeMember) pause() { m.network.change(func() { m.resumed = make(chan struct{}) }) }

func (m *fakeMember) resume() {
	m.network.change(func() {
		if m.resumed != nil {
			close(m.resumed)
			m.resumed = nil
		}
	})
}

func (m *fakeMember) lead() {
	m.network.change(func() { m.cluster.leader, m.cluster.term = m, m.cluster.term+1 })
}

func (m *fakeMember) waitWhilePaused(done <-chan struct{}) {
	if resumed := locked(m.network, func() chan struct{} { return m.resumed }); resumed != nil {
		select {
		case <-resumed:
		case <-done:
		}
	}
}

var fakeRequests = map[string]proto.Message{
	"GetStatus": &pb.GetStatusRequest{}, "Authenticate": &emptypb.Empty{},
	"OpenSession": &pb.OpenSessionRequest{}, "CloseSession": &pb.CloseSessionRequest{},
	"Read": &pb.ReadRequest{}, "Commit": &pb.CommitRequest{}, "Exchange": &pb.ExchangeRequest{},
	"Follow": &pb.ChangesRequest{},
}

func (m *fakeMember) serve(_ any, stream grpc.ServerStream) error {
	n := m.network
	method, _ := grpc.MethodFromServerStream(stream)
	k := &fakeCall{ctx: stream.Context(), member: m, method: path.Base(method)}
	k.headers, _ = metadata.FromIncomingContext(k.ctx)
	k.request = fakeRequests[k.method].ProtoReflect().New().Interface()
	if err := stream.RecvMsg(k.request); err != nil {
		return err
	}
	n.change(func() { n.calls = append(n.calls, k) })
	for {
		select {
		case <-time.After(locked(n, func() time.Duration { return m.roundTrip })):
		case <-k.ctx.Done():
		}
		if m.waitWhilePaused(k.ctx.Done()); k.ctx.Err() != nil {
			return k.ctx.Err()
		}
		handle := locked(n, func() func(*fakeCall) error { return n.interceptor })
		if handle == nil || k.method == "GetStatus" {
			handle = (*fakeCall).run
		}
		if err := handle(k); err != nil {
			return sendFailure(stream, err)
		}
		for _, response := range k.responses {
			if err := stream.SendMsg(response); err != nil {
				return err
			}
		}
		if k.method != "Follow" {
			return nil
		}
	}
}

func sendFailure(stream grpc.ServerStream, err error) error {
	failed, hasDetail := err.(fakeFailure)
	if !hasDetail {
		return err
	}
	stream.SetTrailer(metadata.Pairs("firn-reason", failed.reason, "firn-cause", "CAUSE_"+failed.cause,
		"firn-effect", "EFFECT_"+failed.effect))
	return status.Error(failed.code, "the request has more than \"cannot create a keyspace\"") // It must not matter.
}

// hang never answers.
func (k *fakeCall) hang() error {
	<-k.ctx.Done()
	return k.ctx.Err()
}

// loseResponse serves the call, and then fails as a proxy does that has lost its connection.
func (k *fakeCall) loseResponse() error {
	_ = k.run()
	return status.Error(codes.Unavailable, "connection reset")
}

// withholdResponse serves the call, and then hangs.
func (k *fakeCall) withholdResponse() error {
	_ = k.run()
	return k.hang()
}
