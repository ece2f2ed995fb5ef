package presence

import (
	"context"
	"errors"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// A node reads the joins and leaves of another node by long polling, with one request at a time. A
// request asks for the changes since the previous answer, and for snapshots (the full lists of
// members) of some keys. If there is nothing to send, the other node delays its answer.

const (
	// pollWait is the longest time that a node waits for a change before it answers. It is short,
	// because closing the link between two nodes waits for the outstanding answers.
	pollWait = 250 * time.Millisecond
	// syncTimeout limits a request. It can be long, because the link between two nodes detects a
	// dead node earlier, and then fails the request.
	syncTimeout = 10 * time.Second
	// syncInterval is the shortest time between two requests, so that under load each answer
	// combines many changes. It does not apply while more snapshots are needed than fit into a
	// request.
	syncInterval = 2 * time.Millisecond
	// syncRetryDelay is the time between a failed request and the next one.
	syncRetryDelay = 100 * time.Millisecond

	// A request asks for the snapshots of at most maxSnapshots keys. No more keys are added once
	// their total length exceeds maxSnapshotKeyBytes.
	maxSnapshots        = 512
	maxSnapshotKeyBytes = 64 << 10
	// maxSnapshotBytes limits the size of the members in one answer. If a single key exceeds it,
	// its snapshot is cut short, and no leaves are sent for the omitted members if their node dies.
	maxSnapshotBytes = 32 << 20
)

type syncRequest struct {
	From position `json:"from"`
	Keys [][]byte `json:"keys,omitempty"` // the keys of which snapshots are needed
}

// syncHeader begins the answer to a syncRequest. It is followed by the members of each snapshot,
// and then by the changes.
type syncHeader struct {
	End position `json:"end"`
	// Missed means that some changes since the requested position are not available.
	Missed bool `json:"missed,omitempty"`
	// Sizes holds the number of members in each snapshot, in the order of the request. It is
	// shorter than the list of keys if the answer had no room for all snapshots.
	Sizes []int `json:"sizes,omitempty"`
}

// update is the decoded answer to a syncRequest. The snapshots were taken after the changes had
// happened, and may already reflect changes that come with the next answer.
type update struct {
	missed    bool
	changes   []change
	snapshots map[string][]message.Sender // by key
}

func (p *Presence) answerSync(ctx context.Context, r *syncRequest) ([]string, error) {
	if len(r.Keys) == 0 {
		waitCtx, cancel := context.WithTimeout(ctx, pollWait)
		p.changes.await(waitCtx, r.From)
		cancel()
	}
	changes, end, isComplete := p.changes.read(r.From)
	header, texts := syncHeader{End: end, Missed: !isComplete}, make([]string, 1, 1+2*len(changes))
	bytes := 0
	for _, key := range r.Keys {
		members, err := p.rooms.Members(ctx, string(key), gateway.TrackNotices)
		if err != nil {
			return nil, err
		}
		n := 0
		for ; n < len(members) && bytes < maxSnapshotBytes; n++ {
			texts = append(texts, encodeMember(members[n]))
			bytes += sizeOf(members[n])
		}
		// Leave the remaining keys to the next request long before the limit is reached. Otherwise
		// the previous snapshots could use up the room that the next one needs.
		header.Sizes = append(header.Sizes, n)
		if bytes > maxSnapshotBytes/16 {
			break
		}
	}
	for _, c := range changes {
		texts = append(texts, c.event, c.member)
	}
	texts[0] = encodeJSON(header)
	return texts, nil
}

// follow passes the joins and leaves of the named node to the gateway until ctx ends. It then sends
// leaves for all members of that node. Failed requests alone cause no leaves.
func (p *Presence) follow(ctx context.Context, node string) {
	m := p.mirrors.add()
	defer func() { p.notify(p.mirrors.remove(m)) }()
	for at := (position{}); ctx.Err() == nil; {
		started := time.Now()
		u, end, err := p.sync(ctx, node, m, at)
		switch {
		case errors.Is(err, errInterrupted):
		case err != nil:
			sleep.For(ctx, syncRetryDelay)
		default:
			if u.missed && at != (position{}) {
				p.stats.resyncs.Add(1)
				p.cfg.Log.Info("joins and leaves of a node were missed, so its members are compared", "node", node)
			}
			at = end
			p.notify(p.mirrors.apply(m, u))
		}
		if len(u.snapshots) < maxSnapshots {
			sleep.For(ctx, syncInterval-time.Since(started))
		}
	}
}

// errInterrupted means that a request that waited for changes was given up to ask for a snapshot.
var errInterrupted = errors.New("a snapshot is needed")

// sync makes one request to the named node, whose mirror is m. It returns the answer, and the
// position for the next request.
func (p *Presence) sync(ctx context.Context, node string, m *mirror, from position) (u update, end position, err error) {
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	timed, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	keys := p.mirrors.nextSnapshots(m, func() { interrupt(errInterrupted) })
	var header syncHeader
	texts, err := p.ask(timed, node, request{Sync: &syncRequest{from, keys}}, &header)
	switch {
	case err == nil:
		u, err = decodeUpdate(keys, header, texts)
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	return u, header.End, err
}

func decodeUpdate(keys [][]byte, header syncHeader, texts []string) (u update, err error) {
	u = update{missed: header.Missed, snapshots: make(map[string][]message.Sender, len(keys))}
	for i, size := range header.Sizes {
		if i >= len(keys) || size < 0 || size > len(texts) {
			return update{}, errMalformed
		}
		if u.snapshots[string(keys[i])], err = decodeMembers(texts[:size]); err != nil {
			return update{}, err
		}
		texts = texts[size:]
	}
	u.changes, err = decodeChanges(texts)
	return u, err
}

func (p *Presence) notify(notices noticesByKey) {
	for key, list := range notices {
		p.rooms.Notify(key, list)
	}
}
