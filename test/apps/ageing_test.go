package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/store/itemsets"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	// dataLifetime stands for the 90 days of "gopush init", and for every other time that a setting
	// can shorten.
	dataLifetime = 2 * time.Second
	// A round takes at least one lifetime. The test compares the app at these two ages.
	youngRounds, oldRounds = 3, 10
	oneDay                 = 24 * time.Hour
)

// fixedLifetimes lists the sets whose items may outlive the test, because no setting shortens their
// lives. An item that expires within its set's time, and is never renewed, cannot pile up.
var fixedLifetimes = map[string]time.Duration{
	"inbox:news:all":    devices.PhoneKeep, // The mark "seen" lasts as long as the membership.
	"occupancy*:names":  11 * time.Minute,
	"phones":            devices.PhoneKeep,
	"receipts:key:*":    devices.PhoneKeep, // A membership lasts as long as a phone.
	"receipts:user:*":   devices.PhoneKeep + time.Hour,
	"schedule:outcomes": time.Hour,
	"streams:due":       time.Minute,
	"users:revoked":     devices.PhoneKeep + time.Hour,
	"wake:bounds:*":     oneDay,
	"wake:records:*":    oneDay,
	"wake:results:*":    oneDay,
	"webpush:state:*":   oneDay,
}

// unusedFeatures lists the features of package itemsets whose items the test never sees.
var unusedFeatures = []string{
	// These features keep a few items for the whole cluster.
	"access/backends", "admin", "channel", "feature/acme", "feature/outbox", "feature/signals", "store",
	// These need a refused event, a full store or data of 0.5.0.
	"feature/events", "feature/versions",
	// The app has no clients of Redis or Pusher.
	"feature/usergroups", "protocol/pusher",
}

// The same users do everything that an app does in each round, while others join and leave. All
// that the store has afterwards must be recent, or must not have grown since the app was young.
// These rules apply to every set of items, including those that are added in the future.
func TestAppLevelsOffAsItAges(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		app := startAgeingApp(t, store)
		app.runUntil(youngRounds)
		young, youngMemory := app.takeCensus(), app.measureMemory()
		app.runUntil(oldRounds)
		old := app.takeCensus()
		// On a busy machine, the other stores may remove a feature's items before the census.
		if app.kind == "redis" {
			expectAllFeatures(t, young, old)
		}
		t.Logf("the node's memory went from %+v to %+v", youngMemory, app.measureMemory())

		// The users renew a few items for each of their keys, but none for messages or users that
		// are gone.
		for kind, names := range old.renewedSince(young) {
			if len(names) > len(activeUsers)*renewalsPerUser {
				t.Errorf("%s: %d are renewed again and again: %q", kind, len(names), names)
			}
		}

		// Redis frees data while it is written. The other stores do so in the background.
		if app.kind != "redis" {
			expectEventuallyNone(t, func() []string { return app.takeCensus().overdue() })
		} else if findings := old.overdue(); len(findings) > 0 {
			t.Error(findings)
		}
		expectEventuallyNone(t, func() []string { return app.takeCensus().growthSince(young) })
		expectEventuallyNone(t, func() []string { return app.measureMemory().growthSince(youngMemory) })
	})
}

// expectEventuallyNone waits until the node's background work has left no findings.
func expectEventuallyNone(t *testing.T, find func() []string) {
	t.Helper()
	findings := find()
	for end := time.Now().Add(3 * testkit.WaitTimeout); len(findings) > 0 && time.Now().Before(end); findings = find() {
		testkit.WaitOut(t, dataLifetime/2) // A census is too expensive for testkit.Poll.
	}
	for _, finding := range findings {
		t.Error(finding)
	}
}

// expectAllFeatures fails if the app leaves out a feature that stores items. A queue is usually
// empty, so it need not be seen.
func expectAllFeatures(t *testing.T, young, old *census) {
	t.Helper()
	seen := slices.Clone(unusedFeatures)
	for _, o := range slices.Concat(young.objects, old.objects) {
		set, _ := itemsets.Find(o.kind)
		seen = append(seen, set.Feature)
	}
	for _, set := range itemsets.All() {
		if !slices.Contains(seen, set.Feature) && !strings.HasPrefix(set.Lifetime, "until the work is done") {
			t.Errorf("the app has no items of %s, such as %s; use that feature in ageingApp.visit", set.Feature, set.Name)
		}
	}
}

// nodeMemory describes a node's memory after a garbage collection.
type nodeMemory struct{ bytes, objects, goroutines int }

func (a *ageingApp) measureMemory() nodeMemory {
	read := func(profile, label string) (n int) {
		_, rest, _ := strings.Cut(testkit.DoHTTP(a.T, "GET", a.OpsURL("/debug/pprof/"+profile), "").Body, label)
		if _, err := fmt.Sscan(rest, &n); err != nil {
			a.T.Fatalf("the profile %s has no %q", profile, label)
		}
		return n
	}
	const heap = "heap?gc=1&debug=1"
	read(heap, "# HeapAlloc =") // Pools need two collections to be emptied.
	return nodeMemory{read(heap, "# HeapAlloc ="), read(heap, "# HeapObjects ="), read("goroutine?debug=1", "total")}
}

// growthSince allows for pools of connections and for caches, which have limits that a small app
// does not reach.
func (m nodeMemory) growthSince(young nodeMemory) []string {
	if m.bytes > young.bytes*5/4 || m.objects > young.objects*5/4 || m.goroutines > young.goroutines+20 {
		return []string{fmt.Sprintf("the node's memory has grown from %+v to %+v", young, m)}
	}
	return nil
}
