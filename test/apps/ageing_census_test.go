package apps

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/store"
	"gopush/internal/store/itemsets"
	"gopush/internal/store/pebble"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	redisstore "gopush/internal/store/redis"
	"gopush/internal/testkit"
)

// A census lists the messages and items that take space in a store, including expired ones.
type census struct {
	objects    []storedObject
	roundBegan time.Time // the start of the app's latest round
	taken      time.Time
	isRedis    bool
}

type storedObject struct {
	kind    string // "messages", or the name of a row in package itemsets
	holder  string // the key or the set
	name    string
	expires time.Time
}

func (o storedObject) id() string { return o.holder + " " + o.name }

// namesByKind returns the IDs of the objects that match.
func (c *census) namesByKind(matches func(storedObject) bool) map[string][]string {
	names := map[string][]string{}
	for _, o := range c.objects {
		if matches(o) {
			names[o.kind] = append(names[o.kind], o.id())
		}
	}
	return names
}

// renewedSince returns the objects whose lives were extended after an earlier census.
func (c *census) renewedSince(earlier *census) map[string][]string {
	expiries := map[string]time.Time{}
	for _, o := range earlier.objects {
		expiries[o.id()] = o.expires
	}
	return c.namesByKind(func(o storedObject) bool {
		before, wasStored := expiries[o.id()]
		return wasStored && o.expires.After(before) && o.expires.After(c.roundBegan.Add(dataLifetime))
	})
}

// overdue describes the objects that had expired well before the latest round. For Redis, it leaves
// out the keys and sets that this round has not written. Their TTL removes them after a minute.
func (c *census) overdue() (findings []string) {
	isWritten := map[string]bool{}
	for _, o := range c.objects {
		if written := o.expires.Add(-dataLifetime); written.After(c.roundBegan) && written.Before(c.taken) {
			isWritten[o.holder] = true
		}
	}
	isOverdue := func(o storedObject) bool {
		return o.expires.Before(c.roundBegan.Add(-2*dataLifetime)) && (isWritten[o.holder] || !c.isRedis)
	}
	for kind, names := range c.namesByKind(isOverdue) {
		findings = append(findings, fmt.Sprintf("%s: %d have expired, but are still stored, such as %q", kind, len(names), names[0]))
	}
	return findings
}

// lasting returns the objects that will not expire within the lifetime of their kind.
func (c *census) lasting() map[string][]string {
	return c.namesByKind(func(o storedObject) bool {
		fixed := max(fixedLifetimes[o.kind], fixedLifetimes[o.holder])
		return o.expires.After(c.taken.Add(fixed+2*dataLifetime)) && !c.isNeededEntry(o)
	})
}

// isNeededEntry reports whether an object is an entry in the index of users' keys, and its key
// still has messages, the record of a notification, or the reason why none was sent.
func (c *census) isNeededEntry(entry storedObject) bool {
	return entry.kind == "keys:index:*" && slices.ContainsFunc(c.objects, func(o storedObject) bool {
		if key, _, _ := strings.Cut(o.name, "\x00"); o.kind == "wake:records:*" || o.kind == "wake:results:*" {
			return strings.HasSuffix(entry.name, key)
		}
		return o.kind == "messages" && strings.HasSuffix(entry.name, o.holder)
	})
}

// growthSince describes the kinds whose lasting objects have grown by one in every second round.
func (c *census) growthSince(young *census) (findings []string) {
	before := young.lasting()
	for kind, names := range c.lasting() {
		if len(names) > len(before[kind])+(oldRounds-youngRounds)/2 {
			example := c.objects[slices.IndexFunc(c.objects, func(o storedObject) bool { return o.id() == names[len(names)-1] })]
			findings = append(findings, fmt.Sprintf("%s: the lasting ones have grown from %d to %d, such as %q, which expires in %v",
				kind, len(before[kind]), len(names), example.id(), example.expires.Sub(c.taken).Round(time.Second)))
		}
	}
	return findings
}

func (c *census) add(b *store.Batch) error {
	for _, k := range b.Keys {
		for _, m := range k.Messages {
			c.objects = append(c.objects, storedObject{"messages", k.Key, fmt.Sprint(m.ID), m.Expires})
		}
	}
	for _, it := range b.Items {
		set, isListed := itemsets.Find(it.Set)
		if !isListed {
			return fmt.Errorf("package itemsets does not list the set %q", it.Set)
		}
		expires := time.UnixMilli(it.ExpiresMilli())
		if it.Set == "streams:due" { // The leader looks for a missing stream for up to a minute.
			expires = jobs.Millis.Due(it.Name).Add(time.Minute)
		}
		c.objects = append(c.objects, storedObject{set.Name, it.Set, it.Name, expires})
	}
	return nil
}

// takeCensus exports the store with a clock that stands at the start of the test, so that nothing
// counts as expired.
func (a *ageingApp) takeCensus() *census {
	source, err := a.openSource(func() time.Time { return a.started })
	a.check(err)
	defer source.Close()
	c := &census{roundBegan: a.roundBegan, isRedis: a.kind == "redis"}
	batcher := store.NewBatcher(a.started, c.add)
	a.check(source.Export(a.T.Context(), batcher))
	a.check(batcher.Flush())
	c.taken = time.Now()
	return c
}

func (a *ageingApp) openSource(now func() time.Time) (store.Source, error) {
	flag := func(name string) string { return a.storeFlags[slices.Index(a.storeFlags, name)+1] }
	switch a.kind {
	case "redis":
		return redisstore.OpenSource(redisstore.Config{Addresses: []string{flag("--redis.address")}, Now: now})
	case "postgres":
		db := pg.Config{URL: flag("--postgres.url"), Schema: pg.Schema(flag("--postgres.schema"))}
		a.sweepEarly(db)
		return postgres.OpenSource(postgres.Config{DB: db, Now: now})
	}
	// The node has locked its folder, but a backup has all entries.
	dir := a.T.TempDir()
	backup, data := filepath.Join(dir, "backup"), filepath.Join(dir, "data")
	testkit.WriteFile(a.T, backup, []byte(a.admin("GET", "/v1/backup", "", "")))
	if _, stderr, code := testkit.RunCommand(a.T, "", "restore", backup, "--data", data); code != 0 {
		a.T.Fatal(stderr)
	}
	return pebble.OpenSource(pebble.Config{Dir: data, Now: now})
}

// sweepEarly skips the minute that PostgreSQL lets pass between two sweeps of a key.
func (a *ageingApp) sweepEarly(db pg.Config) {
	s, err := postgres.Open(postgres.Config{DB: db})
	a.check(err)
	defer s.Close()
	a.check(s.DB().Write(a.T.Context(), nil, `UPDATE gopush.keys SET sweep_at = $1 WHERE key IN (
		SELECT key FROM gopush.keys WHERE sweep_at <= $1::bigint + 60000 FOR UPDATE SKIP LOCKED)`, time.Now().UnixMilli()))
	a.check(s.Sweep(a.T.Context()))
}
