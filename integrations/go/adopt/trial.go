package adopt

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"quorumshift.dev/integrations/go/raftstore"
)

const (
	termKey   = "CurrentTerm"
	trialTerm = 7
	// A node's log begins far from index 1 once it has been compacted.
	trialIndex = 1000
)

// tryNewStores finds out before a join whether Leave could restore every store.
func (n Node) tryNewStores() error {
	trial := n.workDirectory("trial")
	created, moved := filepath.Join(trial, "created"), filepath.Join(trial, "moved")
	if err := errors.Join(os.RemoveAll(trial), os.MkdirAll(created, 0o700)); err != nil {
		return err
	}
	defer os.RemoveAll(trial)
	if err := n.using(created, n.unlessOneWay(writeTrial)); err != nil {
		return err
	}
	// Both directions open stores that were written at another path.
	if err := errors.Join(n.requireNames(created), os.Rename(created, moved)); err != nil {
		return err
	}
	return n.using(moved, n.unlessOneWay(readTrial))
}

func (n Node) unlessOneWay(try func(raftstore.Stores) error) func(raftstore.Stores) error {
	return func(stores raftstore.Stores) error {
		if stores.Logs == nil || stores.Stable == nil || stores.Snapshots == nil {
			return errors.New("adopt: Open must return all three stores")
		}
		if n.OneWay {
			return nil
		}
		if err := try(stores); err != nil {
			return fmt.Errorf("adopt: the node could never leave, because new stores do not keep a term and"+
				" entry %d: %w (repair the store, or set OneWay to join all the same)", trialIndex, err)
		}
		return nil
	}
}

func writeTrial(stores raftstore.Stores) error {
	// An Open that ignores its directory returns the node's real stores.
	if used, err := raft.HasExistingState(stores.Logs, stores.Stable, stores.Snapshots); used || err != nil {
		return errors.Join(errors.New("Open has not returned empty stores for an empty directory"), err)
	}
	return errors.Join(
		stores.Stable.SetUint64([]byte(termKey), trialTerm),
		stores.Logs.StoreLogs([]*raft.Log{{Index: trialIndex, Term: trialTerm, Type: raft.LogNoop}}))
}

func readTrial(stores raftstore.Stores) error {
	term, last, err := positionOf(stores)
	var entry raft.Log
	err = errors.Join(err, stores.Logs.GetLog(trialIndex, &entry))
	if term != trialTerm || last != trialIndex || entry.Index != trialIndex || entry.Term != trialTerm {
		return errors.Join(fmt.Errorf("when reopened, they have term %d, and end at index %d", term, last), err)
	}
	return err
}
