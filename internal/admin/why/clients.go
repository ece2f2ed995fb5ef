package why

import (
	"cmp"
	"crypto/subtle"
	"math"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/records"
)

// Records describe connections, but operators ask about clients. Two connections count as the same
// client if the second began after the first had ended, and one of these holds:
//
//   - They came from the same IP address, or sent the same token.
//   - The second resumed at the position of the first. This covers phones that change their
//     address, and renewed tokens.
//
// A client that has lost its network may reconnect before the node notices. Its old connection is
// then still open, so the position must match as well as the address or token. The position alone
// is not enough, because all subscribers of a key have the same one. Also, Go clients start at the
// server's time, which is above the last message ID but is not the ID of a message.
//
// In case of doubt, the connections count as two clients. One of them then appears not to return,
// so no message is wrongly reported as delivered.

// client is a subscribing program, identified across its connections.
type client struct {
	connections []*records.Record // oldest first
	// follows says, for each connection, whether its resume position can only have come from the
	// client's previous connection.
	follows  []bool
	position int64     // highest ID that the client was sent or resumed after
	reach    int64     // highest ID that the client may have received
	isHere   bool      // a connection is open, or its end is unknown
	until    time.Time // the latest known end of a connection
}

// connect adds the next connection of the client.
func (c *client) connect(r *records.Record, follows bool) {
	c.connections, c.follows = append(c.connections, r), append(c.follows, follows)
	c.position = max(c.position, r.Sent, r.After)
	c.reach = max(c.reach, c.position)
	end := endOf(r)
	c.isHere, c.until = c.isHere || end.IsZero(), latest(c.until, end)
	switch {
	case !wasKilled(r):
	case r.GoneBy.IsZero():
		c.reach = math.MaxInt64
	default:
		c.reach = max(c.reach, message.MidAt(r.GoneBy))
	}
}

func (c *client) last() *records.Record { return c.connections[len(c.connections)-1] }

// clients groups the records of a key by client.
type clients struct {
	all     []client          // ordered by their first connection
	refused []*records.Record // refused attempts to subscribe, oldest first
	perhaps []*records.Record // connections that may or may not have subscribed to this key
	unnamed []*records.Record // attempts refused before the client named its keys, oldest first
}

// moment is the start or the end of a connection.
type moment struct {
	time.Time
	nth  int // index in Facts.Records
	ends bool
}

// clients works out from the records which connections belong to the same client.
func (f *Facts) clients() *clients {
	known := new(clients)
	moments := make([]moment, 0, 2*len(f.Records))
	for i := range f.Records {
		r := &f.Records[i]
		switch {
		case r.Refused > 0 && r.Perhaps:
			known.unnamed = append(known.unnamed, r)
			continue
		case r.Refused > 0:
			known.refused = append(known.refused, r)
			continue
		case r.Perhaps:
			known.perhaps = append(known.perhaps, r)
			continue
		}
		moments = append(moments, moment{r.Began, i, false})
		end := endOf(r)
		if !r.AliveAt.IsZero() { // the client may have returned to another node at once
			end = r.AliveAt
		}
		if !end.IsZero() {
			moments = append(moments, moment{end, i, true})
		}
	}
	byTime := func(a, b *records.Record) int { return a.Began.Compare(b.Began) }
	slices.SortStableFunc(known.refused, byTime)
	slices.SortStableFunc(known.unnamed, byTime)
	slices.SortFunc(moments, func(a, b moment) int { return cmp.Or(a.Compare(b.Time), cmp.Compare(b.nth, a.nth)) })
	known.join(f, moments)
	return known
}

// join assigns the connections to clients, in the order of moments.
func (k *clients) join(f *Facts, moments []moment) {
	found, away := f.Records, newAbsent(k)
	away.facts = f
	clientOf := make([]int, len(found))
	for _, m := range moments {
		r := &found[m.nth]
		if m.ends {
			if c := clientOf[m.nth]; k.all[c].last() == r {
				away.add(c, r)
			}
			continue
		}
		c, returned, follows := away.find(r)
		if !returned {
			c = len(k.all)
			k.all = append(k.all, client{})
		}
		k.all[c].connect(r, follows)
		clientOf[m.nth] = c
		away.connected = append(away.connected, absence{c, r})
	}
}

// absent indexes the clients that a new connection may belong to: those without a connection, and
// those whose connection may be dead.
type absent struct {
	clients   *clients
	facts     *Facts
	host      map[netip.Addr][]absence
	token     map[uint32][]absence
	all       []absence
	connected []absence // connected clients, which may have lost their network
}

// absence is a client together with its most recent connection. The absence is over when the client
// has a newer connection.
type absence struct {
	client int
	since  *records.Record
}

func newAbsent(of *clients) *absent {
	return &absent{clients: of, host: map[netip.Addr][]absence{}, token: map[uint32][]absence{}}
}

func (a *absent) add(client int, last *records.Record) {
	one := absence{client, last}
	a.all = append(a.all, one)
	if last.Address.IsValid() {
		host := last.Address.Addr()
		a.host[host] = append(a.host[host], one)
	}
	if last.Token != 0 {
		a.token[last.Token] = append(a.token[last.Token], one)
	}
}

// find returns the known client that the connection r belongs to, if there is one. For follows, see
// the field of that name in client.
func (a *absent) find(r *records.Record) (client int, found, follows bool) {
	s := search{absent: a, r: r}
	if r.Address.IsValid() {
		a.host[r.Address.Addr()] = s.look(a.host[r.Address.Addr()], false)
	}
	if r.Token != 0 {
		a.token[r.Token] = s.look(a.token[r.Token], false)
	}
	a.all = s.look(a.all, false)
	a.connected = s.look(a.connected, true)
	return s.best.client, s.likeness >= sameHost || s.likeness > 0 && !s.isAmbiguous && s.best.client == s.fitting, !s.isAmbiguous
}

// search is the state of the search for the client of the connection r.
type search struct {
	*absent
	r        *records.Record
	best     absence
	likeness int // score of best; 0 if there is no candidate

	// These fields describe the best matches among the clients whose position fits the ID after
	// which r resumed.
	fitting     int  // one of these clients
	resemblance int  // their resemblance score plus 1
	isAmbiguous bool // several clients have that score
}

// note registers a client whose position fits the ID after which r resumed.
func (s *search) note(client, resemblance int) {
	if resemblance++; resemblance > s.resemblance {
		s.fitting, s.resemblance, s.isAmbiguous = client, resemblance, false
	} else if resemblance == s.resemblance && client != s.fitting {
		s.isAmbiguous = true
	}
}

// look scores the newest absences in list as candidates. It returns list without the trailing
// absences that are over. If onlyFit is set, a candidate's position must fit as well: its old
// connection may still be alive, and r may be another client with the same address or token.
func (s *search) look(list []absence, onlyFit bool) []absence {
	list = s.dropReturned(list)
	for i := len(list) - 1; i >= max(0, len(list)-maxCompared); i-- {
		one := &list[i]
		if s.isOver(*one) {
			continue
		}
		fits, resembles := s.fit(one), resemblance(one.since, s.r)
		if fits > 0 {
			s.note(one.client, resembles)
		}
		if !s.isReceived(one) {
			fits = 0
		}
		if onlyFit && (fits == 0 || resembles == 0 || s.r.After == one.since.After || !mayBeDead(one.since)) {
			continue
		}
		likeness := fits + resembles
		if fits == 0 && likeness < sameToken && hasOtherToken(one.since, s.r) {
			continue
		}
		if likeness > s.likeness || likeness == s.likeness && likeness > 0 && !onlyFit && one.since.Began.After(s.best.since.Began) {
			s.best, s.likeness = *one, likeness
		}
	}
	return list
}

// maxCompared bounds the work for keys with thousands of clients.
const maxCompared = 16

func (a *absent) isOver(one absence) bool { return a.clients.all[one.client].last() != one.since }

// dropReturned shortens list while its last absence is over.
func (a *absent) dropReturned(list []absence) []absence {
	for len(list) > 0 && a.isOver(list[len(list)-1]) {
		list = list[:len(list)-1]
	}
	return list
}

// The scores for what two connections have in common. A fitting position adds up to 2.
const (
	sameHost  = 4
	sameToken = 8
)

// resemblance scores how likely it is that two connections belong to one client, ignoring their
// positions.
func resemblance(a, b *records.Record) (points int) {
	if a.Address.IsValid() && a.Address.Addr() == b.Address.Addr() {
		points += sameHost
	}
	if hasSameToken(a, b) {
		points += sameToken
	}
	return points
}

func hasSameToken(a, b *records.Record) bool {
	return a.Token != 0 && subtle.ConstantTimeEq(int32(a.Token), int32(b.Token)) == 1
}

func hasOtherToken(a, b *records.Record) bool {
	return a.Token != 0 && b.Token != 0 && !hasSameToken(a, b)
}

// fit scores how well the resume position of the connection matches the absent client: 2 for an
// exact match, 1 for a possible one, and otherwise 0.
func (s *search) fit(one *absence) (points int) {
	switch c := &s.clients.all[one.client]; {
	case s.r.After <= 0 || s.r.After < one.since.After || s.r.After > c.reach:
		return 0
	case s.r.After == c.position && !wasKilled(one.since):
		return 2
	}
	return 1
}

// isReceived reports whether the connection resumed after an ID that the absent client may really
// have received. An ID derived from the server's time does not qualify.
func (s *search) isReceived(one *absence) bool {
	return s.r.After == one.since.After || s.r.After == s.clients.all[one.client].position || s.facts.keeps(s.r.After)
}

// keeps reports whether a message with the ID is stored.
func (f *Facts) keeps(id int64) bool {
	at := f.from(id)
	return at < len(f.Kept) && f.Kept[at].ID == id
}

// mayBeDead reports whether the client may have lost its network before the connection r ended.
func mayBeDead(r *records.Record) bool {
	return !wasKilled(r) && (r.Unacknowledged != 0 || r.Reason == "heartbeat_timeout")
}

// mayHave reports whether the client may have received the message id on the connection r.
func mayHave(r *records.Record, id int64) bool {
	if wasKilled(r) {
		return r.GoneBy.IsZero() || !message.MidTime(id).After(r.GoneBy)
	}
	return id <= r.Sent
}

// wasKilled reports whether the connection's node was killed, so that the end of the connection was
// not recorded.
func wasKilled(r *records.Record) bool { return r.Refused == 0 && !r.Open && r.Ended.IsZero() }

// endOf returns the latest time at which the connection can have ended. It returns the zero time if
// the connection is open or its end is unknown.
func endOf(r *records.Record) time.Time {
	switch {
	case r.Open:
		return time.Time{}
	case r.Ended.IsZero():
		return r.GoneBy
	}
	return r.Ended
}
