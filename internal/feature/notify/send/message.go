package send

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

const (
	searchPage = 32 // messages in one read
	// maxLaterMessages limits the messages after a span among which a search looks for edits.
	maxLaterMessages = 1024
)

// findMessage returns the current version of the oldest message of the job that still concerns the
// device's owner, who has acknowledged the given position. If there is none, it looks among the
// messages of the jobs that this one has replaced. It returns nil if nothing is left to show.
func (a *attempt) findMessage(ctx context.Context, g grant.Grant, position int64) (*message.Message, error) {
	m, err := grant.Use(g, grant.Subscribe, func(string) (*message.Message, error) {
		for _, ids := range a.spans() {
			s := search{attempt: a, ids: ids, newest: math.MaxInt64, through: max(position, ids.First-1)}
			s.find(ctx)
			if s.isOver() {
				return s.found, s.err
			}
		}
		return nil, nil
	})
	if errors.Is(err, message.ErrToken) {
		// This must not remove the subscription, because the next attempt may get a new grant.
		err = fmt.Errorf("the grant has ended during the attempt: %v", err)
	}
	return m, err
}

// A search looks for the message to show in one span.
type search struct {
	*attempt
	ids      span
	through  int64 // the messages up to this ID need no notification
	newest   int64 // the key has no message with a higher ID
	hasHoles bool  // messages after the first one are no longer stored

	found *message.Message
	err   error
}

func (s *search) isOver() bool { return s.found != nil || s.err != nil }

func (s *search) find(ctx context.Context) {
	if s.through < s.ids.First {
		var first *message.Message
		first, s.err = s.readFirst(ctx)
		if first != nil {
			s.consider(ctx, first, s.ids.First)
		}
	}
	for visited := max(s.ids.First, s.through); visited < s.ids.Last && !s.isOver(); {
		visited = s.visitPage(ctx, visited)
		visited = max(visited, s.through)
	}
	if s.hasHoles {
		s.visitEdits(ctx)
	}
}

// readFirst returns the current version of the span's first message, or nil. In an inbox, that is
// usually the newest message, and one read then also shows that it has no rivals.
func (s *search) readFirst(ctx context.Context) (*message.Message, error) {
	if s.Subject != "" {
		found, err := s.messages.Range(ctx, message.RangeQuery{Key: s.Key, From: s.ids.First, To: math.MaxInt64, Reverse: true, Limit: 1})
		if err != nil || len(found) == 0 {
			return nil, err
		}
		s.newest = found[0].ID
		if s.newest == s.ids.First {
			return &found[0], nil
		}
	}
	return s.messages.Current(ctx, s.Key, s.ids.First)
}

func (s *search) readPage(ctx context.Context, after, last int64) (page []message.Message) {
	page, s.err = s.messages.Range(ctx, message.RangeQuery{Key: s.Key, From: after + 1, To: last, Limit: searchPage})
	return page
}

// visitPage considers the next messages of the span, and returns the ID of the last one.
func (s *search) visitPage(ctx context.Context, visited int64) int64 {
	page := s.readPage(ctx, visited, s.ids.Last)
	if len(page) == 0 {
		s.visitHole(ctx, s.ids.Last)
		return s.ids.Last
	}
	for i := range page {
		if page[i].Prev > visited {
			s.visitHole(ctx, page[i].Prev)
		}
		s.consider(ctx, &page[i], page[i].FirstID())
		visited = page[i].ID
	}
	return visited
}

// visitHole considers the current version of a message that is no longer stored.
func (s *search) visitHole(ctx context.Context, id int64) {
	if s.isOver() || id <= s.through {
		return
	}
	s.hasHoles = true
	var m *message.Message
	m, s.err = s.messages.Successor(ctx, s.Key, id)
	if m != nil {
		s.consider(ctx, m, id)
	}
}

// visitEdits looks for edits of the span's messages among the messages after the span. visitHole
// cannot find them all, because only the last ID of several consecutive missing messages is known.
// Unlike a replacement, an edit has no deadline of its own.
func (s *search) visitEdits(ctx context.Context) {
	for visited, count := s.ids.Last, 0; count < maxLaterMessages && !s.isOver(); {
		page := s.readPage(ctx, visited, math.MaxInt64)
		if len(page) == 0 {
			return
		}
		for i := range page {
			if page[i].FirstID() <= s.ids.Last {
				s.consider(ctx, &page[i], page[i].FirstID())
			}
		}
		visited, count = page[len(page)-1].ID, count+len(page)
	}
}

// consider ends the search with m if the device should show it; see judge.
func (s *search) consider(ctx context.Context, m *message.Message, cause int64) {
	if s.isOver() || m.FirstID() <= s.through || slices.Contains(s.Refused, m.ID) {
		return
	}
	if s.Subject != "" && s.Subject != provider.SubjectOf(m) {
		return // That message has its own job.
	}
	var skip notify.Skip
	skip, s.err = s.judge(ctx, m, cause)
	if skip == "" && s.err == nil {
		s.found = m
	}
	s.skip = cmp.Or(s.skip, skip)
}
