package link

import (
	"context"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// Handler receives the events of the links to this node's peers. The name argument is the peer's
// name. The goroutine that reads a link calls the methods in the order in which the events arrive.
// Calls for different peers are concurrent. The methods must not block for long: while one runs,
// nothing is read from the peer, not even answers, and a silent peer is not detected.
type Handler interface {
	// Up is called when a link comes up. The new link delivers no messages until they are requested
	// with Link.Follow or Link.FollowPattern. Two calls of Up for the same peer always have a call
	// of Down between them.
	Up(l *Link, h Hello)
	// Down is called when a link that was up goes down. All requests for the messages of keys and
	// patterns end with the link. The node is dialled again if it is still a peer.
	Down(name string, err error)
	// Missed is called when nothing has arrived from the peer for n heartbeat intervals. After
	// three intervals, the link is down. While the peer stays unreachable, Missed is still called
	// once per interval with a growing n, so the handler need not check Link.Up.
	Missed(name string, n int)
	// HelloChanged is called when the peer's Hello has changed.
	HelloChanged(name string, h Hello)
	// Left is called when the peer is leaving. It owns no keys from now on.
	Left(name string)

	// Followed is called when the peer confirms Link.Follow. lastEmitted is the last
	// message ID that the peer had emitted for key. The peer will send all messages with a higher
	// ID.
	Followed(name, key string, lastEmitted int64)
	// Refused is called when the peer rejects Link.Follow. If the peer's error wrapped an error of
	// package message or channel, err wraps it too.
	Refused(name, key string, err error)
	// Message delivers a message of a key that was requested with Link.Follow. A key's messages
	// arrive in ID order, starting above the ID given to Followed. The handler may keep m. After
	// messages that arrive together, Flush is called once, before any other event of the link.
	Message(name string, m *message.Message)
	// Dropped is called when the peer has stopped sending the messages of key, because the link's
	// queue was full or the peer no longer owns key. Messages are missing until Link.Follow is
	// called again.
	Dropped(name, key string)

	// FollowedPattern is the reply to Link.FollowPattern. If err is not nil, the peer has refused
	// the request.
	FollowedPattern(name, pattern string, err error)
	// PatternMessage is like Message, for a pattern that was requested with Link.FollowPattern. A
	// message arrives once for each matching pattern, and once more through Message if its key was
	// requested too.
	PatternMessage(name, pattern string, m *message.Message)
	// DroppedPattern is like Dropped, for a pattern.
	DroppedPattern(name, pattern string)

	// Flush is called after one or more calls of Message, PatternMessage, or the done callback of
	// Link.Publish.
	Flush()
}

// Keys handles the requests of other nodes. It acts only on this node and never forwards a request.
// To this node's channels, all other nodes together appear as a single channel.Sink.
type Keys interface {
	Attach(s channel.Sink) channel.SinkID

	// Start, Flush, IsFull and AwaitRoom behave as in channel.Hub. The pushes were forwarded to this
	// node, which applies them whether or not it owns their keys.
	Start(from channel.SinkID, pushes []message.Push, done func([]message.Result)) ([]message.Result, channel.SinkSet)
	Flush(posted channel.SinkSet)
	IsFull() bool
	AwaitRoom()

	// SubscribeNode subscribes sink to key on behalf of another node. The argument id is the last
	// message ID of key that the other node has emitted to its subscribers. The result "ref" is the
	// number that the channel passes to Sink.Post with each message, and "spare" is the number to
	// use if sink is not subscribed to key yet. See channel.Hub.Subscribe.
	//
	// The result lastEmitted is a message ID. All messages with a higher ID will be posted to sink,
	// possibly before SubscribeNode returns. All earlier messages are already in the store, or were
	// unstored.
	//
	// SubscribeNode may block until ctx ends, in order to read the store. Its error may wrap an
	// error of package message or channel.
	//
	// Each call must be undone by one call of UnsubscribeNode. The subscription does not count as a
	// subscriber; use SetRemoteSubscribers to set the number of subscribers on the other nodes.
	SubscribeNode(ctx context.Context, sink channel.SinkID, key string, id int64, spare uint32) (c *channel.Channel, ref uint32, lastEmitted int64, err error)
	// UnsubscribeNode undoes one call of SubscribeNode.
	UnsubscribeNode(sink channel.SinkID, c *channel.Channel)
	// SubscribePattern and UnsubscribePattern behave as in channel.Hub. They are called once for
	// each node that has requested the pattern's messages.
	SubscribePattern(sink channel.SinkID, pattern string, spare uint32) (c *channel.Channel, ref uint32, err error)
	UnsubscribePattern(sink channel.SinkID, c *channel.Channel)
	// SetRemoteSubscribers sets the total number of connections on other nodes that subscribe through
	// sink to the channel c, which may belong to a key or a pattern.
	SetRemoteSubscribers(sink channel.SinkID, c *channel.Channel, n int)

	// Kick closes this node's own connections that subscribe to key, and returns their number. See
	// channel.Hub.Kick.
	Kick(ctx context.Context, key string, tags ...uint64) (int, error)
	// ReadStored starts to read the messages that another node has stored for the given keys. It
	// does not block.
	ReadStored(keys []string)
	// Revoked is called when tokens of key were deleted: the tokens with the given tags, or all
	// tokens if tags is empty. It does not block.
	Revoked(key string, tags []uint64)
	// LocalSubscribers returns how many of this node's own connections subscribe to key.
	LocalSubscribers(key string) int
	// LocalSubscribed returns up to limit keys that match pattern and that this node's own
	// connections subscribe to. A limit of 0 means no limit.
	LocalSubscribed(pattern string, limit int) []string
	// CheckReachable returns an error if this node cannot reach the process that h describes.
	CheckReachable(ctx context.Context, h Hello) error
	// FeedClient delivers commands to the local client with the given session, and reports whether
	// that client exists.
	FeedClient(ctx context.Context, session, commands []byte) bool
	// Inquire answers an operator's query from another node.
	Inquire(ctx context.Context, topic, query string) ([]string, error)
	// Stats returns this node's statistics.
	Stats() NodeStats
}
