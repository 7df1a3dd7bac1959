// SPDX-License-Identifier: Apache-2.0

// Package integration replaces etcd's package of the same name, so that etcd's client tests run
// against Firn processes. FIRN_PROGRAM is the path to Firn. Server internals are not exposed, and
// tests that partition members are skipped.
package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/etcdserver/api/v3lock/v3lockpb"
	"go.etcd.io/etcd/etcdserver/api/v3rpc"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"go.etcd.io/etcd/pkg/transport"
	"go.etcd.io/etcd/pkg/types"
)

const (
	// RequestWaitTimeout is how long a request may take, an election included.
	RequestWaitTimeout = 4 * time.Second
	// ThroughProxy is false because clients do not use a gRPC proxy.
	ThroughProxy = false

	tickDuration  = 10 * time.Millisecond
	electionTicks = 10
	readyTimeout  = 60 * time.Second
)

var (
	testTLSInfo = transport.TLSInfo{
		KeyFile:        "./fixtures/server.key.insecure",
		CertFile:       "./fixtures/server.crt",
		TrustedCAFile:  "./fixtures/ca.crt",
		ClientCertAuth: true,
	}
	defaultTokenJWT = "jwt"
)

// ClusterConfig describes the cluster that a test needs. Firn ignores some fields.
type ClusterConfig struct {
	Size                        int
	PeerTLS                     *transport.TLSInfo
	ClientTLS                   *transport.TLSInfo
	AuthToken                   string
	AuthTokenTTL                uint
	QuotaBackendBytes           int64
	MaxTxnOps                   uint
	MaxRequestBytes             uint
	SnapshotCount               uint64
	SnapshotCatchUpEntries      uint64
	GRPCKeepAliveMinTime        time.Duration
	GRPCKeepAliveInterval       time.Duration
	GRPCKeepAliveTimeout        time.Duration
	SkipCreatingClient          bool
	ClientMaxCallSendMsgSize    int
	ClientMaxCallRecvMsgSize    int
	UseIP                       bool
	EnableLeaseCheckpoint       bool
	LeaseCheckpointInterval     time.Duration
	LeaseCheckpointPersist      bool
	WatchProgressNotifyInterval time.Duration
}

// ServerConfig holds the timing parameters that tests rely on.
type ServerConfig struct {
	ElectionTicks int
	PeerURLs      types.URLs
	DataDir       string
}

// ReqTimeout returns the server-side request timeout.
func (ServerConfig) ReqTimeout() time.Duration { return 7 * time.Second }

type addresses struct{ Client, Etcd string }

type member struct {
	ServerConfig
	directory string
	join      string
	isLearner bool
	config    *ClusterConfig
	process   *exec.Cmd
	exited    chan struct{}
	addresses addresses
	bridge    *bridge
}

func (m *member) ready() string { return filepath.Join(m.directory, "ready") }

// progressInterval returns the interval that the test set, per cluster or globally.
func (m *member) progressInterval() string {
	interval := m.config.WatchProgressNotifyInterval
	if interval == 0 {
		interval = v3rpc.GetProgressReportInterval()
	}
	return fmt.Sprint(interval.Milliseconds(), "ms")
}

func (m *member) start() error {
	os.Remove(m.ready())
	words := []string{"serve", "--data", filepath.Join(m.directory, "data"), "--ready-file", m.ready(),
		"--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--http-listen", "",
		"--etcd-listen", "127.0.0.1:0", "--memory", "64MiB", "--tick", tickDuration.String(),
		"--etcd-progress", m.progressInterval()}
	if m.join != "" {
		words = append(words, "--join", m.join)
	}
	if limit := m.config.MaxTxnOps; limit != 0 {
		words = append(words, "--etcd-operations-max", fmt.Sprint(limit))
	}
	if limit := m.config.MaxRequestBytes; limit != 0 {
		words = append(words, "--etcd-request-max", fmt.Sprint(limit))
	}
	if m.isLearner {
		words = append(words, "--learner")
	}
	if tls := m.config.ClientTLS; tls != nil {
		words = append(words, "--tls-certificate", tls.CertFile, "--tls-key", tls.KeyFile,
			"--tls-ca", tls.TrustedCAFile)
		if tls.ClientCertAuth {
			words = append(words, "--tls-client-ca", tls.TrustedCAFile)
		}
	}
	log, err := os.OpenFile(filepath.Join(m.directory, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	m.process = exec.Command(os.Getenv("FIRN_PROGRAM"), words...)
	m.process.Stdout, m.process.Stderr = log, log
	m.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := m.process.Start(); err != nil {
		return err
	}
	m.exited = make(chan struct{})
	go func(process *exec.Cmd, exited chan struct{}) {
		process.Wait()
		close(exited)
	}(m.process, m.exited)
	return m.await()
}

func (m *member) await() error {
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); time.Sleep(tickDuration) {
		text, err := os.ReadFile(m.ready())
		if err == nil && json.Unmarshal(text, &m.addresses) == nil {
			m.bridge.connectTo(m.addresses.Etcd)
			return nil
		}
		select {
		case <-m.exited:
			log, _ := os.ReadFile(filepath.Join(m.directory, "log"))
			return fmt.Errorf("the member has ended: %s", log)
		default:
		}
	}
	return fmt.Errorf("the member does not serve")
}

func (m *member) end(how os.Signal) {
	select {
	case <-m.exited:
	default:
		m.process.Process.Signal(how)
		<-m.exited
	}
	m.bridge.drop()
}

// Pause suspends the member's process, and Resume continues it.
func (m *member) Pause()  { m.process.Process.Signal(syscall.SIGSTOP) }
func (m *member) Resume() { m.process.Process.Signal(syscall.SIGCONT) }

// GRPCAddr returns the member's client address.
func (m *member) GRPCAddr() string { return m.bridge.address() }

// URL returns the client address as a URL.
func (m *member) URL() string { return "http://" + m.GRPCAddr() }

// Stop stops the member and keeps its data.
func (m *member) Stop(testing.TB) { m.end(syscall.SIGTERM) }

// Terminate stops the member permanently.
func (m *member) Terminate(testing.TB) { m.end(syscall.SIGKILL) }

// Restart starts a member that was stopped.
func (m *member) Restart(t testing.TB) error {
	err := m.start()
	if err != nil {
		t.Fatal(err)
	}
	return err
}

// WaitOK waits for readiness, which a started member has already reached.
func (m *member) WaitOK(testing.TB) {}

// ReadyNotify signals when the member is ready.
func (m *member) ReadyNotify() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

// StopNotify signals when the member has exited.
func (m *member) StopNotify() <-chan struct{} { return m.exited }

// DropConnections closes all client connections. Clients may reconnect.
func (m *member) DropConnections() { m.bridge.drop() }

// PauseConnections stalls new connections until UnpauseConnections.
func (m *member) PauseConnections()   { m.bridge.pause(true) }
func (m *member) UnpauseConnections() { m.bridge.pause(false) }

// Blackhole discards client traffic until Unblackhole.
func (m *member) Blackhole()   { m.bridge.swallow(true) }
func (m *member) Unblackhole() { m.bridge.swallow(false) }

// InjectPartition is not supported and skips the test.
func (m *member) InjectPartition(t testing.TB, _ ...*member) {
	t.Skip("this harness cannot partition members; tests/cluster covers that")
}

// RecoverPartition is not supported.
func (m *member) RecoverPartition(testing.TB, ...*member) {}

// Metric always fails, because Firn has different metrics.
func (m *member) Metric(string) (string, error) { return "", fmt.Errorf("firn has metrics of its own") }

func (m *member) status() (*clientv3.StatusResponse, error) {
	client, err := NewClientV3(m)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return client.Status(ctx, m.GRPCAddr())
}

// ID returns the member ID.
func (m *member) ID() types.ID {
	for {
		if status, err := m.status(); err == nil {
			return types.ID(status.Header.MemberId)
		}
		time.Sleep(tickDuration)
	}
}

// NewClientV3 creates a client for one member.
func NewClientV3(m *member) (*clientv3.Client, error) {
	config := clientv3.Config{
		Endpoints:          []string{m.GRPCAddr()},
		DialTimeout:        5 * time.Second,
		MaxCallSendMsgSize: m.config.ClientMaxCallSendMsgSize,
		MaxCallRecvMsgSize: m.config.ClientMaxCallRecvMsgSize,
	}
	if m.config.ClientTLS != nil {
		tls, err := m.config.ClientTLS.ClientConfig()
		if err != nil {
			return nil, err
		}
		config.TLS = tls
	}
	return newClientV3(config)
}

func newClientV3(config clientv3.Config) (*clientv3.Client, error) { return clientv3.New(config) }

type cluster = ClusterV3

// ClusterV3 holds the members and one client for each.
type ClusterV3 struct {
	*cluster // Points to itself: some tests access the embedded cluster.
	Members  []*member
	mu       sync.Mutex
	clients  []*clientv3.Client
	parent   string
}

// NewClusterV3 starts a cluster and waits until all members are ready.
func NewClusterV3(t testing.TB, config *ClusterConfig) *ClusterV3 {
	switch {
	case config.AuthToken != "" || config.AuthTokenTTL != 0:
		t.Skip("firn has only one token type")
	case config.QuotaBackendBytes != 0:
		t.Skip("firn has no such setting")
	case config.EnableLeaseCheckpoint || config.GRPCKeepAliveMinTime != 0:
		t.Skip("firn has no such setting")
	}
	parent, err := os.MkdirTemp("", "firn-etcd-")
	if err != nil {
		t.Fatal(err)
	}
	made := &ClusterV3{parent: parent}
	made.cluster = made
	for i := 0; i < config.Size; i++ {
		made.add(t, config, false)
	}
	made.WaitLeader(t)
	for _, m := range made.Members {
		if config.SkipCreatingClient {
			break
		}
		client, err := NewClientV3(m)
		if err != nil {
			t.Fatal(err)
		}
		made.clients = append(made.clients, client)
	}
	return made
}

func newClusterV3NoClients(t *testing.T, config *ClusterConfig) *ClusterV3 {
	without := *config
	without.SkipCreatingClient = true
	return NewClusterV3(t, &without)
}

func (c *ClusterV3) add(t testing.TB, config *ClusterConfig, isLearner bool) {
	directory := filepath.Join(c.parent, fmt.Sprint(len(c.Members)))
	m := &member{ServerConfig: ServerConfig{ElectionTicks: electionTicks, DataDir: directory}, config: config,
		directory: directory, bridge: newBridge(t), isLearner: isLearner}
	if len(c.Members) > 0 {
		m.join = c.Members[0].addresses.Client
	}
	if err := os.Mkdir(directory, 0o700); err != nil {
		t.Fatal(err)
	}
	c.Members = append(c.Members, m)
	if err := m.start(); err != nil {
		t.Fatal(err)
	}
}

// AddAndLaunchLearnerMember adds and starts a learner.
func (c *ClusterV3) AddAndLaunchLearnerMember(t testing.TB) { c.add(t, c.Members[0].config, true) }

// GetLearnerMembers lists the learners.
func (c *ClusterV3) GetLearnerMembers() ([]*pb.Member, error) {
	list, err := c.Client(0).MemberList(context.Background())
	if err != nil {
		return nil, err
	}
	var learners []*pb.Member
	for _, m := range list.Members {
		if m.IsLearner {
			learners = append(learners, m)
		}
	}
	return learners, nil
}

// MustNewMember is not supported and skips the test.
func (c *ClusterV3) MustNewMember(t testing.TB, _ *clientv3.MemberAddResponse) *member {
	t.Skip("firn nodes join with --join")
	return nil
}

// Launch is not supported.
func (m *member) Launch() error { return nil }

// Terminate stops all members and deletes their data.
func (c *ClusterV3) Terminate(t testing.TB) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, client := range c.clients {
		if client != nil {
			if err := client.Close(); err != nil {
				t.Error(err)
			}
		}
	}
	for _, m := range c.Members {
		if m.exited != nil {
			m.end(syscall.SIGKILL)
		}
		m.bridge.close()
	}
	os.RemoveAll(c.parent)
}

// WaitLeader returns the leader's index once all running members agree on it.
func (c *ClusterV3) WaitLeader(t testing.TB) int {
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); time.Sleep(tickDuration) {
		leader, found := uint64(0), -1
		agree := true
		for i, m := range c.Members {
			select {
			case <-m.exited:
				continue
			default:
			}
			status, err := m.status()
			agree = agree && err == nil && status.Leader != 0 && (leader == 0 || leader == status.Leader)
			if !agree {
				break
			}
			leader = status.Leader
			agree = status.IsLearner == m.isLearner
			if status.Header.MemberId == leader {
				found = i
			}
		}
		if agree && found >= 0 {
			return found
		}
	}
	t.Fatal("no leader was elected")
	return -1
}

func (c *ClusterV3) waitLeader(t testing.TB, _ []*member) int { return c.WaitLeader(t) }

// Client returns a member's client.
func (c *ClusterV3) Client(i int) *clientv3.Client { return c.clients[i] }

// RandClient returns the client of an arbitrary member.
func (c *ClusterV3) RandClient() *clientv3.Client { return c.clients[rand.Intn(len(c.clients))] }

// TakeClient makes the test responsible for closing a client.
func (c *ClusterV3) TakeClient(i int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients[i] = nil
}

// WaitClientV3 returns when the client reaches its cluster.
func WaitClientV3(t testing.TB, kv clientv3.KV) {
	for deadline := time.Now().Add(readyTimeout); time.Now().Before(deadline); {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_, err := kv.Get(ctx, "/")
		cancel()
		if err == nil {
			return
		}
	}
	t.Fatal("the client cannot reach its cluster")
}

type grpcAPI struct {
	Cluster     pb.ClusterClient
	KV          pb.KVClient
	Lease       pb.LeaseClient
	Watch       pb.WatchClient
	Maintenance pb.MaintenanceClient
	Auth        pb.AuthClient
	Lock        v3lockpb.LockClient
	Election    v3electionpb.ElectionClient
}

func toGRPC(client *clientv3.Client) grpcAPI {
	connection := client.ActiveConnection()
	return grpcAPI{pb.NewClusterClient(connection), pb.NewKVClient(connection),
		pb.NewLeaseClient(connection), pb.NewWatchClient(connection),
		pb.NewMaintenanceClient(connection), pb.NewAuthClient(connection),
		v3lockpb.NewLockClient(connection), v3electionpb.NewElectionClient(connection)}
}

// A bridge proxies clients to a member, providing a stable address and fault injection.
type bridge struct {
	listener net.Listener

	mu           sync.Mutex
	changed      *sync.Cond
	target       string
	isPaused     bool
	isSwallowing bool
	open         map[net.Conn]bool
}

func newBridge(t testing.TB) *bridge {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &bridge{listener: listener, open: map[net.Conn]bool{}}
	b.changed = sync.NewCond(&b.mu)
	go b.run()
	return b
}

func (b *bridge) address() string {
	return "localhost" + b.listener.Addr().String()[strings.LastIndex(b.listener.Addr().String(), ":"):]
}

func (b *bridge) run() {
	for {
		client, err := b.listener.Accept()
		if err != nil {
			return
		}
		go b.serve(client)
	}
}

func (b *bridge) serve(client net.Conn) {
	b.mu.Lock()
	for b.isPaused {
		b.changed.Wait()
	}
	target := b.target
	b.mu.Unlock()
	server, err := net.Dial("tcp", target)
	if err != nil {
		client.Close()
		return
	}
	b.mu.Lock()
	b.open[client], b.open[server] = true, true
	b.mu.Unlock()
	go b.copy(server, client)
	b.copy(client, server)
}

func (b *bridge) copy(to, from net.Conn) {
	bytes := make([]byte, 32<<10)
	for {
		count, err := from.Read(bytes)
		b.mu.Lock()
		isLost := b.isSwallowing
		b.mu.Unlock()
		if err == nil && !isLost {
			_, err = to.Write(bytes[:count])
		}
		if err != nil {
			break
		}
	}
	to.Close()
	from.Close()
	b.mu.Lock()
	delete(b.open, to)
	delete(b.open, from)
	b.mu.Unlock()
}

func (b *bridge) connectTo(target string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.target = target
}

func (b *bridge) drop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for connection := range b.open {
		connection.Close()
	}
}

func (b *bridge) pause(isPaused bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isPaused = isPaused
	b.changed.Broadcast()
}

func (b *bridge) swallow(isSwallowing bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isSwallowing = isSwallowing
}

func (b *bridge) close() {
	b.pause(false)
	b.listener.Close()
	b.drop()
}
