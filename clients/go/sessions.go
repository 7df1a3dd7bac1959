// SPDX-License-Identifier: Apache-2.0

// Request IDs, which make the cluster apply a write once (docs/reference/protocol.md, "Retries").

package firn

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"

	pb "firn.example/firn/firnv1"
)

// A writeID names a request, and perhaps one commit of it.
type writeID struct {
	cluster, session, sequence uint64
	index                      int // Among the commits of an Exchange. It is -1 for a lone write.
}

func (id writeID) request() *pb.RequestId {
	return &pb.RequestId{Session: id.session, Sequence: id.sequence}
}

func (id writeID) String() string {
	text := fmt.Sprintf("%d-%d", id.session, id.sequence)
	if id.index >= 0 {
		text += "-" + strconv.Itoa(id.index)
	}
	if id.cluster != 0 || id.index >= 0 {
		text = fmt.Sprintf("%016x-%s", id.cluster, text)
	}
	return text
}

func parseWriteID(text string) (writeID, error) {
	id, fields := writeID{index: -1}, strings.Split(text, "-")
	if len(fields) > 2 {
		id.cluster, _ = strconv.ParseUint(fields[0], 16, 64)
		fields = fields[1:]
	}
	if len(fields) >= 2 {
		id.session, _ = strconv.ParseUint(fields[0], 10, 64)
		id.sequence, _ = strconv.ParseUint(fields[1], 10, 64)
	}
	if len(fields) == 3 {
		id.index, _ = strconv.Atoi(fields[2])
	}
	if id.session == 0 || id.sequence == 0 || id.String() != text {
		return id, errorf(ErrInvalid, "this is not a write ID: pass the WriteID of an error with an unknown outcome")
	}
	return id, nil
}

// The cluster keeps the results of a session's last 1,024 sequences. If a slow request would drop
// out of that window, the next ones move to a new session, so that none waits.
const sessionWindow = 960

type sessions struct {
	mu          sync.Mutex
	cluster, id uint64 // Of the current session. The ID is 0 if there is none.
	last        uint64
	oldest      uint64 // No earlier sequence is in use.
	inUse       map[uint64]bool
	isPublished bool // An error has named one of its writes, which any process may settle.
}

func (s *sessions) hasRoom(cluster uint64) bool {
	for s.oldest <= s.last && !s.inUse[s.oldest] {
		s.oldest++
	}
	return s.id != 0 && s.cluster == cluster && s.last+1-s.oldest < sessionWindow
}

// takeID opens a session on the attempt's route if that is necessary. Release the ID once its
// request is decided.
func (c *client) takeID(ctx context.Context, a attempt) (writeID, error) {
	s, cluster := &c.sessions, a.route.cluster
	for {
		s.mu.Lock()
		if s.hasRoom(cluster) {
			defer s.mu.Unlock()
			s.last++
			s.inUse[s.last] = true
			return writeID{cluster, s.id, s.last, -1}, nil
		}
		s.mu.Unlock()
		if err := c.once(ctx, "session", a.route, func(rt route) error { return c.openSession(rt, a.token) }); err != nil {
			return writeID{}, err
		}
	}
}

func (c *client) openSession(rt route, token string) error {
	s := &c.sessions
	s.mu.Lock()
	hasRoom := s.hasRoom(rt.cluster)
	s.mu.Unlock()
	if hasRoom {
		return nil
	}
	var response pb.OpenSessionResponse
	if err := c.invoke(c.ctx, attempt{route: rt, token: token, method: pb.KVService_OpenSession_FullMethodName,
		request: &pb.OpenSessionRequest{}, patience: 2 * patienceFor(0, 0)}, &response); err != nil {
		return err
	}
	if response.Session == 0 {
		return malformedError("a session has no ID")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster, s.id, s.last, s.oldest = rt.cluster, response.Session, 0, 1
	s.inUse, s.isPublished = map[uint64]bool{}, false
	return nil
}

// update runs the change if the write belongs to the current session.
func (s *sessions) update(id writeID, change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.id == id.session && s.cluster == id.cluster {
		change()
	}
}

func (s *sessions) release(id writeID) { s.update(id, func() { delete(s.inUse, id.sequence) }) }
func (s *sessions) publish(id writeID) { s.update(id, func() { s.isPublished = true }) }
func (s *sessions) discard(id writeID) { s.update(id, func() { s.id = 0 }) }

// detach returns the current session for closing, or 0 if it must keep its results.
func (s *sessions) detach() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := s.id
	if s.isPublished || len(s.inUse) > 0 {
		return 0
	}
	s.id = 0
	return id
}
