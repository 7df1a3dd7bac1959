// SPDX-License-Identifier: Apache-2.0

// Package testserver gives the API server's storage tests a Firn process in place of an embedded
// etcd. FIRN_PROGRAM is the path to Firn.
package testserver

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"k8s.io/apimachinery/pkg/util/wait"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// NewTestConfig returns the settings for RunEtcd. Tests change only the progress interval.
func NewTestConfig(testing.TB) *embed.Config {
	return &embed.Config{WatchProgressNotifyInterval: 10 * time.Minute}
}

// RunEtcd starts a node that lives as long as the test, and returns its client.
func RunEtcd(t testing.TB, config *embed.Config) *kubernetes.Client {
	check := func(step string, err error) {
		if err != nil {
			t.Fatalf("cannot %s Firn: %v", step, err)
		}
	}
	if config == nil {
		config = NewTestConfig(t)
	}
	var log bytes.Buffer
	node := exec.Command(os.Getenv("FIRN_PROGRAM"), "serve", "--ready-file", "ready",
		"--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0", "--http-listen", "",
		"--etcd-listen", "127.0.0.1:0", "--durability", "process", "--log-level", "warning",
		"--etcd-progress", fmt.Sprint(config.WatchProgressNotifyInterval.Milliseconds(), "ms"))
	node.Dir, node.Env, node.Stderr = t.TempDir(), []string{}, &log
	node.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check("start", node.Start())
	t.Cleanup(func() {
		node.Process.Kill()
		node.Wait()
		t.Log(log.String())
	})

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var addresses struct{ Etcd string }
	check("wait for", wait.PollUntilContextCancel(ctx, 10*time.Millisecond, true,
		func(context.Context) (bool, error) {
			text, _ := os.ReadFile(filepath.Join(node.Dir, "ready"))
			return json.Unmarshal(text, &addresses) == nil, nil
		}))
	client, err := kubernetes.New(
		clientv3.Config{Endpoints: []string{addresses.Etcd}, Logger: zap.NewNop()})
	check("connect to", err)
	t.Cleanup(func() { client.Close() })
	_, err = client.KV.Get(ctx, "ready")
	check("read from", err)

	// The tests count requests through these wrappers.
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.Kubernetes, client.KV = lists, storagetesting.NewKVRecorder(client.KV, lists)
	return client
}
