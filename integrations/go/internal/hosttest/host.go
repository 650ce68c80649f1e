// Package hosttest runs the real storage host for tests.
package hosttest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Families that a replica's state may be kept in.
var Families = []string{"local", "rocksdb", "sqlite", "boltdb", "wal"}

// The wal family must be told which stable keys are numbers.
var uriOptions = map[string]string{"wal": "?numbers=number"}

// Cluster is the one that every host here serves.
const Cluster = "kv"

// A Host is one storage host with its directory, through any number of restarts.
type Host struct {
	Socket    string
	Directory string

	t       testing.TB
	config  string
	mu      sync.Mutex
	process *exec.Cmd
	ended   chan struct{}
	lines   []string
}

// Start runs a host that serves these members, each in the family that its name begins with
// ("local", "rocksdb-2"). It skips the test where the host cannot run, which is an error where
// QUORUMSHIFT_REQUIRE_TOOLCHAINS is 1.
func Start(t testing.TB, members ...string) *Host {
	t.Helper()
	return StartWith(t, nil, members...)
}

// StartWith is Start with more settings of the host's configuration.
func StartWith(t testing.TB, settings map[string]any, members ...string) *Host {
	t.Helper()
	requireToolchain(t)
	// A unix socket's path has at most 107 bytes: t.TempDir() may be longer.
	directory, err := os.MkdirTemp("", "quorumshift-go-")
	if err != nil {
		t.Fatal(err)
	}
	h := &Host{
		Socket: filepath.Join(directory, "host.sock"), Directory: directory,
		t: t, config: filepath.Join(directory, "host.json"),
	}
	if err := h.configure(settings, members); err != nil {
		t.Fatal(err)
	}
	h.Run()
	t.Cleanup(func() {
		h.End(syscall.SIGTERM)
		os.RemoveAll(directory)
	})
	return h
}

func (h *Host) configure(settings map[string]any, members []string) error {
	replicas := []map[string]any{}
	for _, member := range members {
		family, _, _ := strings.Cut(member, "-")
		replicas = append(replicas, map[string]any{
			"cluster": Cluster, "member": member, "create": true,
			"uri": fmt.Sprintf("%s://%s/%s%s", family, h.Directory, member, uriOptions[family]),
		})
	}
	whole := map[string]any{
		"stateDir": filepath.Join(h.Directory, "state"), "socket": h.Socket, "replicas": replicas,
	}
	maps.Copy(whole, settings)
	config, err := json.Marshal(whole)
	if err != nil {
		return err
	}
	return os.WriteFile(h.config, config, 0o600)
}

// Run starts the process, and waits until it serves.
func (h *Host) Run() {
	h.t.Helper()
	process := exec.Command("node", program(), "host", "--config", h.config)
	output, err := process.StderrPipe()
	if err != nil {
		h.t.Fatal(err)
	}
	if err := process.Start(); err != nil {
		h.t.Fatal(err)
	}
	ready, ended := make(chan struct{}), make(chan struct{})
	h.mu.Lock()
	h.process, h.ended = process, ended
	h.mu.Unlock()
	go func() {
		defer close(ended)
		scanner := bufio.NewScanner(output)
		// At a longer line, the scanner stops, and the host blocks on the full pipe.
		scanner.Buffer(nil, 1<<30)
		for scanner.Scan() {
			h.mu.Lock()
			h.lines = append(h.lines, scanner.Text())
			h.mu.Unlock()
			if strings.Contains(scanner.Text(), "is ready") {
				close(ready)
			}
		}
		_ = process.Wait()
	}()
	select {
	case <-ready:
	case <-ended:
		h.t.Fatalf("the host ended:\n%s", h.Lines())
	case <-time.After(30 * time.Second):
		h.t.Fatalf("the host is not ready:\n%s", h.Lines())
	}
}

// Replica runs a "quorumshift replica" command, which must succeed.
func (h *Host) Replica(args ...string) {
	h.t.Helper()
	command := exec.Command("node", program(), "replica")
	command.Args = append(append(command.Args, args...), "--socket", filepath.Join(h.Directory, "host-admin.sock"))
	if output, err := command.CombinedOutput(); err != nil {
		h.t.Fatalf("%v\n%s", err, output)
	}
}

// Signal sends the signal: SIGSTOP makes the host stand still, SIGCONT go on.
func (h *Host) Signal(signal syscall.Signal) {
	h.mu.Lock()
	defer h.mu.Unlock()
	_ = h.process.Process.Signal(signal)
}

// End sends the signal, and waits for the end.
func (h *Host) End(signal syscall.Signal) {
	h.mu.Lock()
	ended := h.ended
	h.mu.Unlock()
	h.Signal(signal)
	<-ended
}

// Lines is what the host has said.
func (h *Host) Lines() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Join(h.lines, "\n")
}

func root() string {
	_, file, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(file), "..", "..", "..", "..")
}

func program() string { return filepath.Join(root(), "bin", "quorumshift.mjs") }

func requireToolchain(t testing.TB) {
	t.Helper()
	_, noNode := exec.LookPath("node")
	_, noBuild := os.Stat(filepath.Join(root(), "dist", "cli", "main.js"))
	missing := errors.Join(noNode, noBuild)
	if missing == nil {
		return
	}
	if os.Getenv("QUORUMSHIFT_REQUIRE_TOOLCHAINS") == "1" {
		t.Fatalf("this test needs the storage host (node, and npm run build): %v", missing)
	}
	t.Skipf("skipped: it needs the storage host (node, and npm run build): %v", missing)
}
