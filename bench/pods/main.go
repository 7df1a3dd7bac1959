// SPDX-License-Identifier: Apache-2.0

// pods measures one member of Firn or etcd that holds many Kubernetes pods. See bench/README.md.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	podCount, leaseCount, inFlight int
	garbage                        int64
	rate                           float64
	duration, compactEvery, quiet  time.Duration
	memory, data, slowdown, json   string
	steps, disks                   []string
	firnArguments, programs        []string
}

func parseOptions() (*options, error) {
	o := &options{}
	flag.IntVar(&o.podCount, "pods", 1_000_000, "number of pods, of 10 KB on average")
	flag.IntVar(&o.leaseCount, "leases", 10_000, "number of node leases")
	flag.IntVar(&o.inFlight, "in-flight", 256, "concurrent updates")
	flag.Int64Var(&o.garbage, "garbage", 20_000, "updates before the Compact that is measured")
	flag.Float64Var(&o.rate, "rate", 0,
		"paced updates a second (default 80% of the peak, and 2000 for join)")
	flag.DurationVar(&o.duration, "duration", 2*time.Minute,
		"of the peak load and of the paced load; leases get a quarter")
	flag.DurationVar(&o.compactEvery, "compact-every", time.Minute, "interval of Compact under load")
	flag.DurationVar(&o.quiet, "quiet", 3*time.Second, "idle time after which a server has settled")
	flag.StringVar(&o.memory, "memory", "1GiB", "Firn's memory budget")
	flag.StringVar(&o.data, "data", "",
		"directory that keeps the stores for later runs (default a temporary one in /var/tmp)")
	flag.StringVar(&o.slowdown, "slowdown", "",
		"path of firn-bench-slowdown.so (default beside the first program)")
	flag.StringVar(&o.json, "json", "", "also write the figures to this file")
	flag.Func("firn-argument", "extra argument of firn serve; repeatable", func(word string) error {
		o.firnArguments = append(o.firnArguments, word)
		return nil
	})
	stepList := flag.String("steps", "update,restart,list,lease,compact,snapshot",
		"what to measure, in this order; also takes join; empty to only fill the store")
	diskList := flag.String("disks", "fast", "fast, slow or both; slow adds 1 ms to reads, 2 ms to syncs")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "Usage: pods [flags] PROGRAM...\nA program is firn or etcd, by its name.")
		flag.PrintDefaults()
	}
	flag.Parse()
	isComma := func(r rune) bool { return r == ',' }
	o.steps, o.disks = strings.FieldsFunc(*stepList, isComma), strings.FieldsFunc(*diskList, isComma)
	o.programs = flag.Args()
	return o, o.validate()
}

func (o *options) validate() error {
	switch {
	case len(o.programs) == 0:
		return errors.New("name at least one program, after the flags")
	case o.inFlight < 1 || min(o.podCount, o.leaseCount) < max(o.inFlight, 5):
		return errors.New("--in-flight must be positive, and --pods and --leases at least that and 5")
	case min(o.duration, o.compactEvery, o.quiet) <= 0 || o.garbage <= 0 || o.rate < 0:
		return errors.New("--duration, --compact-every, --quiet, --garbage and --rate must be positive")
	case slices.ContainsFunc(o.steps, func(step string) bool { return steps[step] == nil }):
		return errors.New("--steps takes update, restart, list, lease, compact, snapshot and join")
	case slices.ContainsFunc(o.disks, func(disk string) bool { return disk != "fast" && disk != "slow" }):
		return errors.New("--disks takes fast, slow or fast,slow")
	}
	if o.slowdown == "" {
		o.slowdown = filepath.Join(filepath.Dir(o.programs[0]), "firn-bench-slowdown.so")
	}
	isFirn := func(program string) bool { return !(&server{program: program}).isEtcd() }
	if _, err := os.Stat(o.slowdown); err != nil && slices.Contains(o.disks, "slow") &&
		slices.ContainsFunc(o.programs, isFirn) {
		return fmt.Errorf("%w: build the target firn_bench_slowdown, or pass --slowdown", err)
	}
	return nil
}

// fill uses the fast disk, whichever is measured.
func fill(o *options, program string, pods *objects) error {
	fmt.Fprintf(os.Stderr, "%s: filling the store with %d pods\n", program, o.podCount)
	s := &server{options: o, program: program}
	defer s.kill()
	if _, err := s.start(); err != nil {
		return err
	}
	if err := pods.fill(s.client, o.inFlight); err != nil {
		return err
	}
	return s.settle()
}

// run starts a new process, whose cache is empty.
func (b *benchmark) run() error {
	defer b.server.kill()
	if _, err := b.server.start(); err != nil {
		return err
	}
	for _, step := range b.steps {
		if err := steps[step](b); err != nil {
			return fmt.Errorf("%s: %w", step, err)
		}
	}
	return b.addSpace()
}

func measure(o *options) error {
	corpus() // Not while the time runs.
	var columns []*column
	defer func() { printTable(fmt.Sprintf("%d pods", o.podCount), columns) }()
	for _, program := range o.programs {
		pods := newPods(o.podCount)
		if err := fill(o, program, pods); err != nil {
			return fmt.Errorf("%s: %w", program, err)
		}
		for _, disk := range o.disks {
			c := newColumn(filepath.Base(program), disk+" disk")
			columns = append(columns, c)
			s := &server{options: o, program: program, isSlowDisk: disk == "slow"}
			if err := (&benchmark{o, s, pods, c}).run(); err != nil {
				return fmt.Errorf("%s: %w", c.heading(), err)
			}
		}
	}
	if o.json == "" {
		return nil
	}
	return writeJSON(o.json, columns)
}

// measureInDirectory removes a temporary directory even after an interrupt.
func measureInDirectory(o *options) (err error) {
	if o.data == "" {
		if o.data, err = os.MkdirTemp("/var/tmp", "firn-bench-"); err != nil {
			return err
		}
		defer os.RemoveAll(o.data)
	} else if err = os.MkdirAll(o.data, 0o755); err != nil {
		return err
	}
	interrupts, result := make(chan os.Signal, 1), make(chan error)
	signal.Notify(interrupts, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	go func() { result <- measure(o) }()
	select {
	case err = <-result:
		return err
	case <-interrupts:
		return errors.New("interrupted")
	}
}

func main() {
	o, err := parseOptions()
	if err != nil {
		fmt.Fprintln(os.Stderr, "pods:", err)
		os.Exit(2)
	}
	if err := measureInDirectory(o); err != nil {
		fmt.Fprintln(os.Stderr, "pods:", err)
		os.Exit(1)
	}
}
