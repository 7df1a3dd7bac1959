// SPDX-License-Identifier: Apache-2.0
//
// Writes and reads a Firn cluster through firn.v1, and follows its leader.
//
// usage: go run . HOST:PORT[,HOST:PORT...]
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	firnv1 "example/firn/v1"
)

// A cluster sends each call to the leader. It is for one goroutine.
type cluster struct {
	endpoints   []string
	turn        int
	leader      string // Presumed.
	connections map[string]*grpc.ClientConn
}

// Invoke repeats a call until a node answers it, so a write must have a request ID.
func (c *cluster) Invoke(ctx context.Context, method string, request, response any,
	options ...grpc.CallOption) error {
	// Without this, a follower forwards writes: simpler, but one more hop.
	ctx = metadata.AppendToOutgoingContext(ctx, "firn-forward", "no")
	for {
		connection, err := c.connect()
		if err != nil {
			return err
		}
		var trailers metadata.MD
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		err = connection.Invoke(attempt, method, request, response,
			append(options, grpc.Trailer(&trailers))...)
		cancel()
		reason := strings.Join(trailers.Get("firn-reason"), "")
		switch code := status.Code(err); {
		case err == nil || ctx.Err() != nil:
			return err
		case reason == "NOT_LEADER":
			c.leader = strings.Join(trailers.Get("firn-leader"), "")
		case reason == "OVERLOADED": // The same node again.
		case reason == "OUTCOME_UNKNOWN" || code == codes.Unavailable || code == codes.DeadlineExceeded:
			c.turn = (c.turn + 1) % len(c.endpoints)
			c.leader = c.endpoints[c.turn]
		default:
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// NewStream does not retry, because a second stream would read another snapshot.
func (c *cluster) NewStream(ctx context.Context, stream *grpc.StreamDesc, method string,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	connection, err := c.connect()
	if err != nil {
		return nil, err
	}
	return connection.NewStream(ctx, stream, method, options...)
}

func (c *cluster) connect() (*grpc.ClientConn, error) {
	if c.connections[c.leader] == nil {
		connection, err := grpc.NewClient(c.leader,
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(32<<20)))
		if err != nil {
			return nil, err
		}
		c.connections[c.leader] = connection
	}
	return c.connections[c.leader], nil
}

func must[T any](response T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return response
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run . HOST:PORT[,HOST:PORT...]")
	}
	endpoints := strings.Split(os.Args[1], ",")
	nodes := &cluster{endpoints: endpoints, leader: endpoints[0],
		connections: map[string]*grpc.ClientConn{}}
	kv := firnv1.NewKVServiceClient(nodes)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	// The cluster applies each request ID once, however often it is sent.
	session := must(kv.OpenSession(ctx, &firnv1.OpenSessionRequest{})).Session
	var sequence uint64
	nextID := func() *firnv1.RequestId {
		sequence++
		return &firnv1.RequestId{Session: session, Sequence: sequence}
	}

	keys := [][]byte{[]byte("example/1"), []byte("example/2")}
	for _, key := range keys {
		must(kv.Put(ctx, &firnv1.PutRequest{Key: key, Value: []byte("hello"), RequestId: nextID()}))
	}
	must(kv.DeleteRange(ctx, &firnv1.DeleteRangeRequest{
		Start: []byte("example/2"), End: []byte("example0"), RequestId: nextID()}))

	for _, key := range [][]byte{[]byte("example/ann"), []byte("example/bob")} {
		must(kv.Put(ctx, &firnv1.PutRequest{Key: key, Value: []byte("100"), RequestId: nextID()}))
		keys = append(keys, key)
	}
	database := firnv1.NewDatabaseServiceClient(nodes)
	if err := transfer(ctx, database, nextID, "example/ann", "example/bob", 30); err != nil {
		log.Fatal(err)
	}

	for i, result := range must(kv.MultiGet(ctx, &firnv1.MultiGetRequest{Keys: keys})).Results {
		fmt.Printf("%s found=%t value=%s\n", keys[i], result.Found, result.Value)
	}
	fmt.Println("the leader is", nodes.leader)
}
