// Package clients decides what a client may do, and does it. It lies between the gateway and the
// protocols: a protocol parses a request, calls this package, and encodes the result or the error.
//
//	protocol ─> Service or Guard ─┬─> auth.Access.Decide: the namespaces, rules and markers
//	                              ├─> hooks: the application's backend
//	                              └─> gateway.Step: subscribe, push, close
//
// Clients prove their rights in one of three ways:
//
//   - A client identifies itself once, and then acts on many keys. Service serves these clients.
//     The files are named after the actions, such as identify.go, subscribe.go and publish.go.
//   - A client sends a credential together with each key, and only reads. Guard admits these
//     clients; see guard.go.
//   - A protocol verifies signatures of its own, and keeps its clients within its own keys. Service
//     serves these clients, too; see confined.go.
//
// control.go has the actions of a backend on the connections of all kinds, and recheck.go applies
// new settings to them.
//
// A protocol uses Service like this. The state of its connections implements Conn. Its method Read
// calls the method for each request, and its methods Joined, Ended and Due call Service.Joined,
// Client.Forget and Service.Due. It translates the errors that errors.go lists.
package clients

import (
	"context"
	"log/slog"
	"sync"

	"gopush/internal/access/auth"
	"gopush/internal/access/quota"
	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// Keys accepts pushes for the keys of all nodes. *channel.Hub and *cluster.Cluster implement it.
type Keys interface {
	Publish(ctx context.Context, pushes []message.Push) []message.Receipt
	Position() int64 // Position returns an ID that is lower than the IDs of all future messages.
}

// Config holds the parts of the node that a Service needs. All fields except Quota are required.
type Config struct {
	Guard    *Guard // has the access rules, the verifier of JWTs and the hooks
	Gateway  *gateway.Gateway
	Keys     Keys
	Presence *presence.Presence
	Quota    *quota.Limiter // limits what clients publish
	Log      *slog.Logger

	// PublishVersion pushes a message to which the publish hook has given a version. It drops the
	// message if the key has had the same or a higher version.
	PublishVersion func(ctx context.Context, push message.Push, version int64, epoch string) error
	// PositionAfterLoss returns an ID above the messages that the store may have lost, or 0.
	PositionAfterLoss func() int64
	// KeyPosition returns the ID after which the future messages of key begin.
	KeyPosition func(ctx context.Context, key string) (int64, error)
	// ForgetPosition deletes the position of a temporary device.
	ForgetPosition func(ctx context.Context, key string, h message.Holder) error
	// AcceptUser reports whether no ban applies to a credential with the given Unix time of issue.
	AcceptUser func(user string, issuedAt int64) bool
}

// Service serves the clients that identify themselves once. The methods that take a gateway.Session
// run on the event loop and do not block. They describe the remaining work in the gateway.Step.
type Service struct {
	cfg              Config
	guard            *Guard
	startPosition    int64     // the result of Keys.Position when New was called
	warnPersonalOnce sync.Once // warns once of a user who cannot have a personal key
}

// New returns a Service that uses cfg.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, guard: cfg.Guard, startPosition: cfg.Keys.Position()}
}

// decide decides whether the client may perform an action on key.
func (sv *Service) decide(s gateway.Session, action auth.Action, key string) auth.Verdict {
	return sv.guard.Access().Decide(accessRequest(s, action, key, proofFor(s, key)))
}

// accessRequest describes to auth.Access that a client with the given proof for key wants to
// perform an action on that key.
func accessRequest(s gateway.Session, action auth.Action, key string, proof message.Proof) auth.Request {
	return auth.Request{
		Action: action, Key: key, User: userFor(s, proof), Proof: proof, WithRules: true, IsConnected: true, IsSubscribed: s.Subscribes(key, gateway.Live),
	}
}

// checkKey returns ErrInvalid or ErrNamespace if no client may ask for key.
func (sv *Service) checkKey(s gateway.Session, key string) error {
	if message.CheckKey(key, s.Limits().MaxKeyBytes) != nil {
		return ErrInvalid
	}
	if err := sv.guard.Access().CheckKey(key); err != nil {
		return accessError(err)
	}
	return nil
}

// proofFor returns the kind of credential that the client has for key. A subscription that the
// server has started counts as a token for the key, because the backend has granted it.
func proofFor(s gateway.Session, key string) message.Proof {
	if originOf(s.Ref(key)) != byClient {
		return message.TokenProof
	}
	return s.Proof(key)
}

// userFor returns the user to assume when checking access to a key for which the client has the
// given proof. If the connection has its user only from the token for one key, that user gives no
// access to other keys, and the result for those is "".
func userFor(s gateway.Session, proof message.Proof) string {
	if clientOf(s).hasKeyUser && proof != message.TokenProof {
		return ""
	}
	return s.User()
}
