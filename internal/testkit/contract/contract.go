// Package contract lists the paths by which a client gets or stores data, and has a small client
// for each of them. The package test/contract checks every promise of the manual against every
// path, and a test in package node fails if a public entry point is missing here.
//
// To add a path, add a [Path] to the file of its protocol. The path only makes its request and
// reports whether the node has accepted it. It knows nothing about the promises.
package contract

import (
	"regexp"
	"slices"

	"gopush/internal/testkit"
)

// A Path is one way in which a client gets or stores data.
type Path struct {
	Name string
	// Covers lists the entry points that the path uses, as the test in package node names them.
	Covers   []string
	Protocol Protocol
	Kind     Kind
	Start    Start
	// Right is the right of a namespace that the path needs. The default is "subscribe".
	Right string
	// Accepts has the kinds of credential that the path can send.
	Accepts CredentialKind

	// Channel is the prefix of the name of a Pusher channel, such as "private-".
	Channel string
	// UsesStreams means that the keys of the path are streams.
	UsesStreams bool
	// IsServerSide means that the client's connection token or the connect hook must name the key.
	IsServerSide bool
	// NeedsAllow means that the right comes from "allow": ["pub"] in the token for the key, or in
	// the answer of the subscribe hook, and not from a namespace.
	NeedsAllow bool
	// IsPoll means that the subscription is a request that ends with its first message.
	IsPoll bool
	// ConfirmsRefusals means that the node may confirm a subscription in order to end it at once,
	// or withhold its notices, so only a delivery shows that the client has access.
	ConfirmsRefusals bool
	// IsCharged means that a request for a new key stores data that counts towards a share.
	IsCharged bool
	// UsesWebPush means that the path's clients need a Browser.
	UsesWebPush bool
	// UsesPhone means that the path's clients need a Phone.
	UsesPhone bool
	// UsesDeltas means that the client gets patches if the messages of its key are similar.
	UsesDeltas bool
	// IgnoresKey means that the request concerns the connection, so the rights in a key do not
	// apply.
	IgnoresKey bool
	// EnablesWakeUps means that the node may wake the user for the later messages of the key.
	EnablesWakeUps bool
	// IsDevice means that a returning client continues after the message that it has acknowledged.
	IsDevice bool

	// Prepare, if not nil, does what a backend must do before clients use the key. The key already
	// has its first messages.
	Prepare func(n *testkit.Node, key string)
	// Cause causes a notice on a path of the kind Notice, and returns a text that identifies it.
	Cause func(Scene) string

	// usesHTTP2 means that the client connects with TLS; see AddrOf.
	usesHTTP2 bool
	// open, if not nil, does what the client must do to get its credential.
	open func(*Client)
	// ask makes the request, waits for the answer, and reports whether the node has accepted it.
	ask func(*Client) bool
	// occupy, if not nil, sends a request for another key on the open connection, without waiting.
	occupy func(c *Client, key string)
	// acknowledge is not nil if the path's subscribers do not acknowledge with their pongs.
	acknowledge func(*Client, Message)
	// end matches the frame that ends a subscription although its connection stays open.
	end *regexp.Regexp
	// gap matches the frame that reports missing messages, unless a frame matches noGap.
	gap, noGap *regexp.Regexp
	// count matches the answer of a path of the kind Count. Its first group is the number.
	count *regexp.Regexp
}

// A Protocol is a family of paths that the manual describes together.
type Protocol int

// These are the protocols. The keys of Pusher are channels.
const (
	HTTP Protocol = iota
	Subscriber
	Centrifuge
	Redis
	DurableStreams
	Pusher
)

// A Kind says what a client gets from a path.
type Kind int

// These are the kinds of path.
const (
	Subscription Kind = iota // new messages, until the node reports the end of the subscription
	Notification             // new messages, through a third party and without a notice of the end
	Notice                   // events other than messages, until the subscription's end notice
	Read                     // stored messages, in one answer
	Count                    // the number of stored messages
	Query                    // other facts about a key
	Write                    // nothing: the client stores or sends something
)

// A Start says with which stored messages a path begins.
type Start int

// These are the places at which a path can start.
const (
	Now            Start = iota // with none
	Stored                      // with messages that the node selects, including the newest one
	AfterPosition               // with the messages after Client.After
	AfterLastVisit              // with the messages that the same Client has missed since it left
)

// A CredentialKind is a way to get access. Several kinds form a set.
type CredentialKind int

// These are the kinds of credential. All of them name a user.
const (
	KeyJWT          CredentialKind = 1 << iota // a JWT for the key
	UserJWT                                    // a connection JWT
	RegisteredToken                            // a token that the node has created
	ConnectHook                                // a cookie that the connect hook accepts
	SubscribeHook                              // a connection JWT, and the subscribe hook's consent
	PublishHook                                // a connection JWT, and the publish hook's consent
	Signature                                  // the signatures of a Pusher app

	tokens           = KeyJWT | UserJWT | RegisteredToken | SubscribeHook
	tokensAndCookies = tokens | ConnectHook
)

// A Credential is what a client sends to get access. Each path sends the fields that it can.
type Credential struct {
	Kind                CredentialKind
	User                string // for Pusher, without the prefix of the app
	UserToken, KeyToken string
	Cookie              string
	AppKey, AppSecret   string
}

// PusherPrefix is the prefix of the keys and users of the Pusher app that the paths use.
const PusherPrefix = "pusher:1:"

// Paths returns all paths.
func Paths() []*Path {
	return slices.Concat(subscriberPaths(), httpPaths(), http2Paths(), httpNoticePaths(), httpInboxPaths(), phonePaths(), centrifugePaths(), redisPaths(), streamPaths(), socketStreamPaths(), pusherPaths())
}

// IsLive reports whether the path delivers messages or notices after its request has been answered.
func (p *Path) IsLive() bool {
	return p.Kind == Subscription || p.Kind == Notification || p.Kind == Notice
}

// IsGapNotice reports whether a frame tells the client that messages are missing.
func (p *Path) IsGapNotice(frame string) bool {
	frames := []string{frame}
	return find(frames, p.gap) != nil && find(frames, p.noGap) == nil
}

// CanBeBusy reports whether a connection of the path can have another request in progress.
func (p *Path) CanBeBusy() bool { return p.occupy != nil }
