package quota

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

const (
	// maxListed limits the owners and the keys in a Report.
	maxListed = 10
	// minListedQuanta keeps out of a Report the owners and keys that were only sampled by chance. A
	// quantum is the number of bytes for which one sample of a small object stands; see ledger.
	minListedQuanta = 4
)

// Report says who uses the space of the store. All sizes are in bytes, and those of clients are
// estimates.
type Report struct {
	Free, Capacity int64 // as the store reports them; a capacity of 0 means no known limit
	Clients        int64 // what all clients have stored
	Share          int64 // what one owner may have; 0 means no limit
	// Refusal is ErrReserve or ErrTotal if no client can publish, and otherwise nil.
	Refusal error
	// roomForPositions is how much more can be stored before new positions are refused, too.
	roomForPositions int64

	Owners []OwnerUse // the largest first
	Keys   []KeyUse   // the keys for which clients have stored the most, the largest first
}

// OwnerUse is what one owner has stored.
type OwnerUse struct {
	Owner
	Bytes   int64
	Kinds   map[Kind]int64
	Key     string // the key that has more than half of Bytes, if there is one
	AtLimit bool   // the owner has nearly used up the share, or was refused recently
}

// KeyUse is what all clients have stored for one key.
type KeyUse struct {
	Key   string
	Bytes int64
}

// Report returns the latest report, which is at most a second old. The caller must not change it.
func (l *Limiter) Report() *Report { return l.report.Load() }

// newReport returns the report for a measurement. forClients is the space that limits clients: that
// of the store, or that under Limits.Total if it leaves less room.
func (l *Limiter) newReport(ofStore, forClients space, limits Limits) *Report {
	r := &Report{Free: ofStore.free, Capacity: ofStore.capacity, Clients: l.ledger.totalBytes()}
	// A reserve of 100 % is the operator's way to say that clients store nothing, so the refusals
	// are no problem to report.
	if limits.Reserve < 100 {
		const newBytes = 0 // Ask only whether the space is used up already.
		r.Refusal = forClients.check(limits.Reserve, newBytes)
		// Clients need positions to receive messages, so these may take half of the reserve.
		r.roomForPositions = forClients.room(Positions.reserve(limits.Reserve))
	}
	if hasShares := limits.Reserve > 0; hasShares {
		l.mu.Lock()
		r.Share = l.shareLocked(limits)
		l.mu.Unlock()
	}
	r.Owners, r.Keys = l.largestUses()
	return r
}

// largestUses returns the owners and the keys with the most bytes, as the samples estimate them.
func (l *Limiter) largestUses() (owners []OwnerUse, keys []KeyUse) {
	samples := l.ledger.list()
	byOwner, byKey := map[Owner]int64{}, map[string]int64{}
	for _, s := range samples {
		byOwner[s.Owner] += l.ledger.weigh(s)
		byKey[s.Key] += l.ledger.weigh(s)
	}
	delete(byKey, "") // These samples belong to no key.

	least := minListedQuanta * l.ledger.quantum.Load()
	for _, key := range largest(byKey, least) {
		keys = append(keys, KeyUse{key, byKey[key]})
	}
	for _, owner := range largest(byOwner, least) {
		owners = append(owners, l.useOf(owner, samples))
	}
	return owners, keys
}

// useOf sums up the samples of one owner.
func (l *Limiter) useOf(owner Owner, samples []*sample) OwnerUse {
	use := OwnerUse{Owner: owner, Kinds: map[Kind]int64{}, AtLimit: l.isAtLimit(owner)}
	byKey := map[string]int64{}
	for _, s := range samples {
		if s.Owner == owner {
			n := l.ledger.weigh(s)
			use.Bytes += n
			use.Kinds[s.Kind] += n
			byKey[s.Key] += n
		}
	}

	moreThanHalf := use.Bytes/2 + 1
	if keys := largest(byKey, moreThanHalf); len(keys) > 0 {
		use.Key = keys[0]
	}
	return use
}

// largest returns up to maxListed keys of the map whose values are at least the given one, in
// descending order of their values.
func largest[K comparable](sizes map[K]int64, least int64) []K {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(sizes)), func(k K) bool { return sizes[k] < least })
	slices.SortFunc(keys, func(a, b K) int {
		if sizes[a] != sizes[b] {
			return cmp.Compare(sizes[b], sizes[a])
		}
		return cmp.Compare(fmt.Sprint(a), fmt.Sprint(b))
	})
	return keys[:min(len(keys), maxListed)]
}

// AtLimit returns the owners of r who are at their limit. Although r lists only the largest owners,
// the result is not empty if any owner has used up the share, because all owners have the same share.
func (r *Report) AtLimit() []OwnerUse {
	return slices.DeleteFunc(slices.Clone(r.Owners), func(u OwnerUse) bool { return !u.AtLimit })
}

// ExplainShares returns an error that names the owners who are at their limit, or nil if there are
// none. The function "format" formats a number of bytes.
func (r *Report) ExplainShares(format func(float64) string) error {
	const maxNamed = 3
	var texts []string
	for i, use := range r.AtLimit() {
		if i == maxNamed {
			texts = append(texts, "GET /v1/status lists more")
			break
		}
		texts = append(texts, use.describe(format))
	}
	if texts == nil {
		return nil
	}
	return errors.New(strings.Join(texts, "; "))
}

// ExplainRefusal returns an error that says who uses the space and what stops working, or nil if
// clients can publish. The function "format" formats a number of bytes.
func (r *Report) ExplainRefusal(format func(float64) string) error {
	if r.Refusal == nil {
		return nil
	}
	text := fmt.Sprintf("they have stored about %s", format(float64(r.Clients)))
	if errors.Is(r.Refusal, ErrReserve) {
		text = fmt.Sprintf("only %s of %s are free, and clients have stored about %s", format(float64(r.Free)), format(float64(r.Capacity)), format(float64(r.Clients)))
	}
	if len(r.Owners) > 0 {
		text += "; " + r.Owners[0].describe(format)
	}
	if len(r.Keys) > 0 {
		text += fmt.Sprintf("; the key %q has about %s from clients", r.Keys[0].Key, format(float64(r.Keys[0].Bytes)))
	}
	return fmt.Errorf("%w (%s). %s", r.Refusal, text, r.describeEffects(format))
}

// describeEffects says what is refused now, and what will be refused as the store fills.
func (r *Report) describeEffects(format func(float64) string) string {
	const otherData = "new read marks, mutes, positions, devices, consumer groups and last_seen times"
	text := "Clients cannot publish stored messages, and events about clients are held back. "
	if r.roomForPositions > 0 {
		text += fmt.Sprintf("After another %s, %s will be refused", format(float64(r.roomForPositions)), otherData)
	} else {
		text += "Inboxes no longer work properly, because " + otherData + " are refused"
	}
	if errors.Is(r.Refusal, ErrReserve) {
		text += ". Pushes of backends fail once the store is full"
	}
	return text
}

// describe returns a clause such as `the user "ada" has about 5 MiB, mostly positions`. It names
// the largest kind, which need not make up half of the bytes.
func (u *OwnerUse) describe(format func(float64) string) string {
	text := fmt.Sprintf("%v has about %s", u.Owner, format(float64(u.Bytes)))
	if kinds := largest(u.Kinds, 0); len(kinds) > 0 {
		text += ", mostly " + kinds[0].describe()
	}
	if u.Key != "" {
		text += fmt.Sprintf(" of the key %q", u.Key)
	}
	return text
}

// registerReport registers the metrics that come from the report.
func (l *Limiter) registerReport(reg prometheus.Registerer) {
	metric.Gauge(reg, "gopush_client_stored_bytes", "Estimated space that the data of all clients takes in the store. All nodes of a cluster report the same data.",
		func() int64 { return l.Report().Clients })
	metric.Gauge(reg, "gopush_client_share_used_up", "1 if a user or an anonymous client has used up its share of the store, otherwise 0. GET /v1/status reports which one.",
		func() int { return min(len(l.Report().AtLimit()), 1) })
	metric.Failing(reg, "gopush_client_space_used_up", "1 if clients cannot publish because of backend_reserve or client_store_bytes, otherwise 0.",
		func() error { return l.Report().Refusal })
}
