// Package actions collects the credentials of clients, and does what they ask for. It lies between
// the gateway and the protocols: a protocol parses a request, calls this package, and encodes the
// result or the error.
//
//	protocol ─> Service or Guard ─> grant.Request ─> authority.Authority ─> grant.Grant
//	                                                                            │
//	                               gateway.Step: subscribe, read, push <────────┘
//
// Clients prove their rights in one of three ways:
//
//   - A client identifies itself once, and then acts on many keys. Service serves these clients.
//     The files are named after the actions, such as identify.go, subscribe.go and publish.go.
//   - A client sends a credential together with each key, and only reads. Guard admits these
//     clients; see guard.go. Receipts stores their acknowledgements.
//   - A protocol verifies signatures of its own, and keeps its clients within its own keys. Service
//     serves these clients, too; see confined.go.
//
// control.go has the actions of a backend on the connections of all kinds, and recheck.go applies
// new settings to them.
//
// A protocol uses Service like this. The state of its connections implements Conn. Its method Read
// calls the method for each request, and its methods Joined, Ended and Due call Service.Joined,
// Client.Forget and Service.Due. It translates the errors that errors.go lists.
package actions

import (
	"context"
	"log/slog"
	"sync"

	"gopush/internal/access/quota"
	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// Keys accepts pushes for the keys of all nodes. *channel.Hub and *cluster.Cluster implement it.
type Keys interface {
	Publish(ctx context.Context, pushes []message.Push) []message.Result
	Position() int64 // Position returns an ID that is lower than the IDs of all future messages.
}

// Config holds the parts of the node that a Service needs. All fields except Quota and
// SharedSince are required.
type Config struct {
	Guard    *Guard // has the authority, and verifies tokens
	Gateway  *gateway.Gateway
	Keys     Keys
	Presence *presence.Presence
	Quota    *quota.Limiter // limits what clients publish
	Log      *slog.Logger

	// SharedSince is the ID at which a shared store was created or last lost data. It is 0 if that
	// ID is unknown, or if no other process can use the store.
	SharedSince int64

	// PublishVersion pushes a message to which the publish hook has given a version. It drops the
	// message if the key has had the same or a higher version.
	PublishVersion func(ctx context.Context, push message.Push, version int64, epoch string) error
	// PositionAfterLoss returns an ID above the messages that the store may have lost, or 0.
	PositionAfterLoss func() int64
	// KeyPosition returns the ID after which the future messages of key begin.
	KeyPosition func(ctx context.Context, key string) (int64, error)
	// ForgetPosition deletes the position of a temporary device.
	ForgetPosition func(ctx context.Context, key string, h message.Holder) error
}

// Service serves the clients that identify themselves once. The methods that take a gateway.Session
// run on the event loop and do not block. They describe the remaining work in the gateway.Step.
type Service struct {
	cfg              Config
	guard            *Guard
	startPosition    int64     // below the ID of each message that is stored after New
	warnPersonalOnce sync.Once // warns once of a user who cannot have a personal key
}

// New returns a Service that uses cfg.
func New(cfg Config) *Service {
	start := cfg.Keys.Position()
	if cfg.SharedSince > 0 {
		// After a deploy, an earlier instance that was cut off can still store a message whose ID
		// precedes this node's start.
		start = min(start, cfg.SharedSince)
	}
	return &Service{cfg: cfg, guard: cfg.Guard, startPosition: start}
}

// request describes the client of s, which needs the given rights in key. Its credential for the
// key is that of its subscription, if it has one.
func (sv *Service) request(s gateway.Session, key string, need grant.Rights) grant.Request {
	client, subscription := clientOf(s), s.Subscription(key)
	r := grant.NewRequest(subscription.Credential(), key, need, sv.guard.Stamp()).Under(grant.Connected)
	if client.isConfined {
		r.Rules = grant.Signed
	}

	r.User, r.HasKeyUser = s.User(), client.hasKeyUser
	r.Signer = client.signer
	r.IsForwarded = client.hasNoCredential && s.IsForwarded()
	r.IsSubscribed = s.Subscribes(key, gateway.Live)
	r.IsServerSide = originOf(subscription.Ref()) != byClient
	return r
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
