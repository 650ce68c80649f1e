package raftstore

import (
	"context"
	"errors"

	"google.golang.org/grpc/metadata"

	"quorumshift.dev/integrations/go/hostpb"
)

// errReopening ends a stream that has no fault.
var errReopening = errors.New("the store opens its session again")

// serve runs one stream to its end; nil: open again.
func (s *session) serve(ctx context.Context) error {
	streamContext, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.mu.Lock()
	s.restart = cancel
	s.mu.Unlock()
	if s.queue.mustResume() {
		return nil
	}
	stream, err := s.openStream(streamContext)
	if err != nil {
		return s.broken(ctx, streamContext, err, nil)
	}
	s.setReady(true)
	defer s.setReady(false)
	before := s.answers.read.Load()
	err = s.send(s.answers.begin(streamContext, stream))
	if s.answers.read.Load() != before {
		s.pause = 0
	}
	return s.broken(ctx, streamContext, err, stream.Trailer())
}

func (s *session) openStream(ctx context.Context) (writeStream, error) {
	s.mu.Lock()
	minor := s.limits.GetProtocolMinor()
	s.mu.Unlock()
	if minor >= writeConnectionsMinor {
		return openWriteConnection(ctx, s.socket)
	}
	return s.client.Write(ctx)
}

// send sends what the queue gives until the stream has ended, and gives its end.
func (s *session) send(stream *answerStream) error {
	s.sendOn(stream)
	defer s.sendOn(nil)
	for {
		if s.flush() > 0 {
			signal(s.queue.unread)
		}
		select {
		case <-s.queue.wake:
		case <-stream.over:
			return stream.err
		}
	}
}

func (s *session) sendOn(stream writeStream) {
	epoch := s.epoch()
	s.sending.Lock()
	defer s.sending.Unlock()
	s.stream, s.streamEpoch = stream, epoch
}

// give adds writes to the queue, and sends them itself if that does not make it wait.
func (s *session) give(writes ...*write) {
	for _, w := range writes {
		w.answers = s.answers
	}
	if s.queue.give(writes...) && s.flush() > len(writes) {
		signal(s.queue.unread)
	}
}

// flush sends what the queue gives, and counts it. Whoever is sending already looks again afterwards.
func (s *session) flush() (sent int) {
	for s.queue.isFresh() && s.sending.TryLock() {
		more, isUp := s.flushLocked()
		s.sending.Unlock()
		sent += more
		if !isUp {
			break
		}
	}
	return sent
}

// flushLocked is not up when there is no stream, or it has ended: the receiver has, or will have, the
// reason.
func (s *session) flushLocked() (sent int, isUp bool) {
	for ; s.stream != nil; sent++ {
		w := s.queue.next()
		if w == nil {
			return sent, true
		}
		request := &hostpb.WriteRequest{
			Replica: s.replica, Epoch: s.streamEpoch, Sequence: w.sequence, Mutation: w.planned.mutation,
		}
		if s.stream.Send(request) != nil {
			break
		}
	}
	return sent, false
}

// broken acts on the end of a stream; nil: open again.
func (s *session) broken(ctx, streamContext context.Context, err error, trailer metadata.MD) error {
	if ctx.Err() != nil {
		return ErrClosed
	}
	meaning, failed := fromHost(err, trailer)
	isRefusal := meaning == refused || (meaning == faulted && s.queue.firstIsOfLog())
	if isRefusal && s.queue.refuse(failed) {
		s.log.Warn("write refused", "error", failed)
		return nil
	}
	if !errors.Is(context.Cause(streamContext), errReopening) {
		s.line("session broken", failed)
	}
	return s.backOff(ctx)
}
