package link

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/message"
)

// MaxFeed is how many bytes of commands one FeedClient takes.
const MaxFeed = 64 << 10

const (
	maxFeeds = 16          // of a link at the same time; more wait. Older nodes answer only 32 questions at once
	feedTime = time.Second // for each of three: to wait for a turn, to pass the link, and to reach the client. SDKs give up after 5 s
)

// FeedClient gives the peer commands of a client that is connected there, and came here with them. It reports whether the peer has the client's session. An
// error: the peer cannot be asked, does not answer within three seconds, or is of a version that does not know this. No error has the session, which is a
// secret of the client.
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
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 2*feedTime) // the peer is busy with it, even if the client has gone
	defer cancel()
	n, err := l.askNumbers(ctx, 1, "FEED", string(session), string(commands))
	return err == nil && n[0] == 1, err
}

// feedClient answers FeedClient.
func (a *accepted) feedClient(ctx context.Context, session, commands string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, feedTime)
	defer cancel()
	if a.links.cfg.Keys.FeedClient(ctx, []byte(session), []byte(commands)) {
		return []string{"1"}, nil
	}
	return []string{"0"}, nil
}
