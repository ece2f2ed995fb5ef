package link

import (
	"encoding/json"
	"strconv"
)

// readLoop reads and handles commands until an error occurs.
func (a *acceptedConn) readLoop() error {
	for {
		a.updateLimits()
		if err := a.handleBuffered(); err != nil {
			a.queue.send(pushFrame, "bye", err.Error())
			return err
		}
		if err := a.in.fill(); err != nil {
			return err
		}
	}
}

// handleBuffered handles the commands in the read buffer. It then flushes the sinks to which those
// commands have posted messages.
func (a *acceptedConn) handleBuffered() error {
	defer a.flush()
	for {
		args, err := a.in.next()
		if err != nil || args == nil {
			return err
		}
		switch string(args[0]) {
		case "PUSH":
			err = a.handlePush(args[1:])
		case "WAKE":
			err = a.preamble.setWakeAfter(args[1:])
		case "PRIORITY":
			err = a.preamble.setPriority(args[1:])
		case "META":
			err = a.preamble.meta.set(args[1:])
		default:
			err = a.handleCommand(string(args[0]), args[1:])
		}
		if err != nil {
			return err
		}
	}
}

// flush flushes the sinks to which the peer's pushes have posted messages, and sends the queued
// results to the peer.
func (a *acceptedConn) flush() {
	if a.posted != 0 {
		a.links.cfg.Keys.Flush(a.posted)
		a.posted = 0
	}
	a.sink.Flush()
}

// handleCommand handles any command other than PUSH and those that precede a PUSH.
func (a *acceptedConn) handleCommand(name string, args [][]byte) error {
	a.flush() // The command may block, and earlier pushes must not wait for it.
	words := toStrings(args)
	if a.handleNotification(name, words) {
		return nil
	}
	if a.handleRequest(name, words) {
		return nil
	}
	return malformedError("%s of %d words", quoteUntrusted(name), len(words))
}

// handleNotification handles the commands that have no request ID, and reports whether the command
// was a valid one of these. The package comment lists their arguments.
func (a *acceptedConn) handleNotification(name string, words []string) bool {
	if len(words) == 0 {
		return name == "BEAT"
	}
	keys := a.links.cfg.Keys
	switch name {
	case "BEAT":
	case "FOLLOW", "UNFOLLOW", "COUNT", "PFOLLOW", "PUNFOLLOW", "PCOUNT":
		o, ok := a.parseOp(name, words[1:])
		if !ok {
			return false
		}
		a.sink.dispatch(targetOf(name, words[0]), o)
	case "LOOK":
		keys.ReadStored(words)
	case "REVOKED":
		tags, ok := parseTags(words[1:])
		if !ok {
			return false
		}
		keys.Revoked(words[0], tags)
	case "HELLO":
		return a.handleHello(words[0])
	case "RENEW":
		a.sendProof(words[0])
	case "RENEWED":
		a.checkProof(roleDiallerRenewal, words)
	default:
		return false
	}
	return true
}

// parseOp returns the operation for a command about a key or pattern, given the words after that
// name.
func (a *acceptedConn) parseOp(command string, words []string) (o op, ok bool) {
	switch command {
	case "FOLLOW":
		id, ok := parseSoleNumber(words)
		return op{kind: opFollow, link: a, peerEmitted: id}, ok
	case "PFOLLOW":
		return op{kind: opFollow, link: a}, true
	case "UNFOLLOW", "PUNFOLLOW":
		return op{kind: opUnfollow, link: a}, true
	case "COUNT", "PCOUNT":
		const maxCount = 1 << 31 // fits a uint32, whatever number the peer sends
		n, ok := parseSoleNumber(words)
		return op{kind: opCount, link: a, subscribers: uint32(min(max(n, 0), maxCount))}, ok
	}
	return op{}, false
}

func parseSoleNumber(words []string) (n int64, ok bool) {
	if len(words) != 1 {
		return 0, false
	}
	return parseNumber([]byte(words[0]))
}

func parseTags(words []string) (tags []uint64, ok bool) {
	for _, w := range words {
		tag, err := strconv.ParseUint(w, 10, 64)
		if err != nil {
			return nil, false
		}
		tags = append(tags, tag)
	}
	return tags, true
}

func (a *acceptedConn) handleHello(text string) bool {
	var h wireHello
	if json.Unmarshal([]byte(text), &h) != nil || h.Name != a.peer.Name {
		return false
	}
	a.links.mu.Lock()
	a.setPeer(h)
	a.links.mu.Unlock()
	a.updateLimits()
	if onAnnounce := a.links.cfg.OnAnnounce; onAnnounce != nil {
		onAnnounce()
	}
	return true
}
