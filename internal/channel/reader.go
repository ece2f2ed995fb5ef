package channel

import (
	"context"
	"math"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A reader makes the hub's reads of the store. Its main job is to find out how far a client that
// resumes has to read, and whether messages are missing. Its fields never change.
type reader struct {
	store store.Store
	// info calls Store.Info. Concurrent calls are combined if the store implements RecordBatcher.
	info func(ctx context.Context, key string) (store.Info, error)
	// backlogs combines concurrent reads of missed messages into batch calls. It is nil if the
	// store does not implement store.BacklogBatcher.
	backlogs *batcher[store.BacklogQuery, store.Backlog]
}

func (r *reader) init(cfg *Config) {
	r.store, r.info = cfg.Store, cfg.Store.Info
	if s, ok := cfg.Store.(store.RecordBatcher); ok {
		r.info = (&batcher[string, store.Info]{call: s.InfoBatch, timeout: cfg.StoreTimeout}).do
	}
	if s, ok := cfg.Store.(store.BacklogBatcher); ok {
		r.backlogs = &batcher[store.BacklogQuery, store.Backlog]{call: s.BacklogBatch, timeout: cfg.StoreTimeout}
	}
}

// pageBytes is how many bytes of payload one read of the store returns at most, unless a single
// message is larger.
const pageBytes = 64 << 10

// pageMessages is the maximum number of messages on a Page. It is needed besides pageBytes, because
// each message takes memory in addition to its payload.
const pageMessages = 1024

// Page is a part of the messages that a resuming subscriber has missed.
type Page struct {
	Messages []message.Message // oldest first
	// UpTo is the ID up to which the key's messages had been emitted when the page was read. The
	// page has no message with a higher ID.
	UpTo int64
	// Last means that this is the final page: no stored message up to the ID UpTo remains to be
	// read.
	Last bool
	Gap  bool // some messages after the requested position no longer exist
	// From is meaningful if Gap is true. It is the first ID that is still available or, if no
	// message is available, the key's last ID.
	From int64
	// Since is the ID from which the store knows the key's history (store.Info.Since). The store
	// can tell whether messages above this ID are missing, but cannot tell that for older messages.
	// Since increases when the store loses its record of the key, for example by eviction.
	Since int64
}

// Resume returns one page of the stored messages of key with an ID above id. The caller subscribes
// first. It then calls Resume repeatedly, passing the last ID of the previous page, until Page.Last
// is true. The pages and the messages posted in the meantime together contain all messages; see
// "Resume" in the package comment.
//
// The argument "first" must be true if id is the position that the client sent, because that
// position may be older than the store's records.
func (h *Hub) Resume(ctx context.Context, key string, id int64, first bool) (Page, error) {
	if h.isRemote(key) {
		if err := h.Load(ctx, key); err != nil {
			return Page{}, err
		}
	}
	upTo, last, since, err := h.reader.resumeBounds(ctx, h, key)
	if err != nil {
		return Page{}, err
	}
	if last <= id {
		upTo = last // the client has missed nothing, and newer messages will be posted to it
	}
	var found []message.Message
	if upTo > id {
		if found, err = h.cfg.Store.Range(ctx, key, id+1, upTo, false, pageMessages, pageBytes); err != nil {
			return Page{}, err
		}
	}
	return h.reader.finishPage(ctx, h, key, id, last, first, newPage(found, id, upTo, last, since))
}

// newPage builds a Page from the given messages, whose IDs are in the range id < ID <= upTo. The
// argument "last" is the ID of the key's last stored message up to upTo, even if that message no
// longer exists. The argument "since" becomes Page.Since.
func newPage(found []message.Message, id, upTo, last, since int64) Page {
	p := Page{Messages: found, UpTo: upTo, Last: len(found) == 0 || found[len(found)-1].ID >= last, From: last, Since: since}
	if len(found) > 0 {
		p.From = found[0].ID
	} else {
		p.Gap = last > id
	}
	return p
}

// finishPage completes the page p and updates the statistics. On the first page of a resume, it
// also checks for gaps with findGap.
func (r *reader) finishPage(ctx context.Context, h *Hub, key string, id, last int64, first bool, p Page) (_ Page, err error) {
	if first {
		h.Stats.Resumes.Add(1)
		err = r.findGap(ctx, key, id, last, p.Since, &p)
	}
	if p.Gap {
		h.Stats.Gaps.Add(1)
	}
	return p, err
}

// cachedBounds determines, without calling the store, how far a resuming client must read the
// store. Its results are:
//   - upTo: All messages of key up to this ID have been posted to subscribers.
//   - last: The highest ID of a stored message among those posted messages.
//   - known: Whether the second result is valid. If not, the caller must ask the store.
//
// Messages of an append in progress count as not yet posted, even if they are already durable,
// because earlier unstored messages may still have to be posted before them.
//
// The final argument is the key's last ID, which the caller has just read from the store. A channel
// that does not know its last ID yet may adopt this ID. The channel can then detect later if the
// resumed subscribers have missed a message.
func (r *reader) cachedBounds(h *Hub, key string, stored int64) (upTo, last int64, known bool) {
	hash := h.table.hash(key)
	b := h.table.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.find(hash, key)
	switch {
	case c == nil:
		return max(stored, b.lastID), stored, true
	case c.state&positioned != 0 || c.state&(scheduled|loaded) == scheduled|loaded:
		return c.highWater, min(c.lastStored, c.highWater), c.state&loaded != 0
	// The channel's last stored ID may be newer than the ID that the caller has read from the
	// store, so use the higher of the two.
	case c.state&loaded != 0:
		stored = max(stored, c.lastStored)
	// An append of this node is in progress (see appendingUnclaimed). The last ID that the store
	// reported may belong to a message of that append, which has not been posted to subscribers
	// yet. So that ID cannot be returned.
	case c.state&appendingUnclaimed != 0 && stored > c.highWater:
		return c.highWater, 0, false
	case c.state&needsSync == 0 && (h.cfg.Owns == nil || stored <= c.highWater):
		c.markLoaded(stored)
	}
	// Unlike for a key without a channel, upTo does not include b.lastID, the last ID that the
	// bucket has assigned to any key. upTo promises that all messages up to it have been posted,
	// but a later push to this key may still ask for an explicit ID below b.lastID.
	return max(stored, c.highWater), stored, true
}

// resumeBounds determines how far a resuming client must read the store, and calls the store as
// needed. It returns the ID up to which the key's messages have been posted, the highest stored ID
// among those messages, and the key's store.Info.Since. See also cachedBounds.
func (r *reader) resumeBounds(ctx context.Context, h *Hub, key string) (upTo, last, since int64, err error) {
	for {
		info, err := r.confirmedInfo(ctx, h, key)
		if err != nil {
			return 0, 0, 0, err
		}
		upTo, last, known := r.cachedBounds(h, key, info.Last)
		if !known && r.awaitUnclaimed(ctx, h, key) {
			continue
		}
		if !known {
			if last, known, err = r.lastStoredUpTo(ctx, key, upTo); known && !r.cacheLastStored(h, key, upTo, last) {
				continue
			}
		}
		if err != nil || known || h.relays.syncAfterGap(h, key, upTo) {
			return upTo, last, info.Since, err
		}
	}
}

// lastStoredUpTo returns the highest ID, not exceeding upTo, that was ever stored for key, even if
// that message no longer exists. If the key has messages above upTo, the ID is the Prev of the
// first of them. If that first message has expired or was deleted, the ID cannot be determined, and
// the result known is false.
//
// lastStoredUpTo calls Store.Info again, because the caller's information was read before upTo was
// determined and may be outdated.
func (r *reader) lastStoredUpTo(ctx context.Context, key string, upTo int64) (last int64, known bool, err error) {
	info, err := r.info(ctx, key)
	if err != nil || info.Last <= upTo {
		return info.Last, err == nil, err
	}
	above, err := r.store.Range(ctx, key, upTo+1, math.MaxInt64, false, 1, 0)
	if err != nil || len(above) == 0 || above[0].Prev > upTo {
		return 0, false, err
	}
	return above[0].Prev, true, nil
}

// cacheLastStored saves the argument "last" as the last stored ID in the channel of key. The
// argument upTo is the value that Channel.highWater had when the caller read that ID from the
// store.
//
// The ID may be outdated if Channel.highWater has changed since then, or if the channel has learned
// its last stored ID in another way. In these cases, cacheLastStored changes nothing and returns
// false.
func (r *reader) cacheLastStored(h *Hub, key string, upTo, last int64) bool {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	c := at.bucket.find(at.hash, key)
	if c == nil || c.highWater != upTo || c.state&loaded != 0 {
		return c == nil
	}
	c.lastStored = last
	c.state |= loaded
	return true
}

// syncAfterGap is called when a resume finds that the key's first stored message with an ID above
// upTo has expired or was deleted. If another node owns the key and the channel has emitted exactly
// up to the ID upTo, the subscribers may never get that message. syncAfterGap then requests a read
// of the store and returns true. That read finds the gap, and disconnects the subscribers before it
// emits later messages.
func (r *relayTracker) syncAfterGap(h *Hub, key string, upTo int64) bool {
	at := h.table.lock(key)
	c := at.bucket.find(at.hash, key)
	isRelayWithGap := c != nil && c.highWater == upTo && c.state&relayed != 0
	if isRelayWithGap {
		h.loader.requestSync(c)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
	return isRelayWithGap
}

// findGap sets p.Gap if the client that resumes after the given ID has missed messages that no
// longer exist. p is the first page of the resume. findGap checks only the oldest and the newest
// missed messages, because clients detect gaps in the middle themselves, by the Prev of each
// message. The argument "last" is the key's last stored ID, and the argument "since" is its
// store.Info.Since.
func (r *reader) findGap(ctx context.Context, key string, id, last, since int64, p *Page) error {
	switch {
	case id > 0 && id < since && id != last:
		p.Gap = true
	case len(p.Messages) > 0 && p.Messages[0].Prev > id:
		p.Gap = true
	case !p.Last:
		newest, err := r.store.Range(ctx, key, id+1, p.UpTo, true, 1, 0)
		if err != nil {
			return err
		}
		p.Gap = len(newest) == 0 || newest[0].ID < last
		p.Last = len(newest) == 0 || newest[0].ID <= p.Messages[len(p.Messages)-1].ID
	}
	return nil
}

// readPage reads one page of the messages of key whose ID is greater than the argument "after". The
// messages will be emitted, so readPage uses RangeDurable if the store has that method, to get only
// messages that the store will not lose.
func (r *reader) readPage(ctx context.Context, key string, after int64) ([]message.Message, error) {
	if s, ok := r.store.(store.DurableReader); ok {
		return s.RangeDurable(ctx, key, after+1, pageBytes)
	}
	return r.store.Range(ctx, key, after+1, math.MaxInt64, false, 0, pageBytes)
}
