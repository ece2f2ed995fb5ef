package admin

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/feature/positions"
	"gopush/internal/gateway/records"
)

// Receipt says how far a message has got for a device. Without a device, it describes the user or
// token as a whole.
type Receipt struct {
	User   string `json:"user,omitempty"`
	Token  string `json:"token,omitempty"` // identifies a token without a user; it is not the token
	Device string `json:"device,omitempty"`
	// State is one of read, acknowledged, sent, waiting, missed and unknown.
	State string `json:"state"`
	// Time is the latest time at which the message can have been read or acknowledged.
	Time time.Time `json:"time,omitzero"`
}

func convertReceipts(source []why.Receipt) (all []Receipt) {
	for _, r := range source {
		row := Receipt{User: r.User, Device: r.Device, State: string(r.State), Time: r.Time.UTC()}
		if r.User == "" {
			row.Token = fmt.Sprintf("%016x", r.Token)
		}
		all = append(all, row)
	}
	return all
}

// An answer is "unknown" if counting the positions of its key exceeds one of these limits. The
// first two apply only to the positions that a why.Census keeps.
const (
	maxPositions  = 5 * maxRecords
	maxMarks      = 200_000
	maxCensusTime = 5 * time.Second
)

// addPositions sets the saved positions in f, for questions about the messages with the given IDs.
// If user is not empty, it reads only the positions of that user.
func (e *explainer) addPositions(ctx context.Context, f *why.Facts, user string, ids ...int64) error {
	marked := make(map[int64]bool)
	for _, id := range ids {
		marked[id] = true
	}
	for _, m := range f.Stored {
		if marked[m.ID] {
			marked[cmp.Or(m.First, m.ID)] = true
		}
	}

	census, began, markCount := f.NewCensus(ids), time.Now(), 0
	defer census.Flush()
	q := positions.Query{Key: f.Key, User: user, Limit: maxMarks / (len(marked) + 1)}
	for {
		page, err := e.readPositions(ctx, q, marked)
		if err != nil {
			return err
		}

		before := len(f.Positions)
		for _, r := range page.Receipts {
			p := e.convertPosition(f.Key, r)
			p.User = records.UserOf(r.User)
			if len(r.Marks) > 0 {
				p.Marks = r.Marks
			}
			census.Add(p)
		}
		for _, p := range f.Positions[before:] {
			marks, _ := p.Marks.(positions.Marks)
			markCount += len(marks)
		}

		q.After = page.Next
		f.HasMorePositions = page.Next != ""
		isAtLimit := len(f.Positions) >= maxPositions || markCount >= maxMarks || time.Since(began) >= maxCensusTime
		if !f.HasMorePositions || isAtLimit {
			return nil
		}
	}
}

// readPositions returns a page of positions, with their marks on the messages with the given IDs.
func (e *explainer) readPositions(ctx context.Context, q positions.Query, ids map[int64]bool) (positions.Page, error) {
	page, err := e.cfg.Receipts.List(ctx, q)
	if err != nil {
		return page, err
	}
	err = e.cfg.Receipts.VisitMarks(ctx, q.Key, page.Receipts, func(i int, marks positions.Marks) error {
		page.Receipts[i].Marks = marks.About(ids)
		return nil
	})
	return page, err
}
