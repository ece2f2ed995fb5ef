package gateway

import (
	"context"
	"net/http"
	"time"

	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/message/tagfilter"
)

// Join is a subscription that is being made. The protocol fills in the request, package clients the
// grant, and the gateway the result.
type Join struct {
	JoinRequest
	JoinGrant
	JoinResult
}

// JoinRequest is the subscription that a client asks for.
type JoinRequest struct {
	Key   string // a key, or a pattern if Way is Pattern
	Token string // "" if the client sent none
	// Request is the HTTP request for the subscription, or nil. Only Config.Guard uses it.
	Request *http.Request

	Way      Way // 0 means Live
	Encoding Encoding
	Ref      uint16 // chosen by the protocol; the index that Session.Positions uses
	Note     any    // the protocol's own data about the request; the gateway does not use it

	// Filter selects the messages that the client gets, live and in a catch-up. Its position moves
	// past the others, so they cause no gap. It is nil if the client gets all messages, and must be
	// nil for a pattern. The protocol must have checked that the key's namespace allows filters.
	Filter *tagfilter.Filter

	// Notices means that the client gets the joins and leaves of the key, if Encoding is a
	// NoticeEncoding. The protocol must have checked that the client has the right to presence.
	Notices     bool
	Info        string // compact JSON that describes the client to the key's other members, or ""
	Unlisted    bool   // the client is left out of the key's presence
	Unannounced bool   // the client's join and leave are not sent to anybody

	// Member makes the client a member of the key's roster, and sends it the other members' joins
	// and leaves. The protocol must be a RosterProtocol; see rosters.go.
	Member *Member
	// MaxMembers refuses a Member whose user is new if the key has this many users. The reason is
	// SubscriberLimit with ErrTooManyMembers. 0 means no limit.
	MaxMembers int
	// Counted makes the subscription count in the key's CountRoster, and sends the client that
	// count after the answer and when it changes. The protocol must be a RosterProtocol.
	Counted  bool
	Observer SubscriptionObserver // is notified when the subscription starts and stops; may be nil

	Resume bool  // the client gets all stored messages with an ID above After
	After  int64 // with Resume: the ID of the last message that the client has
	Relay  bool  // the subscription stays when another node owns the key, even with relay = off
	Check  bool  // with Resume: set HasGap and Missed before Protocol.Joined is called
	// With Check, AssumeGap sets HasGap even if no stored message is missing.
	AssumeGap bool
	Now       bool // the ID in After stands for the present moment, so no gap is reported
	// Watch means that the client is an administrator who only observes. The subscription is not
	// reported to package records.
	Watch bool

	// Device names the client's device, and must pass message.CheckDevice. If Resume is not set, or
	// Now is, the gateway sets Resume and After from the device's saved position. Check may then be
	// set without Resume. An anonymous client is refused with an error that wraps
	// message.ErrAnonymous.
	Device string
	// DefaultDevice means that a client without Device acknowledges as message.DefaultDevice,
	// unless it is anonymous. The subscription does not start from that position.
	DefaultDevice bool
	Pongs         bool // the client's pongs move the position of its device; see Pinging
}

// JoinGrant says how a subscription gets its grant. With the zero value, the gateway checks
// JoinRequest.Token, and lets Config.Guard complete the claim.
type JoinGrant struct {
	// Claim describes the client. If it has no key, the gateway replaces it by the claim of an
	// anonymous client. The gateway adds the result of the token check, and passes the claim to
	// Config.Issuer before each read of the store and in the turn in which it subscribes.
	Claim grant.Claim
	// Secret means that the token is required even if subscribers normally need none. Without it,
	// the gateway checks only the tokens of claims with the rules grant.PerKey.
	Secret bool
	// Ask replaces the token check. It runs on a goroutine of its own, may wait for the
	// application's backend, and puts the answer into the Join. An error that wraps
	// message.ErrToken refuses the subscription with TokenRefused, and any other error with
	// AuthFailed.
	Ask func(context.Context, *Join) error

	admitted bool // the token check is skipped, because Claim is complete
	checked  bool // all checks that may block have been made
	reviewed bool // Config.Guard has seen the subscription
	asked    bool // Ask has been called
	// revocations detects tokens that are revoked after their check. It is 1 plus the value that
	// Config.Revocations returned at the time of the check, or 0 if the protocol checked the token.
	revocations uint64
}

// Admit replaces the token check by a grant that the client already has for the key.
func (j *JoinGrant) Admit(g grant.Grant) { j.Claim, j.admitted = g.Claim(), true }

// MarkReceiving tells the gateway that the node already receives the messages of the key, or soon
// will, so that no further check is needed.
func (j *JoinGrant) MarkReceiving() { j.checked = true }

// WasAsked reports whether Ask has been called.
func (j *JoinGrant) WasAsked() bool { return j.asked }

// JoinResult is the outcome of a subscription, which Protocol.Joined gets.
type JoinResult struct {
	Why    Reason        // why the subscription was refused; 0 if it succeeded
	Err    error         // details for Why; may be nil
	Retry  time.Duration // time until the client may try again; 0 if unknown
	Again  bool          // the client already had this kind of subscription to Key
	HasGap bool          // with Check: some messages with IDs above After no longer exist
	From   int64         // the client is sent all messages with IDs above this one

	Restored bool // After is the saved position of Device
	// With Member, and unless Again is set, Members holds the key's users on all nodes, including
	// the client's own, in no particular order. The client is then sent each change of this list.
	Members []Member

	// If Check is set, Missed holds the first stored messages with IDs above From, and the answer
	// must contain them. More reports whether other stored messages follow the answer.
	Missed []message.Message
	More   bool

	holder *message.Holder // whose position the subscription uses; nil if it uses none
	first  firstPage
}

// Refuse refuses the subscription with an error of grant.Issuer.
func (j *JoinResult) Refuse(err error) {
	if j.Why, j.Err = TokenRefused, err; !isRefusal(err) {
		j.Why, j.Err, j.Retry = AuthFailed, Explained{err}, time.Second
	}
}
