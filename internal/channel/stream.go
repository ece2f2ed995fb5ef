package channel

import (
	"context"
	"errors"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A request to change a stream travels to the key's owner like any push. There, Streams compares it
// with the state of the stream, and turns it into a push whose Push.After names the message that
// holds this state. If another message was stored first, the push fails with
// message.ErrStreamChanged, and the request is examined again. A request takes one of two ways:
//
//	the usual append  Prepare ─> an ordinary push ─> finish ─> answer
//	                     │ nil                         │ ErrStreamChanged
//	                     │                             v
//	anything else        └───────────────────────────> Serve ─> answer
//
// A stream takes no ordinary pushes. The store refuses those that are to be stored, but it never
// sees the unstored ones. So a channel remembers in the bit isStream that its key is a stream, and
// refuses them itself (emitter.emitUnstored). The bit may be outdated, so a loader first confirms it.

// Streams answers the pushes of the kind message.StreamRequest.
type Streams interface {
	// Prepare returns the write that a request asks for, if it can decide that without waiting.
	// Otherwise it returns nil, and the hub calls Serve.
	Prepare(request *message.Push) message.StreamWrite
	// Serve answers a request, and may block until ctx ends. It stores messages by calling "write".
	Serve(ctx context.Context, request *message.Push, write func(message.Push) message.Result) message.Result
	// FirstID returns the ID of the first message of a stream, or 0 if the stream is deleted or has
	// expired.
	FirstID(ctx context.Context, key string) (int64, error)
}

var errNoStreams = errors.New("this node does not serve streams")

// streamRequest connects a push that Streams.Prepare has returned with its request.
type streamRequest struct {
	hub      *Hub
	request  *message.Push // the original push, for Streams.Serve if the stream has changed
	prepared message.StreamWrite
}

// startStreamRequest starts p, whose push is a message.StreamRequest.
func (h *Hub) startStreamRequest(p *pendingPush) (touched SinkSet) {
	err := h.limits.admit(p)
	if err == nil && h.features.Streams == nil {
		err = errNoStreams
	}
	if err != nil {
		p.fail(err)
		return 0
	}
	prepared := h.features.Streams.Prepare(p.push)
	if prepared == nil {
		go h.serveStreamRequest(p, p.push)
		return 0
	}

	// From here on, p carries the message to be stored instead of the request, and takes the way of
	// an ordinary push. Because p.stream is set, its result goes to streamRequest.finish.
	p.stream = &streamRequest{hub: h, request: p.push, prepared: prepared}
	p.push = prepared.Push()
	return h.startPush(p)
}

// finish passes the result of p to Streams. If the stream has changed meanwhile, it starts the
// request again. Otherwise the request is answered.
//
// pendingPush.complete calls finish, usually with the bucket locked, so finish must not block. As
// for any push, the code that completes p then wakes the event loop that started it.
func (s *streamRequest) finish(p *pendingPush) {
	s.prepared.Finish(p.result)
	if errors.Is(p.result.Err, message.ErrStreamChanged) {
		go s.hub.serveStreamRequest(p, s.request)
		return
	}
	p.call.completeOne()
}

// serveStreamRequest lets Streams.Serve answer the request, and completes p with that answer. It
// blocks, and so runs on a goroutine of its own, which must also wake the event loop that started p.
func (h *Hub) serveStreamRequest(p *pendingPush, request *message.Push) {
	ctx, cancel := context.WithTimeout(context.Background(), h.cfg.StoreTimeout)
	defer cancel()

	// The result of the request is counted in h.Stats, so its writes must not be counted too.
	var noCounter *Hub
	writeUncounted := func(push message.Push) message.Result {
		return h.publish(noCounter, []message.Push{push})[0]
	}
	*p.result = h.features.Streams.Serve(ctx, request, writeUncounted)

	p.call.completeOne()
	h.Flush(p.call.from) // the sink of the event loop that started p; empty for Hub.Publish
}

func (p *pendingPush) isOfStream() bool { return p.push.Meta.StreamKind() != message.NoStream }

// postponeUntilSynced makes the channel read the store, because p follows a message that the
// channel has not emitted yet. It puts p back into the queue, or fails p if that has happened too
// often.
//
// The appender calls it while it builds w, the channel's part of a batch (appender_build.go). p
// must be the only push of w. That holds because keyBatch.takePushes, which fills w from the
// channel's queue, takes a message of a stream alone.
func (w *keyBatch) postponeUntilSynced(p *pendingPush) {
	w.channel.state |= needsSync
	if p.mayRequeue() {
		w.requeue([]*pendingPush{p})
	} else {
		p.fail(message.ErrStreamChanged)
	}
}

// setStream records whether the key of c is a stream. The caller holds the bucket's lock.
func (c *Channel) setStream(is bool) {
	c.state &^= isStream
	if is {
		c.state |= isStream
	}
}

// noteIfStream sets the bit isStream in the key's channel, if there is one and info reports a
// stream. It never clears the bit.
func (h *Hub) noteIfStream(key string, info store.Info) {
	if !info.IsStream {
		return
	}
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	if at.channel != nil {
		at.channel.setStream(true)
	}
}

// mustConfirmStream reports whether an unstored push waits in c, and would be refused because of
// the bit isStream. The caller holds the bucket's lock.
func (c *Channel) mustConfirmStream() bool {
	if !c.state.has(isStream) || !c.hasWaitingPushes() {
		return false
	}
	return slices.ContainsFunc(c.extra.queue, func(p *pendingPush) bool { return !p.isStored() })
}

// confirmStream asks the store whether the key is still a stream, because any node may have deleted
// it.
func (l *loader) confirmStream(ctx context.Context, h *Hub, at location) {
	info, err := h.reader.info(ctx, at.channel.key)
	if err != nil {
		return // The key still counts as a stream, so the push is refused.
	}
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	at.channel.setStream(info.IsStream)
}
