package twofiles

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"
)

// serve runs a single voter, which bootstraps on empty stores as many services do. It adds one
// command before a snapshot and one after it, and prints how many it has.
func serve(logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore) (*raft.Raft, error) {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput, config.TrailingLogs = "n1", io.Discard, 1
	const soon = 10 * time.Millisecond
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = soon, soon, soon
	address, transport := raft.NewInmemTransport("127.0.0.1:7001")
	state := &raft.MockFSM{}
	node, err := raft.NewRaft(config, state, logs, stable, snapshots, transport)
	if err != nil {
		return nil, err
	}
	fmt.Println("started")
	if node.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: address}}}).Error() == nil {
		err = errors.Join(
			stable.SetUint64([]byte("schema"), 7), stable.Set([]byte("cluster-id"), []byte("abcdefgh")))
	}
	<-node.LeaderCh()
	err = errors.Join(err, node.Apply([]byte("a"), 0).Error(), node.Snapshot().Error(), node.Apply([]byte("b"), 0).Error())
	schema, _ := stable.GetUint64([]byte("schema"))
	cluster, _ := stable.Get([]byte("cluster-id"))
	fmt.Printf("has %d commands, %d, %s\n", len(state.Logs()), schema, cluster)
	return node, err
}
