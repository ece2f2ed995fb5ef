package inbox

import (
	"math/rand/v2"
	"testing"
	"time"

	"gopush/internal/feature/positions"
)

func TestTallyCountsLikeAReaderButVisitsOnlyExceptions(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	const now, length, marks = 1, 40, 6
	for range 2000 {
		o := outline{after: random.Int64N(2) * 5}
		r := reader{user: random.Uint64N(3), now: now}
		r.Acknowledged, r.Marks = random.Int64N(length+1), positions.Marks{}
		own := 0
		for place := int64(length); place > o.after; place -= 1 + random.Int64N(2) {
			// Some messages have expired, and those of some outlines exceed the limit of bytes.
			e := entry{id: place, expires: now + random.Int64N(8), size: random.IntN(fullCount.maxBytes() / 10)}
			if random.IntN(4) == 0 {
				e.id, e.details = place+length, &details{first: place, sender: random.Uint64N(3)}
				own++
			}
			o.entries = append(o.entries, e)
		}
		for range marks {
			kind := []positions.MarkKind{positions.ReadMark, positions.ArchivedMark}[random.IntN(2)]
			r.Marks.Set(kind, 1+random.Int64N(length), random.Int64N(2), time.Time{})
		}
		r.floor = min(r.Acknowledged, r.Marks.Below(positions.ReadMark, 0))
		r.seen = max(r.Acknowledged, random.Int64N(length))

		tally := newTally(&o, now)
		got, want := tally.count(&r), r.count(&o, fullCount)
		if got.Unread != want.Unread || got.Unseen != want.Unseen || got.MoreUnread != want.MoreUnread {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		if visited := len(tally.exceptions(&r)); visited > marks+own {
			t.Fatalf("visited %d entries, want at most %d", visited, marks+own)
		}
	}
}
