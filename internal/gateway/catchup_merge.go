package gateway

import (
	"gopush/internal/base/promise"
	"gopush/internal/channel"
	"gopush/internal/message"
)

// A pageMerger encodes one page of a catch-up, merged by ID with the buffered messages. A message
// that is in both is sent once.
//
// It also places the gap notices, by one rule: each message names the previous stored message in
// Prev, and a notice belongs before a message whose predecessor the client lacks. A message that
// has left the store is not missing if it is still buffered. For example, with the IDs 1 to 6:
//
//	                 usually        if 2 to 5 have left the store
//	the client has   1              1
//	the buffer has         4 5 6          3 4
//	the page has       2 3 4 5                    6
//	the output is      2 3 4 5 6      gap 3 4 gap 6
//
// Prev cannot reveal every gap, so appendPage has two more cases. Each notice contains an ID,
// Gap.First: that of the next message in the store or, if there is none, the key's last stored ID.
//
// These IDs say how far the client has got:
//
//	r.position  The store has been read up to here, so the next page begins after it. The last page
//	            moves it to page.UpTo, where the subscription takes over.
//	r.covered   The answer to the subscribe request has reported the gaps up to here, or 0.
//	pm.reached  No notice is due up to here. It begins at the higher of the two above, and follows
//	            the stored messages of the output, whether from the page or from the buffer.
//	s.seen      The last message of the output, stored or not. It only prevents duplicates.
//
// These describe what the read has found:
//
//	page.From   The page's first message or, if the page is empty, the key's last stored ID. In both
//	            cases, it is Gap.First for a gap before the page.
//	page.Since  The store can tell what is missing only after this ID. It rises after a loss, which
//	            shows in a comparison with r.since, its value at the previous page.
type pageMerger struct {
	l *loop
	c *conn
	s *subscription
	r *catchUp

	seenBefore int64 // s.seen before this page; only for reports about slow clients
	reached    int64 // the client has the stored messages up to this ID, or a notice for them
	hasNotice  bool  // the client has got a notice, and no stored message since

	out       []byte
	mustClose bool // there is a gap, and the protocol wants c closed for it
}

func newPageMerger(l *loop, c *conn, r *catchUp) pageMerger {
	s := l.subs.BySet(c, r.ref)
	return pageMerger{l: l, c: c, s: s, r: r, seenBefore: s.seen, reached: max(r.position, r.covered)}
}

// appendPage appends the messages of page and the buffered messages before them, and moves the
// catch-up past the page.
func (pm *pageMerger) appendPage(page *channel.Page) {
	r := pm.r
	hasGap := r.startsWithGap(page)

	// If Prev will not show where the gap lies, the notice comes before everything else.
	if hasGap && !pm.canBufferLocateGap(page) {
		pm.appendNotice(page.From)
	}

	// If all missed messages have left the store, no message remains whose Prev refers to the last
	// of them. This may follow the notice above. hasNotice then prevents a second one, until a
	// stored message from the buffer has come between them.
	if hasGap && len(page.Messages) == 0 {
		lastMissed := page.From // because the page is empty
		pm.appendVanished(lastMissed)
	}

	for i := range page.Messages {
		pm.appendFromStore(&page.Messages[i])
	}
	r.finishPage(page)
}

// appendFromStore appends m, a message of the page, after the buffered messages that precede it.
func (pm *pageMerger) appendFromStore(m *message.Message) {
	pm.r.skipReplaced(m)
	for pm.r.buffer.hasBelow(m.ID) {
		pm.appendWithNotice(pm.r.buffer.takeOldest(), m.ID)
	}
	pm.appendWithNotice(m, m.ID)
	pm.r.position = m.ID
}

// appendVanished deals with the missed messages up to the ID "last", none of which is in the store.
// It appends those that are still buffered, and notices for the others.
func (pm *pageMerger) appendVanished(last int64) {
	gapFirst := last // The store has no next message that a notice could name.
	for pm.r.buffer.hasBelow(last + 1) {
		pm.appendWithNotice(pm.r.buffer.takeOldest(), gapFirst)
	}
	if pm.needsNoticeFor(last) {
		pm.appendNotice(gapFirst)
	}
}

// startsWithGap reports whether the store may lack messages that precede those of page.
func (r *catchUp) startsWithGap(page *channel.Page) bool {
	// The client has resumed from an ID that was never assigned, so nobody knows what it has
	// missed.
	if r.isFutureID {
		return true
	}

	// The read has found a gap, and the answer to the subscribe request has not reported it.
	isGapReported := r.covered != 0 && page.From <= r.covered
	if page.Gap && !isGapReported {
		return true
	}

	// At the previous page, the store knew all messages after the client's position, and now it
	// does not. For example, the client is at 20, and Since has risen from 10 to 40, so a message
	// 30 may have vanished without a trace. That does not matter to a client that skips to the
	// newest message anyway.
	knewAllBefore := r.started && r.since <= r.position
	hasForgotten := page.Since > r.position
	return knewAllBefore && hasForgotten && !r.newestOnly
}

// canBufferLocateGap reports whether the buffered messages can show where the gap before page lies,
// or even that nothing is missing. If not, the notice must come before all messages.
//
// For example, the client has 1, the buffer has 2 and 3, and the page begins with 4. The read
// reports a gap, but Prev leads from 4 through 3 and 2 back to 1, so the client needs no notice.
func (pm *pageMerger) canBufferLocateGap(page *channel.Page) bool {
	// Prev does not reveal the messages that the store has lost, for example in a restore.
	r := pm.r
	if r.isFutureID || r.position < page.Since {
		return false
	}
	// A message without a predecessor proves nothing, because the store may have lost the key.
	if len(r.buffer.messages) == 0 || r.buffer.messages[0].Prev <= 0 {
		return false
	}

	// The buffer can only fill a gap that Prev shows, as the Prev of 4 does in the example. If the
	// client has the message before the page, the gap was reported for another reason, and
	// following Prev would omit a notice that is due.
	lastBeforePage := page.From // An empty page comes after the key's last stored message.
	if len(page.Messages) > 0 {
		lastBeforePage = page.Messages[0].Prev
	}
	return lastBeforePage > pm.reached
}

// skipReplaced corrects Prev in the buffered messages before "next", a message from the store.
//
// If message 5 has replaced message 2, the store skips 2, so that the Prev of 5 is 1. But a
// buffered, unstored message 3 still names 2. The client never gets 2, and would take that for a
// gap.
func (r *catchUp) skipReplaced(next *message.Message) {
	// The page has nothing between r.position and next, so a higher Prev is valid only if it names
	// a stored message in the buffer.
	highestValidPrev := max(next.Prev, r.position)
	for i, m := range r.buffer.messages {
		if m.ID >= next.ID {
			break
		}
		if m.Prev > highestValidPrev {
			// m names a replaced message, which the store has skipped to arrive at next.Prev. So m
			// gets that ID too. highestValidPrev is only a bound, and need not be the ID of a
			// message.
			corrected := *m // Buffered messages are shared.
			corrected.Prev = next.Prev
			r.buffer.messages[i] = &corrected
		}
		if m.Stored() {
			highestValidPrev = max(highestValidPrev, m.ID)
		}
	}
}

// finishPage records that the messages of page have been appended.
func (r *catchUp) finishPage(page *channel.Page) {
	r.started = true
	r.isFutureID = false
	r.newestOnly = false
	r.since = page.Since
	if page.Last {
		r.position = max(r.position, page.UpTo)
	}
}

// appendRestOfBuffer moves all buffered messages to the output. They follow the last page without a
// gap.
func (pm *pageMerger) appendRestOfBuffer() {
	for _, m := range pm.r.buffer.messages {
		pm.appendMessage(m)
	}
	pm.r.buffer.removeAll()
}

// appendWithNotice appends m, after a notice if the client lacks the predecessor of m. gapFirst is
// Gap.First for that notice.
func (pm *pageMerger) appendWithNotice(m *message.Message, gapFirst int64) {
	if pm.needsNoticeFor(m.Prev) {
		pm.appendNotice(gapFirst)
	}
	pm.appendMessage(m)

	if m.Stored() && m.ID > pm.reached {
		pm.reached = m.ID
		pm.hasNotice = false
	}
}

// needsNoticeFor reports whether the client has got neither the stored message with the given ID
// nor a notice for it.
func (pm *pageMerger) needsNoticeFor(id int64) bool { return id > pm.reached && !pm.hasNotice }

// appendNotice appends the protocol's gap notice, with the given Gap.First.
func (pm *pageMerger) appendNotice(gapFirst int64) {
	pm.hasNotice = true
	if pm.mustClose || !promise.GapNotices.IsKept() { // IsKept is false only in tests; see sendPage.
		return
	}

	l, c := pm.l, pm.c
	gap := Gap{Key: l.subs.NameOf(pm.s.ref).name, First: gapFirst}
	from := len(pm.out)
	out, stays := l.protocolOf(c).Gap(Session{l, c}, pm.out, gap)
	pm.out = l.encoder.Frame(c, out, from)
	pm.mustClose = !stays
}

// appendMessage moves the subscription past m, and appends m unless the client has had it or is not
// meant to get it.
func (pm *pageMerger) appendMessage(m *message.Message) {
	l, c, s := pm.l, pm.c, pm.s
	if promise.NoDuplicates.IsKept() && m.ID <= s.seen {
		return
	}
	s.seen = m.ID
	if c.isPinged { // A later pong may acknowledge m.
		l.devices.Sent(l, c, s, m)
	}

	if isMeantFor(l, c, s, m) {
		l.g.Stats.Resent.Add(1)
		c.reportFlags |= gotMessages
		pm.out = l.encoder.AppendFor(l, pm.out, c, s, m)
	}
}

// send sends the output to c.
func (pm *pageMerger) send() {
	l, c, s := pm.l, pm.c, pm.s
	// A subscription with deltas keeps its last message as the base of the next delta, which would
	// keep the whole page in memory. ShareBase replaces that base with a shared copy, or drops it.
	l.views.ShareBase(l, c, s)
	if len(pm.out) == 0 {
		return
	}

	// The page size and the limits on buffered messages already bound this output, so it is exempt
	// from the limits on pending output.
	const countedMessages = 0
	l.sender.SetPosition(c, s, pm.seenBefore) // Operators see which message a slow client got last.
	l.sender.Send(l, c, pm.out, countedMessages)
	l.sender.ClearPosition()
}
