package link

import (
	"errors"
	"net"
	"strconv"
	"testing"
	"time"
)

// The texts are those that released nodes send and expect.
func TestRefusalCarriesTheStandingOfItsSender(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		self Hello
		text string
		want standing
	}{
		{Hello{Joined: true}, "no", ownsKeys},
		{Hello{}, "no (the node that refuses owns no keys)", ownsNoKeys},
		{Hello{Excluded: true}, "no (the node that refuses is kept out of the cluster)", isExcluded},
	} {
		ls := &Links{cfg: Config{Self: func() Hello { return row.self }}}
		if got := ls.refusalWithStanding(errSecret, "SECRET", "no").text; got != row.text {
			t.Errorf("the node %+v refuses with %q, want %q", row.self, got, row.text)
		}
		for _, code := range []string{"VERSION", "SECRET", "DIFFERS"} {
			got, ok := errors.AsType[*mismatchError](parseRefusal(code + " " + row.text))
			if !ok || got.peer != row.want {
				t.Errorf("parseRefusal(%s %s) = %#v, want the standing %d", code, row.text, got, row.want)
			}
		}
	}
}

func TestNumberOfRememberedRefusalsIsLimited(t *testing.T) {
	t.Parallel()
	ls := &Links{cfg: Config{Beat: time.Hour}}
	ls.keptOut.nodes = map[string]KeptOutNode{}
	ls.refusals.logged = map[refusedPeer]time.Time{}
	for i := range maxRefused + 1 {
		ls.recordKeptOut(strconv.Itoa(i), new(net.TCPAddr), "reason")
		if got, want := ls.refusals.shouldLog(refusedPeer{host: strconv.Itoa(i)}, time.Now()), i < maxRefused; got != want {
			t.Errorf("the refusal of host %d is logged: %t, want %t", i, got, want)
		}
	}
	if got := len(ls.keptOut.nodes); got != maxKeptOut {
		t.Errorf("%d nodes are remembered, want %d", got, maxKeptOut)
	}
}

func TestOnlyALaterLinkOfTheSameNodeExcusesARefusal(t *testing.T) {
	t.Parallel()
	refused := time.Now()
	for _, row := range []struct {
		from  string
		after time.Duration
		want  bool
	}{{"n2", time.Second, true}, {"n2", -time.Second, false}, {"n3", time.Second, false}} {
		a := &acceptedConn{peer: Hello{Name: row.from}, upSince: refused.Add(row.after)}
		ls := &Links{accepted: map[*acceptedConn]struct{}{a: {}}}
		if got := ls.awaitLinkFrom(t.Context(), "n2", refused); got != row.want {
			t.Errorf("with a link from %s after %v, awaitLinkFrom(n2) = %t, want %t", row.from, row.after, got, row.want)
		}
	}
}

func TestAnotherDifferenceInSettingsIsLoggedAgain(t *testing.T) {
	t.Parallel()
	log := refusalLog{logged: map[refusedPeer]time.Time{}}
	for _, step := range []struct {
		text string
		want bool
	}{{"auth differs", true}, {"auth differs" + noKeysSuffix, false}, {"store differs", true}} {
		peer := newRefusedPeer(new(net.TCPAddr), &wrappedError{step.text, ErrDiffers})
		if got := log.shouldLog(peer, time.Now()); got != step.want {
			t.Errorf("the refusal %q is logged: %t, want %t", step.text, got, step.want)
		}
	}
}

func TestKnownUnlistedNodeIsUpdatedAtTheLimit(t *testing.T) {
	t.Parallel()
	ls, _ := newIdleLinks("n2")
	ls.cfg.Beat, ls.cfg.IsListed = time.Hour, func(string) bool { return false }
	ls.unlisted.nodes = map[string]unlistedNode{}
	for i := range maxRefused + 1 {
		_ = ls.checkListed(Hello{Name: strconv.Itoa(i)})
	}

	_ = ls.checkListed(Hello{Name: "0", Joined: true})
	if got := ls.Unlisted(); len(got) != maxRefused || !got["0"] {
		t.Errorf("%d nodes are remembered, and node 0 owns keys: %t; want %d and true", len(got), got["0"], maxRefused)
	}
}
