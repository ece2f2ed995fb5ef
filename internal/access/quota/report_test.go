package quota

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/peers"
)

// unit is a size of which the test store has 1024. Each object of that size is sampled, so the
// ledger is exact. The smallest share is 8 units.
const unit = testCapacity / 1024

// hold charges an owner for some units of the given kind.
func hold(l *Limiter, owner Owner, kind Kind, key string, units int) {
	l.Charge(owner, Timed(kind, key, units*unit-messageOverhead, time.Hour))
}

// settle updates the report of l, and lets it forget what it has admitted.
func settle(l *Limiter) {
	l.measure()
	l.measure()
}

func TestLimitsOfSpaceApplyByKindOfData(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		limits                    Limits
		free, stored              int // in units
		isUnbounded               bool
		publish, position, report error
	}{
		"enough space":                   {limits: Limits{Reserve: 25}, free: 300},
		"the first half of the reserve":  {limits: Limits{Reserve: 25}, free: 200, publish: ErrReserve, report: ErrReserve},
		"the second half":                {limits: Limits{Reserve: 25}, free: 100, publish: ErrReserve, position: ErrReserve, report: ErrReserve},
		"no reserve":                     {},
		"everything is reserved":         {limits: Limits{Reserve: 100, Total: unit}, free: 1000, publish: ErrReserve},
		"a total in a store of any size": {limits: Limits{Reserve: 25, Total: 500 * unit}, isUnbounded: true, stored: 600, publish: ErrTotal, position: ErrTotal, report: ErrTotal},
		"a total without a reserve":      {limits: Limits{Total: 10 * unit}, free: 1000, stored: 10, publish: ErrTotal},
		"a total above the free space":   {limits: Limits{Reserve: 25, Total: 500 * unit}, free: 200, publish: ErrReserve, report: ErrReserve},
	} {
		s := newTestStore(t)
		s.limits, s.free = tt.limits, int64(tt.free*unit)
		if tt.isUnbounded {
			s.capacity = 0
		}
		l := s.startNode()
		hold(l, Owner{User: "other"}, Events, "", tt.stored)
		settle(l)
		if err := l.Report().Refusal; !errors.Is(err, tt.report) {
			t.Errorf("%s: the report has the refusal %v, want %v", name, err, tt.report)
		}
		if err := l.Check(Owner{}, Positions); !errors.Is(err, tt.position) {
			t.Errorf("%s: Check of a position = %v, want %v", name, err, tt.position)
		}
		if err := l.Check(Owner{}, Events); !errors.Is(err, tt.report) && tt.limits.Reserve < 100 {
			t.Errorf("%s: Check of an event = %v, want %v", name, err, tt.report)
		}
		if err := l.Admit(Publish{Expire: time.Hour}); !errors.Is(err, tt.publish) {
			t.Errorf("%s: Admit = %v, want %v", name, err, tt.publish)
		}
	}
}

func TestShareIsHalfOfTheFreeSpace(t *testing.T) {
	ada := Owner{User: "ada"}
	stored, large, unstored := Publish{User: "ada", Expire: time.Hour}, Publish{User: "ada", Bytes: 500 * unit, Expire: time.Hour}, Publish{User: "ada"}
	for name, tt := range map[string]struct {
		kind      Kind
		units     int // what ada has stored; the share is 384 units
		age       time.Duration
		others    []string
		isShared  bool
		publish   Publish
		want      error
		isAtLimit bool
	}{
		"a first message of any size":   {publish: large},
		"a large second one":            {kind: Messages, units: 1, publish: large, want: ErrShare},
		"a refusal with much data":      {kind: Messages, units: 100, publish: large, want: ErrShare, isAtLimit: true},
		"well below the share":          {kind: Messages, units: 100, publish: stored},
		"just below the share":          {kind: Messages, units: 380, publish: stored, isAtLimit: true},
		"other nodes may have as much":  {kind: Messages, units: 200, others: []string{"b"}, publish: stored, want: ErrShare, isAtLimit: true},
		"other nodes would have told":   {kind: Messages, units: 200, others: []string{"b"}, age: newsDelay, publish: stored},
		"claims in a shared store":      {kind: Claims, units: 400, isShared: true, publish: unstored, want: ErrShare, isAtLimit: true},
		"another store needs no claims": {kind: Claims, units: 400, publish: unstored, isAtLimit: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newTestStore(t).startNode()
			l.cfg.IsShared, l.cfg.Nodes = tt.isShared, peers.Single{Overlapping: func() []string { return tt.others }}
			if tt.units > 0 {
				hold(l, ada, tt.kind, "", tt.units)
			}
			time.Sleep(tt.age)
			syncLedger(t, l)
			settle(l)
			if err := l.Admit(tt.publish); !errors.Is(err, tt.want) {
				t.Errorf("%s: Admit = %v, want %v", name, err, tt.want)
			}
			if got := l.isAtLimit(ada); got != tt.isAtLimit && tt.units > 0 {
				t.Errorf("%s: isAtLimit = %t, want %t", name, got, tt.isAtLimit)
			}
		})
	}
}

func TestSamplesOfOtherNodesCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		a := s.startNode()
		hold(a, Owner{User: "ada"}, Messages, "", 200)
		syncLedger(t, a)

		b := s.startNode()
		b.others.Store(1)
		if err := b.Admit(Publish{User: "ada", Expire: time.Hour}); err != nil {
			t.Errorf("Admit = %v, although the user has only half of the share", err)
		}
	})
}

func TestFewRefusalsAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestStore(t).startNode()
		refuse := func(user string) {
			hold(l, Owner{User: user}, Messages, "", 1)
			if err := l.Admit(Publish{User: user, Bytes: 500 * unit, Expire: time.Hour}); !errors.Is(err, ErrShare) {
				t.Fatalf("Admit = %v, want ErrShare", err)
			}
		}
		for i := range maxRefused + 1 {
			refuse(strconv.Itoa(i))
		}
		if n := len(l.refusedAt); n != maxRefused {
			t.Errorf("%d refusals are remembered, want %d", n, maxRefused)
		}

		time.Sleep(refusalMemory)
		refuse("0")
		time.Sleep(time.Second)
		l.forgetRefusals()
		if n := len(l.refusedAt); n != 1 {
			t.Errorf("%d refusals are remembered, want only the repeated one", n)
		}
	})
}

func TestReportListsTheLargestOwnersAndKeys(t *testing.T) {
	t.Parallel()
	s := newTestStore(t)
	l := s.startNode()
	hold(l, Owner{User: "ada", Token: 1}, Messages, "b", 10)
	hold(l, Owner{Token: 1, Address: address("192.0.2.1")}, Messages, "a", 5)
	hold(l, Owner{Token: 1, Address: address("192.0.2.2")}, Groups, "c", 5)
	hold(l, Owner{Address: address("192.0.2.1")}, Events, "", 400)
	hold(l, Owner{User: "small"}, Messages, "d", 1)
	settle(l)

	r := l.Report()
	if want := []KeyUse{{"b", 10 * unit}, {"a", 5 * unit}, {"c", 5 * unit}}; !slices.Equal(r.Keys, want) {
		t.Errorf("the keys are %v, want %v", r.Keys, want)
	}
	var owners []string
	for _, use := range r.Owners {
		owners = append(owners, use.Owner.String())
	}
	if want := []string{"the address 192.0.2.1", "the token 0000000000000001", `the user "ada"`}; !slices.Equal(owners, want) {
		t.Errorf("the owners are %q, want %q", owners, want)
	}
	if r.Share < 384*unit || r.Share > 385*unit || len(r.AtLimit()) != 1 {
		t.Errorf("the share is %d, and %v are at their limit, want 384 units and the address", r.Share, r.AtLimit())
	}

	s.limits.Reserve = 0
	s.free = 0
	settle(l)
	if r := l.Report(); r.Share != 0 || len(r.AtLimit()) != 0 {
		t.Errorf("without a reserve, the share is %d, and %v are at their limit", r.Share, r.AtLimit())
	}
}

func TestReportExplainsWhatIsRefused(t *testing.T) {
	t.Parallel()
	format := func(n float64) string { return fmt.Sprint(n, " B") }
	ada := OwnerUse{Owner: Owner{User: "ada"}, Bytes: 5, AtLimit: true}
	for _, tt := range []struct {
		report Report
		want   string
	}{
		{Report{Refusal: ErrTotal, Clients: 7}, "(they have stored about 7 B)"},
		{Report{Refusal: ErrTotal}, "Inboxes no longer work properly"},
		{Report{Refusal: ErrTotal, roomForPositions: 3}, "After another 3 B"},
		{Report{Refusal: ErrTotal, Owners: []OwnerUse{ada}}, `; the user "ada" has about 5 B)`},
		{Report{Refusal: ErrTotal, Keys: []KeyUse{{"k", 4}}}, `; the key "k" has about 4 B`},
		{Report{Refusal: ErrReserve, Free: 1, Capacity: 9}, "only 1 B of 9 B are free"},
		{Report{Refusal: ErrReserve}, "Pushes of backends fail"},
	} {
		if err := tt.report.ExplainRefusal(format); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("ExplainRefusal = %v, want an error with %q", err, tt.want)
		}
	}

	crowded := Report{Owners: slices.Repeat([]OwnerUse{ada}, 5)}
	if err := crowded.ExplainRefusal(format); err != nil {
		t.Errorf("while clients can publish, ExplainRefusal = %v", err)
	}
	if err := crowded.ExplainShares(format); err == nil || strings.Count(err.Error(), "ada") != 3 {
		t.Errorf("ExplainShares = %v, want three of the five owners", err)
	}
	if err := new(Report).ExplainShares(format); err != nil {
		t.Errorf("without owners, ExplainShares = %v", err)
	}
}

func TestOnlyChangesOfTheReportAreLogged(t *testing.T) {
	t.Parallel()
	atLimit := Report{Owners: []OwnerUse{{AtLimit: true}}}
	for _, tt := range []struct {
		before, now Report
		want        string
	}{
		{Report{}, Report{Refusal: ErrTotal}, "client_store_bytes"},
		{Report{}, Report{Refusal: ErrReserve}, "backend_reserve"},
		{Report{Refusal: ErrTotal}, Report{Refusal: ErrTotal}, ""},
		{Report{Refusal: ErrTotal}, Report{}, "can publish again"},
		{Report{}, atLimit, "has used up its share"},
		{atLimit, atLimit, ""},
	} {
		var log strings.Builder
		l := &Limiter{cfg: Config{Log: slog.New(slog.NewTextHandler(&log, nil))}}
		l.logChanges(&tt.before, &tt.now)
		if got := log.String(); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("from %+v to %+v, the log has %q, want %q", tt.before, tt.now, got, tt.want)
		}
	}
}

func TestNilLimiterAllowsEverything(t *testing.T) {
	t.Parallel()
	var l *Limiter
	if err := l.Check(Owner{}, Groups); err != nil {
		t.Errorf("Check = %v", err)
	}
	if err := l.ForgetUser(t.Context(), "ada"); err != nil {
		t.Errorf("ForgetUser = %v", err)
	}
}

func TestForgettingAnEmptyUserKeepsAnonymousOwners(t *testing.T) {
	t.Parallel()
	l := newExactLimiter(Limits{})
	l.Charge(Owner{Token: 1}, keyStream("k"))
	if err := l.ForgetUser(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	wantCharged(t, "the token's key", l, formStream)
}

func TestRefusedPublishCostsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestStore(t)
		s.limits.Rate, s.free = 1, 0
		l := s.startNode()
		wantAdmitted(t, l, Publish{Expire: time.Hour}, 0, ErrReserve)
		l.cfg.IsShared = true
		wantAdmitted(t, l, Publish{}, 10, ErrRate)
		wantAdmitted(t, l, Publish{Expire: time.Hour}, 0, ErrRate)
	})
}
