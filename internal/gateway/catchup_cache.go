package gateway

import (
	"context"
	"math"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/message/tagfilter"
)

// In a namespace with recovery = "cache", each message of a key replaces the previous one. A client
// that resumes therefore gets only the newest stored message, unless it already has that message.
// The skipped messages are not reported as a gap. After this first page, the catch-up continues as
// usual, so the client gets every later message.

// IsCache reports whether the namespace of key has recovery = "cache".
func (pr *pageReader) IsCache(key string) bool { return pr.limits.Load().Namespaces.For(key).Cache }

// ReadNewest is like Read, but skips all messages before the newest stored one. The page has a
// gap if the client has an older message and the newest one no longer exists.
// With a filter, which may be nil, the page has the newest message that passes the filter.
func (pr *pageReader) ReadNewest(key string, position int64, filter *tagfilter.Filter, short bool) (channel.Page, error) {
	// No message has an ID this high, so the page is empty, and its UpTo is the last stored ID.
	page, err := pr.Read(key, math.MaxInt64, false, false)
	if err != nil || page.UpTo <= position {
		return page, err
	}
	if page, err = pr.Read(key, page.UpTo-1, true, short); err != nil {
		return page, err
	}
	page.Gap = len(page.Messages) == 0 && position > 0
	if n := len(page.Messages); n > 0 {
		// The page has several messages if the key was pushed to between the two reads.
		newest := page.Messages[n-1]
		if filter != nil && !filter.Match(&newest) {
			if short {
				return page, channel.ErrNotShort
			}
			match, isComplete, err := pr.searchBack(key, position, &newest, filter)
			if match == nil {
				page.Messages, page.From, page.Gap = nil, newest.ID, position > 0 && !isComplete
				return page, err
			}
			newest = *match
		}
		// A client reports a gap if Prev is above the ID of the last message that it has. Lower
		// Prev, so that the skipped messages do not look like a gap.
		newest.Prev = min(newest.Prev, position)
		page.Messages, page.From = []message.Message{newest}, newest.ID
	}
	return page, nil
}

// The search for the newest message that passes a filter reads at most maxSearchReads times, and
// each read returns at most searchMessages messages and about searchBytes bytes.
const (
	maxSearchReads = 16
	searchMessages = 256
	searchBytes    = 64 << 10
)

// searchBack returns the newest message before the given one that passes the filter and has an ID
// above position. If it finds none, it reports whether it has seen all messages in that range.
func (pr *pageReader) searchBack(key string, position int64, before *message.Message, filter *tagfilter.Filter) (match *message.Message, isComplete bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), pr.cfg.StoreTimeout)
	defer cancel()
	for reads := 0; before.VisiblePrev() > position; reads++ {
		if reads == maxSearchReads {
			return nil, false, nil
		}
		messages, err := pr.cfg.Keys.Range(ctx, key, position+1, before.ID-1, true, searchMessages, searchBytes)
		if err != nil {
			return nil, false, err
		}
		if len(messages) == 0 { // Only a forward read tells replaced messages from lost ones.
			messages, err = pr.cfg.Keys.Range(ctx, key, position+1, before.ID, false, 1, 0)
			return nil, len(messages) > 0 && !message.HasGap(messages, position), err
		}
		for i := range messages {
			if before = &messages[i]; filter.Match(before) {
				return before, true, nil
			}
		}
	}
	return nil, true, nil
}
