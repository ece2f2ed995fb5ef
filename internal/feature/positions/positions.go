// Package positions keeps positions: the highest message ID that a device, or a user on any device,
// has acknowledged in a key. The position of a user on any device is called the read marker. The
// package also keeps the marks that belong to a read marker (marks.go). It reads no messages.
// Package inbox combines them with the positions and marks.
//
//	reconnects ─── Renew ────────┐
//	pongs, XACK ── Confirm ──> writer ── twice a second ──┐
//	HTTP, rpc ──── Acknowledge ───────────────────────────┼──> store ──> Position, List, Highest
//	subscription ─ Position (a new device) ───────────────┘
//
// The positions of a key are one set of store.Items. An item's version is the position, so the
// store itself ensures that positions only move forward, and nodes need no locks. A node keeps only
// the positions that wait to be written. Before it reads positions, it asks the other nodes to
// write theirs.
//
// Losing a position is safe: the device then gets messages again, and never skips any. So the
// limits on their number are enforced by forgetting positions, and not by refusing clients. The
// positions of temporary devices are an exception; see temporary.go.
package positions

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/quota"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// Store is the part of store.Backend that the package uses.
type Store interface {
	store.Items
	Info(ctx context.Context, key string) (store.Info, error)
}

// Quota is the part of *quota.Limiter that the package uses.
type Quota interface {
	Check(owner quota.Owner, kind quota.Kind) error
	Charge(owner quota.Owner, objects ...quota.Object)
}

// Limits holds the settings that can be reloaded. All must be positive.
type Limits struct {
	Keep       time.Duration // how long an unused position is kept
	MaxDevices int           // maximum number of devices of one user or token in one key
	MaxKeys    int           // maximum number of keys in which one user has positions
}

// Config holds the settings and the parts of the node that a Service needs.
type Config struct {
	Nodes        peers.Nodes
	Store        Store
	StoreTimeout time.Duration
	Limits       func() Limits
	// NodeMemory is the memory that the node may use, in bytes, of which a small share caches
	// which positions exist. If it is 0, 1 GiB is assumed.
	NodeMemory int64
	// Access returns the rules that say which keys are inboxes. If it is nil, none is.
	Access func() *auth.Access

	// HighWater returns an upper bound for the IDs of the messages of key that this node has
	// emitted. It may be nil, and then only stored messages can be acknowledged.
	HighWater func(key string) int64
	// LatestExpiry returns the Unix millisecond at which all messages of key with after < ID <= to
	// have expired. If it is nil, read markers do not wait for these messages.
	LatestExpiry func(ctx context.Context, key string, after, to int64) (int64, error)
	// StartOfDevice returns the first position of a temporary device in key. HasRecentLoss reports
	// whether the store has recently lost its data. Both may be nil if there are no temporary
	// devices.
	StartOfDevice func(ctx context.Context, key string) (int64, error)
	HasRecentLoss func() bool
	// AppOf returns the ID and the key prefix of the app to which a temporary device's key belongs.
	// It may be nil.
	AppOf func(key string) (id, prefix string)
	// Quota decides whether a user or token may add a position.
	Quota Quota
	// Devices learns when users leave and join keys. Only Remove requires it.
	Devices *devices.Service
	// Detach records in Removals that user is removed from key, or from all keys if key is empty. It
	// also stops the user's present subscriptions from calling Confirm. Both fields may be nil.
	Detach   func(ctx context.Context, key, user string) error
	Removals *grant.Removals
	// ErasedAt returns when user was last erased, or the zero time. It may be nil.
	ErasedAt func(user string) time.Time

	Now func() time.Time // nil means time.Now
	Log *slog.Logger     // nil disables logging
}

// Service reads and moves positions on one node. It is safe for concurrent use.
type Service struct {
	prefixes sync.Map // caches the items of prefixSet by their names

	cfg        Config
	stats      stats
	registry   *registry
	writer     *writer
	flusher    *flusher
	holds      holds
	readMarks  func(context.Context, store.MarkQuery) (store.MarkList, error)
	removalLog *removalLog

	started     time.Time
	lossAtStart int64 // the result of lastLoss at that time

	removalCommand peers.Command[removal, struct{}]
	highWater      peers.Question[string, int64]
}

// New returns a Service. Call it before the cluster runs.
func New(cfg Config) *Service {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Access == nil {
		access := new(auth.Access)
		cfg.Access = func() *auth.Access { return access }
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Service{cfg: cfg}
	s.started, s.lossAtStart = cfg.Now(), s.lastLoss()
	s.registry = newRegistry(&s.cfg, &s.stats)
	s.readMarks = newMarkReader(&s.cfg)
	s.holds.byUser = map[string][]*hold{}
	s.removalLog = newRemovalLog(&s.cfg, s.applyMissed)
	s.removalCommand = peers.NewCommand(cfg.Nodes, "receipts-removal", s.stopLocalWrites)
	s.writer = newWriter(&s.cfg, &s.stats, s.registry, s.removalLog)
	s.flusher = newFlusher(cfg.Nodes, s.writer)
	s.highWater = peers.NewQuestion(cfg.Nodes, "high-water", s.answerHighWater)
	return s
}

// Run does the background work until ctx ends. Stop the gateway first, so that Run can write the
// last positions before it returns.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	if !peers.IsSingle(s.cfg.Nodes) {
		wg.Go(func() { s.flusher.run(ctx) })
		wg.Go(func() { s.removalLog.run(ctx) })
	}
	s.writer.run(ctx)
	wg.Wait()
}

// HolderOf returns the holder for a client's device, or for its read marker if device is empty. The
// parameter "user" is the user of the client's connection, if any, and credential is the client's
// token for the key. The error wraps message.ErrDevice or message.ErrAnonymous. HolderOf does not
// block.
func (s *Service) HolderOf(user string, credential message.Credential, device string) (message.Holder, error) {
	if device != "" {
		if err := message.CheckDevice(device); err != nil {
			return message.Holder{}, err
		}
	}
	if user == "" {
		user = credential.User()
	}
	switch {
	case user != "":
		return message.Holder{User: user, Device: device}, nil
	// Only a registered token can hold a position itself. A JWT cannot, because the client replaces
	// it when it expires.
	case credential.IsRegistered():
		return message.Holder{Token: credential.Tag(), Device: device}, nil
	}
	return message.Holder{}, message.ErrAnonymous
}

// Position returns the ID after which a subscription of the device h starts. For a new device it
// returns 0, and registers the device. It may block, and fails if the store cannot be read, or if
// the grant ends meanwhile.
//
// A new temporary device starts at the present instead. Its position is also valid if the error is
// message.ErrPositionLost or message.ErrPositionUnsaved.
func (s *Service) Position(ctx context.Context, g grant.Grant, h message.Holder) (int64, error) {
	if h.IsTemporary() {
		return s.temporaryPosition(ctx, slot{g.Key(), h})
	}
	at := slot{g.Key(), h}
	s.flusher.flushIfResponsive(ctx)
	defer s.Hold(at.key, h.User)()
	current, owned, err := s.loadJoining(ctx, g, h)
	if err != nil {
		return 0, err
	}
	if _, isStored := owned[h]; !isStored {
		err := s.registry.register(ctx, at, current, len(owned) == 0)
		if ended := g.Check(grant.Subscribe); ended != nil {
			return 0, ended // Queuing the position now could undo a removal.
		}
		if err != nil {
			s.writer.add(at, current, renewal) // The writer tries again, and reports what fails.
		}
	}

	s.renew(at, owned)
	if stored, isStored := owned[h]; isStored && s.cfg.isRecentlyErased(h.User) {
		s.writer.add(at, stored.position, renewal)
	}
	if s.mayHaveStaleMarks(slot{at.key, at.owner()}, owned) {
		_, _ = s.Load(ctx, g, at.owner()) // This renews the marks, which can also be done later.
	}
	return current.id, nil
}

// Confirm moves the position of the device h forward to id. The caller must know that id is the ID
// of a message of key. Confirm never blocks, and the position is written within a second.
func (s *Service) Confirm(key string, h message.Holder, id int64) {
	s.stats.confirmed.Add(1)
	s.writer.add(slot{key, h}, position{id: id, time: s.cfg.Now().UnixMilli()}, receipt)
}

// Renew is like Confirm for a device that has subscribed, and probably has the position id or a
// higher one already. The position is read first, and is written only if it is new, moves, or is
// due for renewal.
func (s *Service) Renew(key string, h message.Holder, id int64) {
	s.writer.add(slot{key, h}, position{id: id, time: s.cfg.Now().UnixMilli()}, renewal)
}

// loadGranted is like load, but fails if g has ended by the time the store responds. Before it
// checks g, it reads any removals that the node has missed, in case the node was frozen.
func (s *Service) loadGranted(ctx context.Context, g grant.Grant, h message.Holder) (current position, owned map[message.Holder]record, err error) {
	current, owned, err = s.load(ctx, slot{g.Key(), h})
	if err == nil {
		err = s.CatchUp(ctx)
	}
	return current, owned, cmp.Or(err, g.Check(grant.Subscribe))
}

// loadJoining is like loadGranted, for a request that gives h a position.
func (s *Service) loadJoining(ctx context.Context, g grant.Grant, h message.Holder) (position, map[message.Holder]record, error) {
	current, owned, err := s.loadGranted(ctx, g, h)
	if err == nil {
		err = s.join(ctx, g, h)
	}
	return current, owned, err
}

// join must be called before a request gives h a position. It fails if g has ended by then.
// The caller passes markerState.membership if it has read that.
func (s *Service) join(ctx context.Context, g grant.Grant, h message.Holder, membership ...*store.Item) error {
	if h.User != "" && s.cfg.Devices != nil {
		if err := s.cfg.Devices.Join(ctx, g, h.User, membership...); err != nil {
			return err
		}
	}
	return cmp.Or(s.CatchUp(ctx), g.Check(grant.Subscribe))
}

// load returns the current position in a slot, which may not have been written yet. It also returns
// all stored positions that the slot's user or token has in the key.
func (s *Service) load(ctx context.Context, at slot) (current position, owned map[message.Holder]record, err error) {
	// Look in the writer's queue before the store. In the opposite order, a position that is
	// written between the two reads would be missed.
	unwritten := s.writer.lookup(at)
	if owned, err = s.registry.loadOwned(ctx, at); err != nil {
		return position{}, nil, fmt.Errorf("read a position: %w", err)
	}
	return owned[at.holder].merge(unwritten), owned, nil
}

// renew extends the lifetime of the stored position in the given slot, and of the read marker of
// the same user or token, so that they do not expire while they are in use. It skips a position
// that was written recently, so that reconnecting rarely causes a write.
func (s *Service) renew(at slot, owned map[message.Holder]record) {
	for h, r := range owned {
		if (h == at.holder || h.IsReadMarker()) && s.cfg.isStale(slot{at.key, h}, r, len(owned)) {
			s.writer.add(slot{at.key, h}, r.position, renewal)
		}
	}
}

// mayHaveStaleMarks reports whether the marks of a read marker may be due for renewal. If messages
// have extended the marker's life, its expiry does not tell when it was last used.
func (s *Service) mayHaveStaleMarks(at slot, owned map[message.Holder]record) bool {
	marker, isStored := owned[at.holder]
	if !isStored {
		return false
	}
	return s.cfg.isStale(at, marker, len(owned)) || marker.expires.After(s.cfg.Now().Add(s.cfg.keepOf(at)+checkPeriod))
}

// Sync returns when the positions that any node has accepted before the call are in the store. It
// fails if this node cannot write its own. It waits only briefly for other nodes, and ignores those
// that do not answer, because their positions may well be lost.
func (s *Service) Sync(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.flusher.flush(ctx) })
	return s.writer.flush(ctx)
}
