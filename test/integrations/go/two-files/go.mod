// This path lets the tests import the module's internal package that runs a storage host.
module quorumshift.dev/integrations/go/two-files

go 1.23.0

require (
	github.com/hashicorp/raft v1.4.0
	github.com/hashicorp/raft-boltdb/v2 v2.2.2
	go.etcd.io/bbolt v1.3.6
	quorumshift.dev/integrations/go v0.0.0
)

require (
	github.com/armon/go-metrics v0.4.1 // indirect
	github.com/boltdb/bolt v1.3.1 // indirect
	github.com/fatih/color v1.13.0 // indirect
	github.com/hashicorp/go-hclog v1.5.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.0.0 // indirect
	github.com/hashicorp/go-msgpack v1.1.5 // indirect; Reads only its own encoding of AppendedAt.
	github.com/hashicorp/golang-lru v0.5.0 // indirect
	github.com/mattn/go-colorable v0.1.12 // indirect
	github.com/mattn/go-isatty v0.0.14 // indirect
	golang.org/x/net v0.40.0 // indirect
	golang.org/x/sys v0.33.0 // indirect
	golang.org/x/text v0.25.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20250528174236-200df99c418a // indirect
	google.golang.org/grpc v1.74.2 // indirect
	google.golang.org/protobuf v1.36.6 // indirect
)

replace quorumshift.dev/integrations/go => ../../../../integrations/go
