// SPDX-License-Identifier: Apache-2.0

// Runs one member of Firn or etcd on loopback, and reads its counters from /proc.

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const startTimeout = 10 * time.Minute

type server struct {
	options    *options
	program    string
	isSlowDisk bool
	joins      string // The native address of the member that this one joins as a learner, if any.

	addresses addresses
	client    *client
	process   *os.Process
	exited    chan struct{}
	peakRSS   float64 // Of the processes that have ended.
}

func (s *server) isEtcd() bool { return filepath.Base(s.program) == "etcd" }

// All builds of Firn share a store, so that only the first has to fill it.
func (s *server) directory() string {
	if s.isEtcd() {
		return filepath.Join(s.options.data, "etcd")
	}
	if s.joins != "" {
		return filepath.Join(s.options.data, "firn-learner")
	}
	return filepath.Join(s.options.data, "firn")
}

func (s *server) command() *exec.Cmd {
	if s.isEtcd() {
		return exec.Command(s.program, "--data-dir="+s.directory(),
			"--listen-client-urls=http://"+s.addresses.etcd,
			"--advertise-client-urls=http://"+s.addresses.etcd,
			"--listen-peer-urls=http://"+s.addresses.peer, "--quota-backend-bytes=1000000000000",
			"--logger=zap", "--log-level=error")
	}
	command := exec.Command(s.program, append([]string{"serve", "--data=" + s.directory(),
		"--etcd-listen=" + s.addresses.etcd, "--listen=" + s.addresses.native,
		"--peer-listen=" + s.addresses.peer, "--http-listen", "",
		"--memory=" + s.options.memory}, s.options.firnArguments...)...)
	if s.joins != "" {
		command.Args = append(command.Args, "--join="+s.joins, "--learner")
	}
	if s.isSlowDisk {
		command.Env = append(os.Environ(), "LD_PRELOAD="+s.options.slowdown, "SLOWDOWN_READS=1")
	}
	return command
}

// launch uses a thread of its own, which ends with the server, or kills it if the benchmark ends.
func (s *server) launch(command *exec.Cmd) error {
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started, exited := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer close(exited)
		var err error
		if s.isSlowDisk {
			err = slowDownSyncs()
		}
		if err == nil {
			err = command.Start()
		}
		started <- err
		command.Wait()
	}()
	err := <-started
	s.process, s.exited = command.Process, exited
	return err
}

// start returns the time until the server has answered a linearizable read.
func (s *server) start() (time.Duration, error) {
	addresses, err := addressesOf(s.directory())
	if err != nil {
		return 0, err
	}
	s.addresses = addresses
	log, err := os.OpenFile(s.directory()+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	command := s.command()
	command.Stdout, command.Stderr = log, log
	began := time.Now()
	if err := s.launch(command); err != nil {
		return 0, err
	}
	for time.Since(began) < startTimeout {
		if s.client, err = dial(s.addresses.etcd); err == nil {
			if _, err = s.revision(); err == nil {
				return time.Since(began), nil
			}
			s.client.close()
		}
		select {
		case <-s.exited:
			return 0, fmt.Errorf("the server exited. %s ends with:\n%s", log.Name(), lastLines(log.Name()))
		case <-time.After(10 * time.Millisecond):
		}
	}
	return 0, fmt.Errorf("the server did not start within %v: %w", startTimeout, err)
}

func lastLines(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}

func (s *server) kill() {
	if s.process != nil {
		s.peakRSS = s.peakMemory()
		s.process.Kill()
		<-s.exited
		s.process = nil
	}
}

func (s *server) revision() (int64, error) {
	response, err := s.client.call(rangeMethod, getRequest([]byte("/")))
	return response.revision(), err
}

// leave removes this member from its cluster, through `other`.
func (s *server) leave(other *server) error {
	response, err := s.client.call(rangeMethod, getRequest([]byte("/")))
	if err == nil {
		_, err = other.client.call(memberRemoveMethod, memberRemoveRequest(response.member()))
	}
	return err
}

func (s *server) compact(revision int64) error {
	_, err := s.client.call(compactMethod, compactRequest(revision))
	if err != nil && strings.Contains(err.Error(), "compacted") {
		return nil // Nothing was written since the last time.
	}
	return err
}

// readProc returns "" if the process or thread has ended.
func (s *server) readProc(file string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.process.Pid, file))
	return string(text)
}

// numberAfter returns the word with this index after the label, or 0.
func numberAfter(text, label string, index int) float64 {
	_, rest, _ := strings.Cut(text, label)
	if words := strings.Fields(rest); index < len(words) {
		number, _ := strconv.ParseFloat(words[index], 64)
		return number
	}
	return 0
}

func (s *server) peakMemory() float64 {
	return max(s.peakRSS, numberAfter(s.readProc("status"), "VmHWM:", 0)*1024)
}

type usage struct {
	cpuSeconds float64
	// Through system calls, from the page cache and from sockets too.
	bytesRead, bytesWritten float64
}

func (s *server) usageSince(before usage) usage {
	const ticksPerSecond = 100
	stat, io := s.readProc("stat"), s.readProc("io")
	return usage{
		(numberAfter(stat, ") ", 11)+numberAfter(stat, ") ", 12))/ticksPerSecond - before.cpuSeconds,
		numberAfter(io, "rchar:", 0) - s.scrubbedBytes() - before.bytesRead,
		numberAfter(io, "wchar:", 0) - before.bytesWritten}
}

func (s *server) usage() usage { return s.usageSince(usage{}) }

type thread struct{ id, name string }

func (s *server) threads() (threads []thread) {
	tasks, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", s.process.Pid))
	for _, task := range tasks {
		name := strings.TrimSpace(s.readProc("task/" + task.Name() + "/comm"))
		threads = append(threads, thread{task.Name(), name})
	}
	return threads
}

func (s *server) threadCPUSeconds() map[thread]float64 {
	seconds := map[thread]float64{}
	for _, each := range s.threads() {
		seconds[each] = numberAfter(s.readProc("task/"+each.id+"/schedstat"), "", 0) / 1e9
	}
	return seconds
}

// scrubbedBytes is what Firn has reread to find damage, which it does whatever the load.
func (s *server) scrubbedBytes() (total float64) {
	for _, each := range s.threads() {
		if each.name == "firn-scrub" {
			total += numberAfter(s.readProc("task/"+each.id+"/io"), "rchar:", 0)
		}
	}
	return total
}

// settle waits until the server has been nearly idle for the quiet period.
func (s *server) settle() error {
	for began := time.Now(); time.Since(began) < startTimeout; {
		before := s.usage()
		time.Sleep(s.options.quiet)
		used := s.usageSince(before)
		if limit := s.options.quiet.Seconds(); used.cpuSeconds < 0.05*limit &&
			used.bytesRead+used.bytesWritten < 1e6*limit {
			return nil
		}
	}
	return fmt.Errorf("the server is still busy after %v without load", startTimeout)
}

func (s *server) diskBytes() (total float64, err error) {
	err = filepath.Walk(s.directory(), func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			total += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
	return total, err
}
