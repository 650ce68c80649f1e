package twofiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quorumshift.dev/integrations/go/internal/hosttest"
	"quorumshift.dev/integrations/go/raftstore"
)

// TestMain also runs the service's two programs, each in a process of its own.
func TestMain(m *testing.M) {
	if len(os.Args) != 7 || os.Args[1] != "program" {
		os.Exit(m.Run())
	}
	time.AfterFunc(time.Minute, func() { panic("the program hangs") })
	killAt, _ := strconv.Atoi(os.Args[6])
	if err := program(os.Args[2], os.Args[3], os.Args[4], os.Args[5], killAt); err != nil {
		log.Fatal(err)
	}
}

// program is killed at the given step, which is a line of its log or a call of the snapshot store.
func program(command, directory, socket, member string, killAt int) error {
	if command == "original" {
		stores, _, err := openStores(directory)
		if err != nil {
			return err
		}
		running, err := serve(stores.Logs, stores.Stable, stores.Snapshots)
		if err != nil {
			return err
		}
		return running.Shutdown().Error()
	}
	step := func() {
		if killAt--; killAt == 0 {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	}
	node := describe(directory)
	node.Logf = func(string, ...any) { step() }
	node.Open = func(directory string) (raftstore.Stores, func() error, error) {
		stores, closeAll, err := openStores(directory)
		stores.Snapshots = steppingSnapshots{stores.Snapshots, step}
		return stores, closeAll, err
	}
	if command == "join-some" {
		command, node.Names = "join", node.Names[:2]
	}
	options := raftstore.Options{Socket: socket, Cluster: hosttest.Cluster, Member: member}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	start := func(logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore) (*raft.Raft, error) {
		running, err := serve(logs, stable, snapshots)
		if command != "replaced" {
			stop()
			return running, err
		}
		_, openErr := raftstore.Open(ctx, options)
		// The store notices its successor at its next write.
		_ = stable.SetUint64([]byte("schema"), 7)
		return running, errors.Join(err, openErr)
	}
	return run(ctx, command, node, options, start)
}

type steppingSnapshots struct {
	raft.SnapshotStore
	step func()
}

func (s steppingSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.step()
	return s.SnapshotStore.Open(id)
}

func (s steppingSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, at uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	defer s.step()
	return s.SnapshotStore.Create(version, index, term, members, at, transport)
}

type service struct {
	*testing.T
	host              *hosttest.Host
	directory, member string
	acknowledged      int
}

func (s *service) run(command string, killAt int) (string, error) {
	output, err := exec.Command(
		os.Args[0], "program", command, s.directory, s.host.Socket, s.member, strconv.Itoa(killAt)).CombinedOutput()
	return string(output), err
}

func (s *service) must(command string) {
	s.Helper()
	if output, err := s.run(command, 0); err != nil {
		s.Fatalf("%s: %v\n%s", command, err, output)
	}
}

func (s *service) refuses(command, text string) {
	s.Helper()
	if output, err := s.run(command, 0); err == nil || !strings.Contains(output, text) {
		s.Fatalf("%s: %v, want %q in\n%s", command, err, text, output)
	}
}

func (s *service) isKilled(command string, step int) bool {
	s.Helper()
	output, err := s.run(command, step)
	if err != nil && err.Error() != "signal: killed" {
		s.Fatalf("%s: %v\n%s", command, err, output)
	}
	return err != nil
}

// startBoth tries both programs, and names the one that starts. It must have every command.
func (s *service) startBoth() (started string) {
	s.Helper()
	for _, command := range []string{"original", "new"} {
		output, err := s.run(command, 0)
		if !strings.Contains(output, "started") {
			continue
		}
		s.acknowledged += 2
		want := fmt.Sprintf("has %d commands, 7, abcdefgh", s.acknowledged)
		if err != nil || !strings.Contains(output, want) {
			s.Fatalf("%s: %v, want %q in\n%s", command, err, want, output)
		}
		started += command
	}
	return started
}

func (s *service) startsOnly(command string) {
	s.Helper()
	if started := s.startBoth(); started != command {
		s.Fatalf("%q started instead of %q", started, command)
	}
}

func TestAKillAtEveryStepOfBothDirections(t *testing.T) {
	var members []string
	for step := range 12 {
		members = append(members, fmt.Sprintf("boltdb-%d", step), fmt.Sprintf("local-%d", step))
	}
	host := hosttest.Start(t, members...)
	outcomes := map[string]bool{}
	for step, killed := 1, true; killed; step++ {
		s := &service{T: t, host: host, directory: t.TempDir(), member: members[2*step-2]}
		s.startsOnly("original")
		killed = s.isKilled("join", step)
		started := s.startBoth()
		outcomes["join "+started] = true
		if output, _ := s.run("join", 0); started == "original" && strings.Contains(output, "replica delete") {
			s.member = members[2*step-1]
		}
		s.must("join")
		s.startsOnly("new")
		killed = s.isKilled("leave", step) || killed
		outcomes["leave "+s.startBoth()] = true
		s.must("leave")
		s.startsOnly("original")
		if kept, _ := filepath.Glob(s.directory + "/quorumshift-*/old/snapshots/*/state.bin"); len(kept) == 0 {
			t.Fatal("the old files are gone")
		}
	}
	if len(outcomes) != 6 {
		t.Fatalf("the kills missed a stage: %v", outcomes)
	}
}

func TestRefusalsAndTheirRemedies(t *testing.T) {
	host := hosttest.Start(t, "local", "sqlite")
	s := &service{T: t, host: host, directory: t.TempDir(), member: "local"}
	s.refuses("join", "a store is missing")
	s.startsOnly("original")
	s.refuses("create", "use Join")
	s.refuses("leave", "has not joined")
	s.refuses("join-some", "but Open creates")
	_, stop, err := openStores(s.directory)
	s.refuses("join", "stop the node first")
	if err := errors.Join(err, stop()); err != nil {
		t.Fatal(err)
	}
	s.must("join")

	running, err := raftstore.Open(
		context.Background(), raftstore.Options{Socket: host.Socket, Cluster: hosttest.Cluster, Member: s.member})
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"join", "leave", "create"} {
		s.refuses(command, "session.in-use")
	}
	if err := errors.Join(running.SetUint64([]byte("schema"), 7), running.Close()); err != nil {
		t.Fatal(err)
	}
	s.must("join")

	other := &service{T: t, host: host, directory: s.directory, member: "sqlite"}
	other.refuses("join", "the fence of another replica")
	other.startsOnly("")
	other.directory = t.TempDir()
	other.must("create")
	other.startsOnly("new")
	other.must("leave")
	other.startsOnly("original")
	other.member = s.member
	other.refuses("new", "may be outdated")
	other.refuses("leave", "may be outdated")

	s.must("leave")
	s.startsOnly("original")
	s.refuses("join", "replica delete")
	host.Replica("delete", "kv/local", "--reason", "rejoin", "--yes")
	host.End(syscall.SIGTERM)
	host.Run()
	s.must("join")
	s.startsOnly("new")
	s.refuses("replaced", "session.fenced")
}

func TestAWalReplicaNeedsTheKeysInItsURI(t *testing.T) {
	host := hosttest.Start(t, "wal")
	s := &service{T: t, host: host, directory: t.TempDir(), member: "wal"}
	s.startsOnly("original")
	s.refuses("join", "Declare all of Keys")
	host.Replica("delete", "kv/wal", "--reason", "rejoin", "--yes")
	host.End(syscall.SIGTERM)
	path := filepath.Join(host.Directory, "host.json")
	config, err := os.ReadFile(path)
	declared := strings.Replace(string(config), "?numbers=number", "?numbers=schema&bytes=cluster-id", 1)
	if err := errors.Join(err, os.WriteFile(path, []byte(declared), 0o600)); err != nil {
		t.Fatal(err)
	}
	host.Run()
	s.must("join")
	s.startsOnly("new")
}
