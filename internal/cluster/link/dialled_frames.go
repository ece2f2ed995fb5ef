package link

import (
	"encoding/json"
	"fmt"
)

// readLoop passes incoming frames to the handler until an error occurs.
func (d *dialledConn) readLoop() error {
	for {
		d.in.limits = frameLimits(d.maxPayload())
		if err := d.handleBuffered(); err != nil {
			return err
		}
		d.closeIfIdle()

		// Silence is reported even if the read has failed, because it may be the reason.
		err := d.in.fill()
		missed := d.reportSilence()
		if err != nil {
			return err
		}

		// Calls do not time out on a silent link, which soon breaks or recovers. If it breaks, they
		// fail with ErrBroken, and unlike after a timeout, their pushes may then be repeated.
		if missed == 0 {
			d.failTimedOutCalls()
		}
	}
}

// reportSilence publishes what the last read has shown about the peer's heartbeats. It returns how
// many of them the peer has missed in a row.
func (d *dialledConn) reportSilence() (missed int) {
	missed, hasIncreased := d.in.missedBeats()
	d.isSilent.Store(missed > 0)
	if hasIncreased && !d.link.isVisit {
		d.links.cfg.Handler.Missed(d.link.name, missed)
	}
	return missed
}

// handleBuffered handles the buffered frames.
func (d *dialledConn) handleBuffered() error {
	defer d.flush()
	for {
		args, err := d.in.next()
		if err != nil || args == nil {
			return err
		}
		if err := d.handleFrame(args); err != nil {
			return err
		}
	}
}

// flush calls Handler.Flush if messages or results were delivered since the last call.
func (d *dialledConn) flush() {
	if d.needsFlush {
		d.needsFlush = false
		d.links.cfg.Handler.Flush()
	}
}

// handleFrame handles one frame from the peer. The package comment lists the arguments of each
// kind.
func (d *dialledConn) handleFrame(args [][]byte) error {
	h, name := d.links.cfg.Handler, d.link.name
	kind, args := args[0], args[1:]
	switch {
	case string(kind) == "message" && len(args) == wordsPerMessage:
		m, err := d.receiveMessage(args)
		if err == nil {
			h.Message(name, m)
		}
		return err
	case string(kind) == "pmessage" && len(args) == 1+wordsPerMessage: // The pattern comes first.
		m, err := d.receiveMessage(args[1:])
		if err == nil {
			h.PatternMessage(name, string(args[0]), m)
		}
		return err
	case string(kind) == "meta":
		return d.nextMeta.set(args)
	case string(kind) == "receipts" && len(args) >= 2+wordsPerResult: // CALL and FROM come first.
		return d.handleResults(args)
	}

	d.flush() // Handler promises a Flush between messages and any other event.
	if !d.handleControlFrame(string(kind), args) {
		return malformedError("%s of %d words", quoteUntrusted(string(kind)), len(args))
	}
	return nil
}

// handleControlFrame handles the less frequent kinds of frames, and reports whether the frame was
// valid.
func (d *dialledConn) handleControlFrame(kind string, args [][]byte) bool {
	h, name := d.links.cfg.Handler, d.link.name
	switch {
	case kind == "beat":
		return true
	case kind == "left":
		d.peerLeft = true
		h.Left(name)
		return true
	case len(args) == 0:
		return false
	}

	word := string(args[0]) // All other frames have at least one argument.
	switch kind {
	case "answer":
		return d.handleAnswer(args)
	case "bye": // The peer closes the connection next, which ends readLoop.
		d.setCloseReason(fmt.Errorf("it was closed by node %s: %s", name, word))
	case "followed":
		var lastEmitted int64
		if len(args) != 2 || !parseNumbers(args[1:], &lastEmitted) {
			return false
		}
		h.Followed(name, word, lastEmitted)
	case "refused":
		if len(args) != 2 {
			return false
		}
		h.Refused(name, word, decodeError(string(args[1])))
	case "dropped":
		h.Dropped(name, word)
	case "pfollowed":
		h.FollowedPattern(name, word, parsePatternError(args[1:]))
	case "pdropped":
		h.DroppedPattern(name, word)
	case "failed":
		return d.handleFailure(args)
	case "hello":
		return d.handleHello(args[0])
	case "renew":
		d.sendProof(word)
	case "renewed":
		d.checkProof(roleAcceptorRenewal, toStrings(args))
	default:
		return false
	}
	return true
}

// parsePatternError returns the error in the optional last word of a "pfollowed" frame, or nil.
func parsePatternError(words [][]byte) error {
	if len(words) == 0 {
		return nil
	}
	return decodeError(string(words[0]))
}

func (d *dialledConn) handleHello(text []byte) bool {
	var h wireHello
	if json.Unmarshal(text, &h) != nil || h.Name != d.link.name {
		return false
	}
	d.setPeer(h)
	d.links.cfg.Handler.HelloChanged(d.link.name, h.Hello)
	return true
}
