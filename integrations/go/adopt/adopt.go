// Package adopt moves a stopped hashicorp/raft node from its own stores to a storage host, and back,
// with [raftstore.Copy]. After a crash at any point, a program either starts on the node's complete
// and current state or does not start (FAM-14).
//
// The original program needs no change, because a fence replaces each of its paths. The new program
// calls [Node.Check], which reads a stable key of the replica:
//
//	Join:  copy, save "copied", fence the paths, reopen and compare, save "joined"
//	Leave: copy into new stores, reopen and compare, save "left", replace the fences with those stores
//
// The key and the fences have the id of one join, so that a replica matches only its own fences.
//
// For Join, Leave and Create, open the replica with [raftstore.Options.RefuseInUse].
package adopt

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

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
	// OneWay lets a node join although Leave could not fill new stores, for example because their log
	// must begin at index 1.
	OneWay bool
	// AssumeStopped lets a node join although Join cannot tell whether another process has the stores
	// open. You must then make sure that none has, because its later writes would be lost.
	AssumeStopped bool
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

// using calls use between opening and closing the stores in a directory.
func (n Node) using(directory string, use func(raftstore.Stores) error) error {
	stores, closeStores, err := n.Open(directory)
	if err != nil {
		return fmt.Errorf("adopt: cannot open stores in %s: %w", directory, err)
	}
	return errors.Join(use(stores), closeStores())
}

func (n Node) copy(ctx context.Context, target, source raftstore.Stores) error {
	report, err := raftstore.Copy(ctx, target, source, n.Keys)
	if err != nil {
		return err
	}
	for _, warning := range report.Warnings {
		n.logf("Warning: %s", warning)
	}
	n.logf("Copied term %d, entries %d..%d and snapshot index %d",
		report.Term, report.FirstIndex, report.LastIndex, report.SnapshotIndex)
	return nil
}

func (n Node) compare(ctx context.Context, target, source raftstore.Stores) error {
	if err := raftstore.Compare(ctx, target, source, n.Keys); err != nil {
		return err
	}
	n.logf("Reopened the stores, and read the same state back from both sides")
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
