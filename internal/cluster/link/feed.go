package link

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/message"
)

// MaxFeed is the maximum size in bytes of the commands in one call of FeedClient.
const MaxFeed = 64 << 10

const (
	// maxFeeds limits concurrent calls of FeedClient per link; further calls wait. Older nodes
	// answer only 32 requests at once.
	maxFeeds = 16
	// feedTime limits each of three steps: waiting for a slot, crossing the link, and reaching the
	// client. SDKs give up after 5 s.
	feedTime = time.Second
)

// FeedClient forwards commands that arrived at this node from a client that is connected to the
// peer. It reports whether the peer has the client's session. It returns an error if the peer is
// unreachable, does not answer within three seconds, or does not support the feature. Errors never
// contain the session, which is the client's secret.
func (l *Link) FeedClient(ctx context.Context, session, commands []byte) (found bool, err error) {
	if len(commands) > MaxFeed {
		return false, fmt.Errorf("%w: commands of %d bytes, the limit is %d", message.ErrTooLarge, len(commands), MaxFeed)
	}
	turn, cancel := context.WithTimeout(ctx, feedTime)
	defer cancel()
	select {
	case l.feeds <- struct{}{}:
		defer func() { <-l.feeds }()
	case <-turn.Done():
		return false, fmt.Errorf("node %s is busy with commands of clients: %w", l.name, turn.Err())
	}
	if h, _ := l.Hello(); !h.knows(canFeed) {
		return false, fmt.Errorf("node %s takes no commands of clients from other nodes", l.name)
	}
	// keep the slot while the peer works on the request, even if the client has left
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 2*feedTime)
	defer cancel()
	n, err := l.askNumbers(ctx, 1, "FEED", string(session), string(commands))
	return err == nil && n[0] == 1, err
}

// feedClient handles the peer's FeedClient request.
func (a *accepted) feedClient(ctx context.Context, session, commands string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, feedTime)
	defer cancel()
	if a.links.cfg.Keys.FeedClient(ctx, []byte(session), []byte(commands)) {
		return []string{"1"}, nil
	}
	return []string{"0"}, nil
}
