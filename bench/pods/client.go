// SPDX-License-Identifier: Apache-2.0

// A minimal gRPC client. The load shares the CPUs with the server, and etcd's own client needs more
// of them for a request than Firn does.

package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	defaultWindow = 65535
	receiveWindow = 16 << 20
	frameBytesMax = 16384
	prefixBytes   = 5 // Before each gRPC message: a compression flag and the length.
	callTimeout   = 2 * time.Minute
)

type stream struct {
	onMessage func([]byte) // Runs on the connection's goroutine, and must not keep its argument.
	done      chan error
	received  []byte
	unacked   uint32
}

type client struct {
	socket  net.Conn
	unacked uint32

	mutex      sync.Mutex
	hasOutput  *sync.Cond
	hasWindow  *sync.Cond
	output     bytes.Buffer
	framer     *http2.Framer // Writes to output.
	headers    bytes.Buffer
	encoder    *hpack.Encoder
	sendWindow int
	nextID     uint32
	streams    map[uint32]*stream
	failure    error
}

func dial(address string) (*client, error) {
	socket, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	c := &client{socket: socket, sendWindow: defaultWindow, nextID: 1, streams: map[uint32]*stream{}}
	c.hasOutput, c.hasWindow = sync.NewCond(&c.mutex), sync.NewCond(&c.mutex)
	c.framer, c.encoder = http2.NewFramer(&c.output, nil), hpack.NewEncoder(&c.headers)
	c.output.WriteString(http2.ClientPreface)
	c.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: receiveWindow})
	c.framer.WriteWindowUpdate(0, receiveWindow)
	go c.writeFrames()
	go c.readFrames()
	return c, nil
}

func (c *client) close() { c.socket.Close() }

// start sends the only request of a call, which must fit into the default window.
func (c *client) start(method string, request []byte, onMessage func([]byte)) *stream {
	s := &stream{onMessage: onMessage, done: make(chan error, 1)}
	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request)))
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for c.failure == nil && c.sendWindow < prefixBytes+len(request) {
		c.hasWindow.Wait()
	}
	if c.failure != nil {
		s.done <- c.failure
		return s
	}
	c.sendWindow -= prefixBytes + len(request)
	id := c.nextID
	c.nextID += 2
	c.streams[id] = s
	c.headers.Reset()
	for _, field := range [...][2]string{{":method", "POST"}, {":scheme", "http"},
		{":path", method}, {":authority", "localhost"}, {"content-type", "application/grpc"},
		{"te", "trailers"}} {
		c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	c.framer.WriteHeaders(http2.HeadersFrameParam{
		StreamID: id, BlockFragment: c.headers.Bytes(), EndHeaders: true})
	for first := true; first || len(request) > 0; first, prefix = false, nil {
		part := request[:min(len(request), frameBytesMax-len(prefix))]
		request = request[len(part):]
		c.writeData(id, len(request) == 0 && method != watchMethod, prefix, part)
	}
	c.hasOutput.Signal()
	return s
}

// writeData saves the two copies that the framer would make.
func (c *client) writeData(id uint32, isLast bool, prefix, part []byte) {
	var header [9]byte
	binary.BigEndian.PutUint32(header[:], uint32(len(prefix)+len(part))<<8|uint32(http2.FrameData))
	if isLast {
		header[4] = byte(http2.FlagDataEndStream)
	}
	binary.BigEndian.PutUint32(header[5:], id)
	c.output.Write(header[:])
	c.output.Write(prefix)
	c.output.Write(part)
}

func (c *client) call(method string, request []byte) (message, error) {
	var response message
	s := c.start(method, request, func(m []byte) { response = bytes.Clone(m) })
	select {
	case err := <-s.done:
		if err != nil {
			return nil, fmt.Errorf("%s failed: %w", method, err)
		}
		return response, nil
	case <-time.After(callTimeout):
		return nil, fmt.Errorf("%s timed out after %v", method, callTimeout)
	}
}

func (c *client) writeFrames() {
	var sending bytes.Buffer
	for {
		c.mutex.Lock()
		for c.failure == nil && c.output.Len() == 0 {
			c.hasOutput.Wait()
		}
		sending, c.output = c.output, sending
		hasFailed := c.failure != nil
		c.mutex.Unlock()
		if _, err := sending.WriteTo(c.socket); err != nil || hasFailed {
			c.close()
			return
		}
	}
}

func (c *client) readFrames() {
	framer := http2.NewFramer(nil, bufio.NewReaderSize(c.socket, 256<<10))
	framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	framer.SetReuseFrames()
	frame, err := framer.ReadFrame()
	for ; err == nil; frame, err = framer.ReadFrame() {
		c.mutex.Lock()
		s := c.streams[frame.Header().StreamID]
		c.handle(frame, s)
		if c.output.Len() > 0 {
			c.hasOutput.Signal()
		}
		c.mutex.Unlock()
		if data, ok := frame.(*http2.DataFrame); ok && s != nil {
			s.receive(data.Data())
		}
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.failure = fmt.Errorf("the connection ended: %w", err)
	for id := range c.streams {
		c.end(id, c.failure)
	}
	c.hasOutput.Signal()
	c.hasWindow.Broadcast()
}

func (c *client) handle(frame http2.Frame, s *stream) {
	id := frame.Header().StreamID
	switch frame := frame.(type) {
	case *http2.DataFrame:
		c.acknowledge(0, &c.unacked, frame.Length)
		if s != nil {
			c.acknowledge(id, &s.unacked, frame.Length)
		}
	case *http2.MetaHeadersFrame:
		if frame.StreamEnded() {
			c.end(id, statusOf(frame.Fields))
		}
	case *http2.RSTStreamFrame:
		c.end(id, fmt.Errorf("the server reset the stream: %v", frame.ErrCode))
	case *http2.WindowUpdateFrame:
		if id == 0 {
			c.sendWindow += int(frame.Increment)
			c.hasWindow.Broadcast()
		}
	case *http2.SettingsFrame:
		if !frame.IsAck() {
			c.framer.WriteSettingsAck()
		}
	case *http2.PingFrame:
		if !frame.IsAck() {
			c.framer.WritePing(true, frame.Data)
		}
	}
}

func (c *client) acknowledge(id uint32, unacked *uint32, received uint32) {
	if *unacked += received; *unacked >= receiveWindow/4 {
		c.framer.WriteWindowUpdate(id, *unacked)
		*unacked = 0
	}
}

func (c *client) end(id uint32, err error) {
	if s := c.streams[id]; s != nil {
		delete(c.streams, id)
		s.done <- err
	}
}

func statusOf(trailers []hpack.HeaderField) error {
	var code, text string
	for _, field := range trailers {
		switch field.Name {
		case "grpc-status":
			code = field.Value
		case "grpc-message":
			text = field.Value
		}
	}
	if code == "0" {
		return nil
	}
	return fmt.Errorf("status %s: %s", code, text)
}

func (s *stream) receive(data []byte) {
	s.received = append(s.received, data...)
	rest := s.received
	for len(rest) >= prefixBytes {
		end := prefixBytes + int(binary.BigEndian.Uint32(rest[1:]))
		if len(rest) < end {
			break
		}
		s.onMessage(rest[prefixBytes:end])
		rest = rest[end:]
	}
	if len(rest) < len(s.received) {
		s.received = append(s.received[:0], rest...)
	}
}
