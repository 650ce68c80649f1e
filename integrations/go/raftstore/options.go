package raftstore

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Options names the replica, and the host that keeps it.
type Options struct {
	// Socket is the path of the host's unix socket. Required.
	Socket string
	// Cluster and Member name the replica in the host's configuration. Required.
	Cluster, Member string
	// AppendTimeout limits how long appends and deletions wait for a storage host that is down or
	// hangs. They then fail with [ErrTimeout], and a leader steps down so that another can lead.
	// Zero means no limit. Choose more than a restart of the storage host takes, or each restart
	// causes an election.
	AppendTimeout time.Duration
	// RefuseInUse makes [Open] fail with [ErrInUse] instead of fencing a process that has the replica
	// open. Set it in maintenance commands, but not in the node, which must replace a hung predecessor.
	// It needs a storage host of 0.11.0 or later.
	RefuseInUse bool
	// Client names this process in the storage host's log and status. The default is the program's
	// name and pid.
	Client string
	// Logger gets a line for each session that opens or breaks. Default: hclog.Default().
	Logger hclog.Logger
}

func (o Options) withDefaults() (Options, error) {
	required := []struct{ name, value string }{
		{"Socket", o.Socket}, {"Cluster", o.Cluster}, {"Member", o.Member},
	}
	for _, option := range required {
		if option.value == "" {
			return o, &Error{Message: "Cannot open a store: Options." + option.name + " must be set"}
		}
	}
	if o.Client == "" {
		o.Client = fmt.Sprintf("%s (pid %d)", filepath.Base(os.Args[0]), os.Getpid())
	}
	if o.Logger == nil {
		o.Logger = hclog.Default()
	}
	o.Logger = o.Logger.Named("raftstore").With("replica", o.Cluster+"/"+o.Member)
	return o, nil
}

// newOpener names one life of a store, so that the host tells its session from another process's.
func newOpener() string {
	var random [16]byte
	if _, err := rand.Read(random[:]); err != nil {
		panic(err) // Since Go 1.24, Read ends the program itself.
	}
	return hex.EncodeToString(random[:])
}
