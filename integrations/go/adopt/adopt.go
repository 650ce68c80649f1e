// Package adopt moves a stopped hashicorp/raft node from its own stores to a storage host, and back,
// with [raftstore.Copy]. After a crash at any point, a program either starts on the node's complete
// and current state or does not start (FAM-14).
//
// The original program needs no change, because a fence replaces each of its paths. The new program
// calls [Node.Check], which reads a stable key of the replica:
//
//	Join:  copy, save "copied", fence the paths, save "joined"
//	Leave: copy into new stores, save "left", replace the fences with those stores
//
// The key and the fences have the id of one join, so that a replica matches only its own fences.
package adopt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"quorumshift.dev/integrations/go/raftstore"
)

const (
	stageKey = "quorumshift-adoption"
	copied   = "copied"
	joined   = "joined"
	left     = "left"
)

// A Node describes the original program's storage.
type Node struct {
	// Directory contains the stores. Its other files stay where they are.
	Directory string
	// Names lists every file and directory of the stores, directly in Directory. Put the snapshots
	// first. hashicorp/raft lists them by path when it starts, so their fence also stops a program
	// that has already opened another file and waits for its lock.
	Names []string
	// Open opens or creates the stores in the given directory, with the original program's
	// libraries and options, and returns a function that closes them. It must take the locks that
	// the original program takes.
	Open func(directory string) (stores raftstore.Stores, close func() error, err error)
	// Keys names the program's own stable keys.
	Keys raftstore.CopyOptions
	// Logf, if set, gets a line for each step and warning.
	Logf func(format string, values ...any)
}

// Check returns nil if the node may start on the replica. Call it before hashicorp/raft gets the
// store, and before any bootstrap.
func (n Node) Check(replica *raftstore.Store) error {
	stage, id, err := n.stageOf(replica)
	switch {
	case err != nil:
		return err
	case stage == left:
		return errors.New("adopt: the node has left this replica (finish Leave, and start the original program)")
	case stage != joined:
		return errors.New("adopt: the node has not joined this replica (run Join, or Create for a new member)")
	}
	if open := n.unfenced(id); len(open) > 0 {
		return fmt.Errorf("adopt: the replica may be outdated, because %s is not its fence"+
			" (check the directory and its mount; if the node has left, start the original program)", n.path(open[0]))
	}
	return nil
}

// Join copies the node to an empty replica, moves its files to quorumshift-<id>/old in the directory,
// and fences their paths. After a crash, call it again. If it then reports
// [raftstore.ErrTargetNotEmpty], the original files are still in use, so delete the replica first.
func (n Node) Join(ctx context.Context, replica *raftstore.Store) error {
	return n.enter(replica, func(id string) error {
		if err := n.requireMovable(); err != nil {
			return err
		}
		source, closeSource, err := n.Open(n.Directory)
		if err != nil {
			return fmt.Errorf("adopt: cannot open the stores (stop the node first): %w", err)
		}
		// The locks are held until the first fence exists, so the copy cannot become outdated.
		defer closeSource()
		err = n.copy(ctx, replica.Stores(), source)
		if errors.Is(err, raftstore.ErrTargetNotEmpty) {
			return fmt.Errorf(`%w. If it remains from this node's interrupted Join or finished Leave,`+
				` run "quorumshift replica delete <replica> --reason <text>", restart the storage host, and join again`, err)
		}
		if err != nil {
			return err
		}
		return n.commit(replica, id)
	})
}

// Create prepares an empty replica for a new member, which has never had state. Never call it
// automatically, because a member that has lost its disk looks the same.
func (n Node) Create(replica *raftstore.Store) error {
	return n.enter(replica, func(id string) error {
		for _, name := range n.Names {
			if _, err := os.Lstat(n.path(name)); !errors.Is(err, os.ErrNotExist) {
				return errors.Join(fmt.Errorf("adopt: a new member must not have %s (use Join)", n.path(name)), err)
			}
		}
		if used, err := raft.HasExistingState(replica, replica, replica.Snapshots()); used || err != nil {
			return errors.Join(errors.New("adopt: a new member needs an empty replica"), err)
		}
		return n.commit(replica, id)
	})
}

// enter calls begin, unless an earlier call has committed, and then completes the fences.
func (n Node) enter(replica *raftstore.Store, begin func(id string) error) error {
	stage, id, err := n.stageOf(replica)
	if err != nil {
		return err
	}
	hasFence := len(n.unfenced(id)) < len(n.Names)
	if stage == joined || stage == left && hasFence {
		return n.Check(replica)
	}
	if !hasFence {
		id = time.Now().UTC().Format("20060102T150405.000000000")
		if err := begin(id); err != nil {
			return err
		}
	}
	for _, name := range n.unfenced(id) {
		if err := n.fence(name, id); err != nil {
			return err
		}
	}
	// An earlier call may have been killed between its last fence and the sync.
	if err := syncPaths(n.Directory); err != nil {
		return err
	}
	return n.save(replica, joined, id)
}

// commit takes the state from the original program, which needs all of its paths.
func (n Node) commit(replica *raftstore.Store, id string) error {
	if err := n.save(replica, copied, id); err != nil {
		return err
	}
	return n.fence(n.Names[0], id)
}

// Leave copies the replica into new stores, and puts them at the original paths. It never uses or
// deletes the files that Join has kept. After a crash, call it again.
func (n Node) Leave(ctx context.Context, replica *raftstore.Store) error {
	stage, id, err := n.stageOf(replica)
	if err != nil {
		return err
	}
	fresh := filepath.Join(n.workDirectory(id), "new")
	if stage != left {
		if err := n.Check(replica); err != nil {
			return err
		}
		if err := n.copyOut(ctx, replica, fresh); err != nil {
			return err
		}
		// This fails if a node has opened the replica meanwhile, so the copy is current.
		if err := n.save(replica, left, id); err != nil {
			return err
		}
	}
	return n.replaceFences(id, fresh)
}

func (n Node) copyOut(ctx context.Context, replica *raftstore.Store, fresh string) error {
	if err := errors.Join(os.RemoveAll(fresh), os.MkdirAll(fresh, 0o700)); err != nil {
		return err
	}
	target, closeTarget, err := n.Open(fresh)
	if err != nil {
		return fmt.Errorf("adopt: cannot create stores in %s: %w", fresh, err)
	}
	if err := errors.Join(n.copy(ctx, target, replica.Stores()), closeTarget()); err != nil {
		return err
	}
	if err := n.requireNames(fresh); err != nil {
		return err
	}
	return errors.Join(syncTree(fresh), syncPaths(filepath.Dir(fresh), n.Directory))
}

func (n Node) copy(ctx context.Context, target, source raftstore.Stores) error {
	report, err := raftstore.Copy(ctx, target, source, n.Keys)
	if err != nil {
		return err
	}
	for _, warning := range report.Warnings {
		n.logf("Warning: %s", warning)
	}
	n.logf("Copied and read back term %d, entries %d..%d and snapshot index %d",
		report.Term, report.FirstIndex, report.LastIndex, report.SnapshotIndex)
	return nil
}

// stageOf returns empty texts for a replica without the key.
func (n Node) stageOf(replica *raftstore.Store) (stage, id string, err error) {
	if n.Directory == "" || len(n.Names) == 0 || n.Open == nil {
		return "", "", errors.New("adopt: Directory, Names and Open must be set")
	}
	for _, name := range n.Names {
		if !filepath.IsLocal(name) || name == "." || name != filepath.Base(name) {
			return "", "", fmt.Errorf("adopt: %q must be a name directly in %s", name, n.Directory)
		}
	}
	value, err := replica.Get([]byte(stageKey))
	if errors.Is(err, raftstore.ErrKeyNotFound) {
		return "", "", nil
	}
	stage, id, _ = strings.Cut(string(value), " ")
	return stage, id, err
}

func (n Node) save(replica *raftstore.Store, stage, id string) error {
	if err := replica.Set([]byte(stageKey), []byte(stage+" "+id)); err != nil {
		return err
	}
	n.logf("Marked the replica as %s", stage)
	return nil
}

func (n Node) logf(format string, values ...any) {
	if n.Logf != nil {
		n.Logf(format, values...)
	}
}
