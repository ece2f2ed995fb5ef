package link

import (
	"slices"
	"strconv"
)

// A notification is a command without a request ID. Its sender does not wait, and any reply arrives
// through the Handler.

// Follow asks the peer to send all messages of key that it emits from now on. The argument id is
// the last message ID of key that this node has emitted. The reply arrives through Handler.Followed
// or Handler.Refused. Following a key twice is allowed, and the peer replies each time.
func (l *Link) Follow(key string, id int64) { l.send("FOLLOW", key, strconv.FormatInt(id, 10)) }

// Unfollow cancels Follow. Messages that were already sent still arrive.
func (l *Link) Unfollow(key string) { l.send("UNFOLLOW", key) }

// SetSubscriberCount reports to the peer how many of this node's connections subscribe to a key
// that was requested with Follow. The peer adds the number to its own subscriber count. It is cheap
// to call SetSubscriberCount on every change, because a new number overwrites a number that is
// still queued. When the peer begins to send the key's messages, it assumes that this node has no
// subscribers, so the caller must call SetSubscriberCount again after each Handler.Followed.
func (l *Link) SetSubscriberCount(key string, n int) { l.sendCount("COUNT", key, n) }

// FollowPattern asks the peer for the messages of all keys that it owns and that match pattern. The
// reply arrives through Handler.FollowedPattern.
func (l *Link) FollowPattern(pattern string) { l.send("PFOLLOW", pattern) }

// UnfollowPattern cancels FollowPattern. Messages that were already sent still arrive.
func (l *Link) UnfollowPattern(pattern string) { l.send("PUNFOLLOW", pattern) }

// SetPatternSubscriberCount is like SetSubscriberCount, for a pattern.
func (l *Link) SetPatternSubscriberCount(pattern string, n int) { l.sendCount("PCOUNT", pattern, n) }

// NotifyStored tells the peer that another node has stored messages for the given keys, so that the
// peer reads those messages from the store.
func (l *Link) NotifyStored(keys ...string) {
	for batch := range slices.Chunk(keys, maxBatch) {
		l.send("LOOK", batch...)
	}
}

// NotifyRevoked notifies the peer that tokens of key were deleted: the tokens with the given tags,
// or all tokens if tags is empty.
func (l *Link) NotifyRevoked(key string, tags []uint64) {
	for _, words := range splitTags(key, tags) {
		l.send("REVOKED", words...)
	}
}

// splitTags returns the arguments KEY TAG… for one or more commands, each with at most maxBatch
// tags. A tag identifies a token of the key.
func splitTags(key string, tags []uint64) (commands [][]string) {
	if len(tags) == 0 {
		return [][]string{{key}}
	}
	for batch := range slices.Chunk(tags, maxBatch) {
		words := []string{key}
		for _, tag := range batch {
			words = append(words, strconv.FormatUint(tag, 10))
		}
		commands = append(commands, words)
	}
	return commands
}

// send sends a command without waiting for a reply. It does nothing if the link is down.
func (l *Link) send(name string, words ...string) {
	if d := l.current.Load(); d != nil {
		d.send(name, words)
	}
}

func (d *dialledConn) send(name string, words []string) {
	if !d.lockQueue() {
		return
	}
	if len(words) > 0 {
		d.sealCount(targetOf(name, words[0]))
	}
	d.queue.addWords(commandFrame, append([]string{name}, words...)...)
	d.queue.unlockAndWake()
}

// lockQueue locks queue.mu so that the caller can queue a command, and reports whether it took the
// lock. If the queue is too large, lockQueue closes the connection instead, because silently
// dropping a command would leave the peer with a wrong state. Package cluster notices the closed
// link, and repeats its commands on the next connection.
func (d *dialledConn) lockQueue() bool {
	d.queue.mu.Lock()
	// Pushes are refused above twice MaxQueueBytes (see checkCapacity), which leaves room for
	// commands.
	if d.queue.size <= 3*d.links.cfg.MaxQueueBytes {
		return true
	}
	d.queue.mu.Unlock()
	d.close(errQueueFull)
	return false
}
