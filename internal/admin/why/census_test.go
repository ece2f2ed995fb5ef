package why_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
)

// takeCensus returns f with its positions summarized for the given messages.
func takeCensus(f why.Facts, ids ...int64) why.Facts {
	all := f.Positions
	census := f.NewCensus(ids)
	for _, p := range all {
		census.Add(p)
	}
	census.Flush()
	return f
}

func TestCensusCountsAFleetInBoundedMemory(t *testing.T) {
	t.Parallel()
	f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1), Last: m1}
	for n := range 50_000 {
		id := m1
		if n >= 49_500 {
			id = m0
		}
		f.Positions = append(f.Positions, position(fmt.Sprint(n), "main", id))
	}

	f = takeCensus(f, m1)
	a := f.Explain(m1)
	for _, want := range []string{"Received by 49,500 of 50,000 users.", "and 497 more.", "49,500 recipients have acknowledged it.", "all=; 49500/=waiting"} {
		if a.Outcome != why.Waiting || !a.MoreReceipts || !strings.Contains(describe(a), want) {
			t.Errorf("the answer is %s: %s\nwant waiting, with more receipts and %q", a.Outcome, describe(a), want)
		}
	}
	if len(f.Positions) > 5500 {
		t.Errorf("the census has kept %d positions, want about 5,000", len(f.Positions))
	}
}

// someMarks has at most one mark of each kind, which it names by the message's ID.
type someMarks struct{ read, unread, seen, muted int64 }

func (s someMarks) Dismisses(id int64) bool { return id == s.read || id <= max(s.seen, s.muted) }
func (s someMarks) MuteEnd() int64          { return s.muted }
func (s someMarks) Seen() int64             { return s.seen }
func (someMarks) IsArchived(int64) bool     { return false }

func (s someMarks) Read(id int64) (isRead bool, set time.Time) {
	if id == s.read || id == s.unread {
		set = noon
	}
	return id == s.read, set
}

// mixedCrowd returns the facts about users and tokens with all kinds of positions.
func mixedCrowd() why.Facts {
	random := rand.New(rand.NewPCG(1, 2))
	anyID := func() int64 { return []int64{0, m0, m1, m2}[random.IntN(4)] }
	f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1, m2), Last: m2}
	f.Stored[1].Sender = "19999"
	for n := range 20_000 {
		devices := [][]string{{"main"}, {"default"}, {""}, {"", "main"}}[random.IntN(4)]
		for _, device := range devices {
			p := position(fmt.Sprint(n), device, anyID())
			p.Time = p.Time.Add(time.Duration(random.IntN(2)) * time.Hour)
			switch {
			case n%10 == 0:
				p.User, p.Token = "", uint64(n+1)<<32
			case device == "" && n%10 == 1:
				p.EnrolledAt = p.ID
			case device == "" && n%10 < 5:
				p.Marks = []someMarks{{read: anyID()}, {unread: anyID()}, {seen: anyID()}, {muted: anyID()}}[random.IntN(4)]
			}
			f.Positions = append(f.Positions, p)
		}
		if n%97 == 0 {
			f.Records = append(f.Records, tab(fmt.Sprint(n), -time.Minute, m2))
		}
	}
	return f
}

func TestCensusChangesNoAnswer(t *testing.T) {
	t.Parallel()
	stored := mixedCrowd()
	expired := stored
	expired.Stored = stored.Stored[2:]
	deleted := expired
	deleted.Deletions = []why.Deletion{{Time: afterNoon(30 * time.Minute), IDs: []int64{m1}}}
	for name, f := range map[string]why.Facts{"stored": stored, "expired": expired, "deleted": deleted} {
		summary := takeCensus(f, m1)
		if len(summary.Positions) == len(f.Positions) {
			t.Errorf("%s: the census has kept all positions", name)
		}
		if got, want := describe(summary.Explain(m1)), describe(f.Explain(m1)); got != want {
			t.Errorf("%s: the answer is\n%s\nwant\n%s", name, got, want)
		}
	}

	summary := takeCensus(stored, m0, m1, m2)
	got := summary.ExplainAll(summary.StoredIDs())
	for i, want := range stored.ExplainAll(stored.StoredIDs()) {
		if got[i].Text != want.Text || got[i].Outcome != want.Outcome || got[i].State != want.State {
			t.Errorf("answer %d of the list is\n%s\nwant\n%s", i, describe(got[i]), describe(want))
		}
	}
}

func TestPartOfTheClientsProvesNothing(t *testing.T) {
	t.Parallel()
	tabs := []records.Record{tab("bob", -time.Minute, m1), tab("carol", -time.Minute, m1)}
	saved := []why.Position{position("bob", "main", m1), position("carol", "main", m1)}
	for name, test := range map[string]struct {
		facts   why.Facts
		outcome why.Outcome
		state   why.State
	}{
		"more positions":              {why.Facts{Positions: saved, HasMorePositions: true}, why.Unknown, ""},
		"more records":                {why.Facts{Records: tabs, HasMoreRecords: true}, why.Unknown, ""},
		"more records of one client":  {why.Facts{Records: tabs[:1], HasMoreRecords: true}, why.Delivered, ""},
		"more records, all positions": {why.Facts{Records: tabs, HasMoreRecords: true, Positions: saved}, why.Delivered, why.StateAcknowledged},
	} {
		f := test.facts
		f.Now, f.Stored, f.Last = afterNoon(time.Hour), storedMessages(m1), m1
		if a := f.Explain(m1); a.Outcome != test.outcome || a.State != test.state {
			t.Errorf("%s: the answer is %s: %s\nwant %s, and the state %q", name, a.Outcome, describe(a), test.outcome, test.state)
		}
	}
}
