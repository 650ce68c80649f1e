package adopt_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"quorumshift.dev/integrations/go/adopt"
	"quorumshift.dev/integrations/go/internal/hosttest"
	"quorumshift.dev/integrations/go/raftstore"
)

// A service begins stopped, with term 13 and two entries.
type service struct {
	*testing.T
	flaws
	node    adopt.Node
	replica *raftstore.Store
	// user runs the original program; nil for the user of the test.
	user *syscall.Credential
}

func (s *service) open(directory string) (raftstore.Stores, func() error, error) {
	store, err := openFileStore(filepath.Join(directory, "store"), s.flaws)
	snapshots, snapshotsErr := raft.NewFileSnapshotStore(directory, 1, io.Discard)
	stores := raftstore.Stores{Logs: store, Stable: store, Snapshots: snapshots}
	return stores, func() error { return nil }, errors.Join(err, snapshotsErr)
}

func (s *service) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *service) refuses(err error, text string) {
	s.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.Fatalf("got %v, want %q", err, text)
	}
}

func (s *service) join() error  { return s.node.Join(context.Background(), s.replica) }
func (s *service) leave() error { return s.node.Leave(context.Background(), s.replica) }
func (s *service) file() string { return filepath.Join(s.node.Directory, "store") }

func (s *service) find(pattern string) []string {
	found, _ := filepath.Glob(filepath.Join(s.node.Directory, pattern))
	return found
}

func (s *service) write() {
	store, err := openFileStore(s.file(), flaws{})
	s.must(err)
	s.must(store.SetUint64([]byte("CurrentTerm"), 13))
	s.must(store.StoreLogs([]*raft.Log{{Index: uint64(len(store.Entries) + 1), Term: 13}}))
}

// hold keeps the file open in another process, until the test ends.
func (s *service) hold() { s.holdFile(s.file()) }

func (s *service) holdFile(path string) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, unix.EISDIR) {
		file, err = os.Open(path)
	}
	s.must(err)
	defer file.Close()
	holder := exec.Command("cat")
	holder.ExtraFiles = []*os.File{file}
	s.start(holder)
}

func (s *service) workIn(directory string) {
	holder := exec.Command("cat")
	holder.Dir = directory
	s.start(holder)
}

func (s *service) start(holder *exec.Cmd) {
	holder.SysProcAttr = &syscall.SysProcAttr{Credential: s.user}
	input, err := holder.StdinPipe()
	s.must(errors.Join(err, holder.Start()))
	s.Cleanup(func() { s.must(errors.Join(input.Close(), holder.Wait())) })
}

// holdUnseen keeps the file open in a message that nobody receives. No process in /proc has it then,
// as if its holder were in another container.
func (s *service) holdUnseen() {
	file, err := os.OpenFile(s.file(), os.O_RDWR, 0)
	s.must(err)
	defer file.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	s.must(err)
	s.Cleanup(func() { s.must(errors.Join(unix.Close(pair[0]), unix.Close(pair[1]))) })
	s.must(unix.Sendmsg(pair[0], []byte{0}, unix.UnixRights(int(file.Fd())), nil, 0))
}

// asRootWithout gives the stores to another user, and takes capabilities from the test's thread.
func (s *service) asRootWithout(capabilities ...int) {
	if os.Geteuid() != 0 {
		s.Skip("it needs root")
	}
	s.user = &syscall.Credential{Uid: 1234, Gid: 2345}
	for _, path := range append(s.find("*"), s.find("*/old/*")...) {
		s.must(os.Lchown(path, 1234, 2345))
	}
	// At least one process cannot be inspected.
	s.holdFile(os.DevNull)
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var before [2]unix.CapUserData
	s.must(unix.Capget(&header, &before[0]))
	after := before
	for _, capability := range capabilities {
		after[0].Effective &^= 1 << capability
	}
	s.must(unix.Capset(&header, &after[0]))
	s.Cleanup(func() {
		s.must(unix.Capset(&header, &before[0]))
		runtime.UnlockOSThread()
	})
}

// warnings counts the warnings of the node from now on.
func (s *service) warnings() *int {
	count := new(int)
	s.node.Logf = func(format string, _ ...any) { *count += strings.Count(format, "Warning") }
	return count
}

// at acts once, at the nth line of the log that begins with the text.
func (s *service) at(text string, nth int, act func()) {
	s.node.Logf = func(format string, _ ...any) {
		if strings.HasPrefix(format, text) {
			if nth--; nth == 0 {
				act()
			}
		}
	}
}

func (s *service) interruptJoin(text string, nth int) {
	s.at(text, nth, runtime.Goexit)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.Errorf("the join was not interrupted: %v", s.join())
	}()
	<-ended
	s.neitherStarts()
}

func (s *service) neitherStarts() {
	s.Helper()
	_, _, err := s.open(s.node.Directory)
	s.refuses(err, "symbolic links")
	s.refuses(s.node.Check(s.replica), "has not joined")
}

func (s *service) onlyOriginalStarts(entries uint64) {
	s.Helper()
	stores, _, err := s.open(s.node.Directory)
	s.must(err)
	last, _ := stores.Logs.LastIndex()
	if term, _ := stores.Stable.GetUint64([]byte("CurrentTerm")); term != 13 || last != entries {
		s.Fatalf("term %d and %d entries, want %d", term, last, entries)
	}
	s.refuses(s.node.Check(s.replica), "the node has")
}

var situations = map[string]func(s *service){
	"a running node is refused before the copy": func(s *service) {
		s.hold()
		s.refuses(s.join(), "stop the node first")
		if last, _ := s.replica.LastIndex(); last != 0 {
			s.Fatal("the replica was written")
		}
	},
	"a node that starts during the copy gets its stores back": func(s *service) {
		s.at("Copied", 1, s.hold)
		s.refuses(s.join(), "back at their paths")
		s.onlyOriginalStarts(2)
	},
	"an idle node that has only a directory open is refused": func(s *service) {
		s.holdFile(s.find("snapshots")[0])
		s.refuses(s.join(), "snapshots open (stop the node first)")
		s.onlyOriginalStarts(2)
	},
	"a node that enters a store during the copy gets its stores back": func(s *service) {
		s.at("Copied", 1, func() { s.workIn(s.find("snapshots")[0]) })
		s.refuses(s.join(), "is the working directory of process")
		s.onlyOriginalStarts(2)
	},
	"a node that knows a store by another name is refused": func(s *service) {
		s.must(os.Link(s.file(), s.file()+"-alias"))
		s.holdFile(s.file() + "-alias")
		s.refuses(s.join(), "because process")
	},
	"the directory around the stores leads to the fences, so it may be in use": func(s *service) {
		s.holdFile(s.node.Directory)
		s.workIn(s.node.Directory)
		s.must(errors.Join(s.join(), s.node.Check(s.replica)))
	},
	"root in a container finds a node that it may not inspect": func(s *service) {
		s.asRootWithout(unix.CAP_SYS_PTRACE, unix.CAP_LEASE)
		s.hold()
		s.node.AssumeStopped = true
		s.refuses(s.join(), "a process that cannot be inspected has")
		s.onlyOriginalStarts(2)
	},
	"root in a container joins a stopped node": func(s *service) {
		s.asRootWithout(unix.CAP_SYS_PTRACE, unix.CAP_LEASE)
		s.must(errors.Join(s.join(), s.node.Check(s.replica)))
	},
	"a join that cannot tell needs the option": func(s *service) {
		s.asRootWithout(unix.CAP_SYS_PTRACE, unix.CAP_LEASE, unix.CAP_SETUID)
		s.refuses(s.join(), "set AssumeStopped")
		s.onlyOriginalStarts(2)
		s.node.AssumeStopped = true
		s.must(errors.Join(s.join(), s.node.Check(s.replica)))
	},
	"a join that cannot tell behind the fences only warns": func(s *service) {
		s.interruptJoin("Reopened", 1)
		s.asRootWithout(unix.CAP_SYS_PTRACE, unix.CAP_LEASE, unix.CAP_SETUID)
		warnings := s.warnings()
		s.must(errors.Join(s.join(), s.node.Check(s.replica)))
		if *warnings != 1 {
			s.Fatalf("%d warnings", *warnings)
		}
	},
	"an unseen node that starts during the copy gets its stores back": func(s *service) {
		s.at("Copied", 1, s.holdUnseen)
		s.refuses(s.join(), "back at their paths")
		s.onlyOriginalStarts(2)
	},
	"the program's own descriptors are no holder": func(s *service) {
		keep := func(flag int) {
			file, err := os.OpenFile(s.file(), flag, 0)
			s.must(err)
			s.Cleanup(func() { s.must(file.Close()) })
		}
		keep(os.O_RDONLY)
		s.at("Copied", 1, func() { keep(os.O_RDWR) })
		s.must(errors.Join(s.join(), s.node.Check(s.replica)))
	},
	"a write of an unseen process is kept": func(s *service) {
		s.at("Copied", 1, s.write)
		s.refuses(s.join(), "back at their paths")
		s.onlyOriginalStarts(3)
		s.refuses(s.join(), "replica delete")
	},
	"a resumed join finds a write, and an interrupted restoration continues": func(s *service) {
		s.interruptJoin("Fencing", 2)
		s.write()
		s.interruptJoin("Replacing", 1)
		s.interruptJoin("Replacing", 2)
		s.refuses(s.join(), "back at their paths")
		s.onlyOriginalStarts(3)
	},
	"kept stores that have lost data are not restored": func(s *service) {
		backup, err := os.ReadFile(s.file())
		s.must(err)
		s.write()
		s.interruptJoin("Reopened", 1)
		kept := s.find("*/old/store")[0]
		s.must(os.Rename(kept, kept+".away"))
		s.refuses(s.join(), "a kept store is missing")
		s.must(os.WriteFile(kept, backup, 0o600))
		s.refuses(s.join(), "Neither program starts")
		s.neitherStarts()
		s.must(os.Rename(kept+".away", kept))
		s.must(s.join())
	},
	"kept stores are not restored while they are being repaired": func(s *service) {
		backup, err := os.ReadFile(s.file())
		s.must(err)
		s.write()
		s.interruptJoin("Reopened", 1)
		kept := s.find("*/old/store")[0]
		s.must(os.WriteFile(kept, backup, 0o600))
		s.holdFile(kept)
		s.refuses(s.join(), "end that process")
		s.neitherStarts()
	},
	"a second leave does not touch the stores that the first is writing": func(s *service) {
		s.must(s.join())
		s.at("Copied", 1, func() { s.refuses(s.leave(), "another Leave") })
		s.must(s.leave())
		s.onlyOriginalStarts(2)
	},
	"a node that has joined never gets its old stores back": func(s *service) {
		s.must(s.join())
		s.must(s.replica.StoreLog(&raft.Log{Index: 3, Term: 13}))
		s.must(errors.Join(s.join(), s.leave()))
		s.onlyOriginalStarts(3)
	},
	"a store that forgets its keys is refused in both directions": func(s *service) {
		s.forgetsKeys = true
		s.refuses(s.join(), "could never leave")
		s.node.OneWay = true
		s.must(s.join())
		s.refuses(s.leave(), "has term 0")
		s.must(s.node.Check(s.replica))
		if left := s.find("*/new"); len(left) > 0 {
			s.Fatalf("%s still takes space", left)
		}
		s.forgetsKeys = false
		s.must(s.leave())
		s.onlyOriginalStarts(2)
	},
	"a log that must begin at index 1 joins only one way": func(s *service) {
		s.beginsAtOne = true
		s.refuses(s.join(), "set OneWay")
		s.onlyOriginalStarts(2)
		s.node.OneWay = true
		s.must(errors.Join(s.join(), s.node.Check(s.replica)))
	},
	"the trial does not write to the real stores": func(s *service) {
		s.node.Open = func(string) (raftstore.Stores, func() error, error) { return s.open(s.node.Directory) }
		s.refuses(s.join(), "not returned empty stores")
		s.onlyOriginalStarts(2)
	},
	"root leaves everything to the service's user": func(s *service) {
		if os.Geteuid() != 0 {
			s.Skip("it needs root")
		}
		for _, path := range s.find("*") {
			s.must(os.Chown(path, 1234, 2345))
		}
		owned := func(path string, info fs.FileInfo, err error) error {
			if stat := info.Sys().(*syscall.Stat_t); path != s.node.Directory && (stat.Uid != 1234 || stat.Gid != 2345) {
				return fmt.Errorf("%s belongs to %d:%d", path, stat.Uid, stat.Gid)
			}
			return err
		}
		s.must(errors.Join(s.join(), filepath.Walk(s.node.Directory, owned)))
		s.must(os.RemoveAll(s.find("quorumshift-*")[0]))
		s.must(errors.Join(s.leave(), filepath.Walk(s.node.Directory, owned)))
	},
}

func TestAStoreWithoutALock(t *testing.T) {
	var members []string
	for i := range len(situations) {
		members = append(members, fmt.Sprintf("boltdb-%d", i))
	}
	host := hosttest.Start(t, members...)
	for name, situation := range situations {
		var warned strings.Builder
		logger := hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: &warned})
		options := raftstore.Options{Socket: host.Socket, Cluster: hosttest.Cluster, Member: members[0], Logger: logger}
		members = members[1:]
		t.Run(name, func(t *testing.T) {
			replica, err := raftstore.Open(context.Background(), options)
			s := &service{T: t, replica: replica}
			s.must(err)
			defer replica.Close()
			s.node = adopt.Node{Directory: t.TempDir(), Names: []string{"snapshots", "store"}, Open: s.open}
			s.write()
			s.write()
			s.onlyOriginalStarts(2)
			situation(s)
			if s.must(replica.Close()); warned.Len() > 0 {
				t.Fatalf("the store has warned: %s", &warned)
			}
		})
	}
}
