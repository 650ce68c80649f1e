package raftstore

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"quorumshift.dev/integrations/go/hostpb"
)

const (
	// From this minor version on a host takes writes without gRPC.
	writeConnectionsMinor = 6
	writePreface          = "QSW1"
	lengthBytes           = 4
	// keptBytes of a buffer are worth keeping for the next request.
	keptBytes = 64 << 10
)

// writeStream carries a session's writes to the host, and its answers back.
type writeStream interface {
	Send(*hostpb.WriteRequest) error
	Recv() (*hostpb.WriteResponse, error)
	// Trailer says more about the failure that Recv has returned.
	Trailer() metadata.MD
}

// writeConnection is a stream without gRPC, which takes longer than the host's disk does:
// docs/internals/storage-host-protocol.md, "Write connections". At a time one goroutine sends,
// and one receives.
type writeConnection struct {
	socket  net.Conn
	sending []byte
	answers *bufio.Reader
	trailer metadata.MD
}

// openWriteConnection connects to the host; the connection is closed when the context ends.
func openWriteConnection(ctx context.Context, path string) (*writeConnection, error) {
	var dialer net.Dialer
	socket, err := dialer.DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { socket.Close() })
	return &writeConnection{
		socket: socket, sending: []byte(writePreface), answers: bufio.NewReader(socket),
	}, nil
}

func (c *writeConnection) Send(request *hostpb.WriteRequest) error {
	// The preface goes with the first one.
	start := len(c.sending)
	framed, err := proto.MarshalOptions{}.MarshalAppend(append(c.sending, 0, 0, 0, 0), request)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(framed[start:], uint32(len(framed)-start-lengthBytes))
	c.sending = nil
	if cap(framed) <= keptBytes {
		c.sending = framed[:0]
	}
	_, err = c.socket.Write(framed)
	return err
}

func (c *writeConnection) Recv() (*hostpb.WriteResponse, error) {
	var length [lengthBytes]byte
	if _, err := io.ReadFull(c.answers, length[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length[:])
	if size > maxMessageBytes {
		return nil, fmt.Errorf("raftstore: the host sent an answer of %d bytes", size)
	}
	message := make([]byte, size)
	if _, err := io.ReadFull(c.answers, message); err != nil {
		return nil, err
	}
	answer := &hostpb.WriteAnswer{}
	if err := proto.Unmarshal(message, answer); err != nil {
		return nil, err
	}
	if failure := answer.Failure; failure != nil {
		c.trailer = metadata.Pairs(
			codeKey, failure.Code, retryableKey, fmt.Sprint(failure.Retryable))
		return nil, status.Error(codes.Code(failure.Status), failure.Message)
	}
	return &hostpb.WriteResponse{Sequence: answer.Sequence}, nil
}

func (c *writeConnection) Trailer() metadata.MD { return c.trailer }
