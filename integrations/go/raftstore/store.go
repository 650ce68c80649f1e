package raftstore

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"quorumshift.dev/integrations/go/hostpb"
)

// maxMessageBytes is above what the host sends: its largest write, and an overhead.
const maxMessageBytes = 128 << 20

// windowBytes is what the host may send before it is read. A fixed window keeps the library from
// measuring the connection: that adds a ping to each append, which both sides wake up for.
const windowBytes = 4 << 20

// Store is one replica's durable state. It may be used by many goroutines.
type Store struct {
	connection *grpc.ClientConn
	session    *session
	readAhead  readAhead
	votes      votes

	life  context.Context
	end   context.CancelFunc
	ended chan struct{}
	close sync.Once
}

var (
	_ raft.LogStore          = (*Store)(nil)
	_ raft.StableStore       = (*Store)(nil)
	_ raft.MonotonicLogStore = (*Store)(nil)
)

// Open begins a session of the replica, and fences every earlier one, unless [Options.RefuseInUse]
// is set. It waits for a storage host that does not answer yet. The context limits only that wait,
// and has no effect on the open store.
func Open(ctx context.Context, options Options) (*Store, error) {
	options, err := options.withDefaults()
	if err != nil {
		return nil, err
	}
	connection, err := grpc.NewClient("unix:"+options.Socket,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{
			// The session waits between attempts; the connection need not wait besides.
			Backoff:           backoff.Config{BaseDelay: firstPause, Multiplier: 1.5, MaxDelay: longestPause},
			MinConnectTimeout: 5 * time.Second,
		}),
		// The connection shows the storage host that the replica is in use, also by an idle node.
		grpc.WithIdleTimeout(0),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)),
		grpc.WithStaticStreamWindowSize(windowBytes),
		grpc.WithStaticConnWindowSize(windowBytes),
	)
	if err != nil {
		return nil, fmt.Errorf("raftstore: %w", err)
	}
	s := &Store{connection: connection, ended: make(chan struct{})}
	s.session = newSession(options, hostpb.NewStorageHostClient(connection))
	if err := s.session.open(ctx); err != nil {
		connection.Close()
		return nil, err
	}
	s.life, s.end = context.WithCancel(context.Background())
	if options.AppendTimeout > 0 {
		go s.session.expireWrites(s.life, options.AppendTimeout)
	}
	go func() {
		defer close(s.ended)
		s.session.run(s.life)
	}()
	return s, nil
}

// Done returns a channel that is closed when the store has failed permanently or was closed. The
// node cannot continue then, and should exit. [Store.Err] reports the reason.
func (s *Store) Done() <-chan struct{} { return s.ended }

// Err reports why the store has stopped working: [ErrFenced], a refusal, or [ErrClosed]. It returns
// nil while the store works.
func (s *Store) Err() error {
	_, _, err := s.session.queue.bounds()
	return err
}

// Close ends the session. Calls that wait fail with [ErrClosed]; whether their writes are durable
// is then unknown. Begin the node's shutdown before Close, and wait for it afterwards, so that it
// finishes even while the storage host is down.
//
//	stopped := node.Shutdown()
//	store.Close()
//	err := stopped.Error()
func (s *Store) Close() error {
	s.close.Do(func() {
		s.end()
		<-s.ended
		s.connection.Close()
	})
	return nil
}
