package adopt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"quorumshift.dev/integrations/go/raftstore"
)

const rejoin = `run "quorumshift replica delete <replica> --reason <text>", restart the storage host, and join again`

// Join copies the node to an empty replica, moves its files to quorumshift-<id>/old in the directory,
// and fences their paths. After a crash, call it again. If it then reports
// [raftstore.ErrTargetNotEmpty], the original files are still in use, so delete the replica first.
//
// It refuses stores that another process has open, and puts them back if they change during the join.
// Unless [Node.AssumeStopped] is set, it also refuses to begin if it cannot tell whether they are open.
func (n Node) Join(ctx context.Context, replica *raftstore.Store) error {
	return n.enter(ctx, replica, func(id string) error {
		if err := n.requireMovable(); err != nil {
			return err
		}
		if err := n.requireStopped(); err != nil {
			return err
		}
		if err := n.tryNewStores(); err != nil {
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
			return fmt.Errorf("%w. If it remains from this node's interrupted Join or finished Leave, %s", err, rejoin)
		}
		if refusal := new(raftstore.Error); errors.As(err, &refusal) && refusal.Code == "uri.undeclared-key" {
			return fmt.Errorf("%w. Declare all of Keys in the replica's URI in the storage host's configuration, %s",
				err, rejoin)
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
	return n.enter(context.Background(), replica, func(id string) error {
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
func (n Node) enter(ctx context.Context, replica *raftstore.Store, begin func(id string) error) (err error) {
	stage, id, err := n.stageOf(replica)
	if err != nil {
		return err
	}
	hasFence := len(n.unfenced(id)) < len(n.Names)
	if stage == joined || stage == left && hasFence {
		return n.Check(replica)
	}
	defer func() { err = errors.Join(err, n.giveToService(id)) }()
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
	if err := n.confirm(ctx, replica, id, hasFence); err != nil {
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

// confirm checks that the fenced stores still equal the replica, and that nobody can write to them.
// Not every store has a lock, so the original program may have run during the copy.
func (n Node) confirm(ctx context.Context, replica *raftstore.Store, id string, isResumed bool) error {
	// The replica of a new member is empty.
	if used, err := raft.HasExistingState(replica, replica, replica.Snapshots()); !used || err != nil {
		return err
	}
	const stuck = "%w. Neither program starts: repair that and join again, or else replace the member"
	old := n.oldDirectory(id)
	for _, name := range n.Names {
		if _, err := os.Stat(filepath.Join(old, name)); err != nil {
			return fmt.Errorf(stuck, fmt.Errorf("adopt: a kept store is missing: %w", err))
		}
	}
	isOutdated := false
	// A refusal would leave the node without a program that starts.
	err := n.warnIfCannotTell(n.requireUnused(old))
	// Stores in use cannot be compared, and may have been damaged or restored since an earlier call.
	if isResumed && errors.Is(err, errInUse) {
		return fmt.Errorf("%w. Neither program starts: end that process, and join again", err)
	}
	if err == nil {
		err = n.using(old, func(source raftstore.Stores) error {
			err := n.compare(ctx, replica.Stores(), source)
			isOutdated = errors.Is(err, raftstore.ErrDifferent) && hasReached(source, replica.Stores())
			return err
		})
	}
	if isOutdated || errors.Is(err, errInUse) {
		return n.restore(replica, id, err)
	}
	if err != nil {
		return fmt.Errorf(stuck, err)
	}
	return nil
}

// hasReached is false for stores that may have lost what their copy has.
func hasReached(source, copied raftstore.Stores) bool {
	term, last, err := positionOf(source)
	copiedTerm, copiedLast, copiedErr := positionOf(copied)
	return err == nil && copiedErr == nil && (term > copiedTerm || term == copiedTerm && last >= copiedLast)
}

func positionOf(stores raftstore.Stores) (term, last uint64, err error) {
	term, termErr := stores.Stable.GetUint64([]byte(termKey))
	last, lastErr := stores.Logs.LastIndex()
	snapshots, err := stores.Snapshots.List()
	if len(snapshots) > 0 {
		last = max(last, snapshots[0].Index)
	}
	return term, last, errors.Join(termErr, lastErr, err)
}

// restore gives the stores back to the original program. The first fence is removed last, so after a
// crash the next Join fences the others again, and decides anew.
func (n Node) restore(replica *raftstore.Store, id string, cause error) error {
	// This fails if another process has opened the replica meanwhile, and may have joined.
	if err := errors.Join(n.save(replica, copied, id), n.giveToService(id)); err != nil {
		return errors.Join(cause, err)
	}
	if err := n.replaceFences(id, n.oldDirectory(id)); err != nil {
		return errors.Join(cause, err)
	}
	return fmt.Errorf("%w. The original stores were in use during the join, and are back at their paths."+
		" Stop the node and its supervisor, %s", cause, rejoin)
}

var (
	errInUse      = errors.New("adopt: the stores are in use")
	errCannotTell = errors.New("adopt: cannot tell whether the stores are in use")
)

func (n Node) requireStopped() error {
	err := n.requireUnused(n.Directory)
	if n.AssumeStopped {
		err = n.warnIfCannotTell(err)
	}
	switch {
	case errors.Is(err, errCannotTell):
		return fmt.Errorf("%w. Run Join as the owner of the stores, before this program opens them."+
			" If that does not help, make sure that the node is stopped, and set AssumeStopped", err)
	case err != nil:
		return fmt.Errorf("%w (stop the node first)", err)
	}
	return nil
}

func (n Node) warnIfCannotTell(err error) error {
	if !errors.Is(err, errCannotTell) {
		return err
	}
	n.logf("Warning: %v", err)
	return nil
}
