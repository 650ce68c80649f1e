package adopt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"quorumshift.dev/integrations/go/raftstore"
)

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
		lock, err := lockDirectory(n.workDirectory(id))
		if err != nil {
			return err
		}
		defer lock.Close()
		// The lock's previous holder may have left meanwhile, and the new stores are then its own.
		if err := n.Check(replica); err != nil {
			return err
		}
		if err := n.copyOut(ctx, replica, id, fresh); err != nil {
			// The partial copy may have filled the disk.
			err = errors.Join(err, os.RemoveAll(fresh), n.giveToService(id))
			return fmt.Errorf("%w. The node has not left, so start the new program, or leave again", err)
		}
		// This fails if a node has opened the replica meanwhile, so the copy is current.
		if err := n.save(replica, left, id); err != nil {
			return err
		}
	}
	return n.replaceFences(id, fresh)
}

func (n Node) copyOut(ctx context.Context, replica *raftstore.Store, id, fresh string) error {
	if err := errors.Join(os.RemoveAll(fresh), os.MkdirAll(fresh, 0o700)); err != nil {
		return err
	}
	for _, step := range []func(ctx context.Context, target, source raftstore.Stores) error{n.copy, n.compare} {
		err := n.using(fresh, func(target raftstore.Stores) error { return step(ctx, target, replica.Stores()) })
		if err != nil {
			return err
		}
	}
	return errors.Join(
		n.requireNames(fresh), n.giveToService(id), syncTree(fresh), syncPaths(filepath.Dir(fresh), n.Directory))
}
