package why

import (
	"cmp"
	"crypto/subtle"
	"math"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// Records describe connections, but operators ask about clients. Two connections without a user
// count as the same client if the second began after the first had ended, and one of these holds:
//   - They came from the same IP address, or sent the same token.
//   - The second connection resumed at the position of the first, which is the last message ID that
//     the first had reached. This covers phones that change their address, and renewed tokens.
//
// A client that has lost its network may reconnect before the node notices. Its old connection is
// then still open, so the position must match as well as the address or token. The position alone
// is not enough, because all subscribers of a key have the same position. Also, a new client of the
// Go package starts at a position that is taken from the server's time. That position is above the
// last message ID, but is not the ID of a message.
//
// In case of doubt, the connections count as two clients. The first client then appears not to have
// returned, so no message is wrongly reported as delivered.

// client is a user, or a subscribing program without a user, identified across its connections.
type client struct {
	owner
	positions   []*Position       // the client's saved positions
	reads       []*records.Read   // the client's reads of the history, oldest first
	onlyReads   bool              // the client never subscribed; connections describes its first read
	connections []*records.Record // oldest first; may be empty if the client has positions
	// resumesPrevious has one element per connection. A connection resumes by sending the last
	// message ID that its client has. The element is true if no other client is equally likely to
	// have received that ID, so the ID must stem from this client's previous connection.
	resumesPrevious []bool
	// highest message ID that was sent to the client, or that it sent in order to resume
	position       int64
	maxPossibleID  int64     // highest message ID that the client may have received
	mayBeConnected bool      // a connection is open, or its end is unknown
	lastEnd        time.Time // latest known time at which one of the client's connections ended
	// deviceOf is set if this client is one device of a user or token. It then has one position.
	deviceOf *client
}

func (c *client) isDevice() bool { return c.deviceOf != nil }

// whole returns the user or token of a device, and otherwise c itself.
func (c *client) whole() *client { return cmp.Or(c.deviceOf, c) }

// addConnection adds the next connection of the client.
func (c *client) addConnection(r *records.Record, resumesPrevious bool) {
	c.connections, c.resumesPrevious = append(c.connections, r), append(c.resumesPrevious, resumesPrevious)
	c.position = max(c.position, r.Sent, r.After)
	c.maxPossibleID = max(c.maxPossibleID, c.position)
	end := latestEnd(r)
	c.mayBeConnected, c.lastEnd = c.mayBeConnected || end.IsZero(), maxTime(c.lastEnd, end)
	switch {
	case !wasKilled(r):
	case r.KilledBefore.IsZero():
		c.maxPossibleID = math.MaxInt64
	default:
		c.maxPossibleID = max(c.maxPossibleID, message.IDAt(r.KilledBefore))
	}
}

func (c *client) lastConnection() *records.Record { return c.connections[len(c.connections)-1] }

// clientSet groups the records of a key by client.
type clientSet struct {
	all      []client          // the clients without an owner come first
	refused  []*records.Record // refused attempts to subscribe, oldest first
	possible []*records.Record // connections that may or may not have subscribed to this key
	// attempts refused before the client named its keys, oldest first
	refusedWithoutKey []*records.Record
	// If the question is about one user, refusedWithoutUser has the refused attempts that may or may
	// not have come from that user, oldest first.
	refusedWithoutUser []*records.Record
}

// connectionEvent is the start or the end of a connection.
type connectionEvent struct {
	time.Time
	index int // index in Facts.Records
	isEnd bool
}

// compareEvents orders events by their times. Times have whole milliseconds, so they can be equal.
// The older connection then comes first, and a connection begins before it ends.
func compareEvents(a, b connectionEvent) int {
	order := cmp.Or(a.Compare(b.Time), cmp.Compare(b.index, a.index))
	switch {
	case order != 0 || a.isEnd == b.isEnd:
		return order
	case a.isEnd:
		return 1
	}
	return -1
}

// groupByClient works out from the records which connections belong to the same client.
func (f *Facts) groupByClient() *clientSet {
	known := new(clientSet)
	var owned []*records.Record
	ownerOf := f.ownerFinder()
	events := make([]connectionEvent, 0, 2*len(f.Records))
	for i := range f.Records {
		r := &f.Records[i]
		switch {
		case !f.mayConcern(r):
			continue
		case r.Refused > 0 && r.IsKeyUncertain:
			known.refusedWithoutKey = append(known.refusedWithoutKey, r)
			continue
		case r.Refused > 0:
			known.refused = append(known.refused, r)
			continue
		case r.IsKeyUncertain:
			known.possible = append(known.possible, r)
			continue
		case ownerOf(r) != owner{}:
			owned = append(owned, r)
			continue
		case len(f.Groups) > 0 && isBlockingRead(r): // It is a worker, for which its group speaks.
			continue
		}
		events = append(events, connectionEvent{r.Began, i, false})
		end := latestEnd(r)
		// AliveAt is set only if the connection's node was killed, and is the last time at which
		// that node was known to be alive. Use it as the end, because the client may have
		// reconnected to another node right afterwards.
		if !r.AliveAt.IsZero() {
			end = r.AliveAt
		}
		if !end.IsZero() {
			// The clock may have been set back during the connection.
			events = append(events, connectionEvent{maxTime(end, r.Began), i, true})
		}
	}
	byTime := func(a, b *records.Record) int { return a.Began.Compare(b.Began) }
	slices.SortStableFunc(known.refused, byTime)
	slices.SortStableFunc(known.refusedWithoutKey, byTime)
	slices.SortFunc(events, compareEvents)
	known.assignConnections(f, events)
	taken, takenBy := known.takeSoleDevices(f, owned)
	owned = append(owned, taken...)
	slices.SortStableFunc(owned, byTime)
	known.addOwners(f, owned, func(r *records.Record) owner { return cmp.Or(ownerOf(r), takenBy[r]) })
	return known
}

// mayConcern reports whether the record r may belong to the answer.
func (f *Facts) mayConcern(r *records.Record) bool {
	switch {
	case r.Refused == 0:
		return f.User == "" || r.User == f.User
	case r.User == "": // The attempt may have come from any user.
		return true
	case r.IsKeyUncertain:
		return r.User == cmp.Or(f.User, f.Owner, r.User)
	}
	// An attempt on the user's own key may have had a token with another spelling of the user.
	return f.User == "" || r.User == f.User || f.User == f.Owner
}

// takeSoleDevices removes each client that is the only one with its newest token, if that token has
// only one position, and its earlier tokens have none and came from the same address. It returns
// the connections of these clients, and for each the token to which it belongs. A device on TCP
// cannot name itself when it subscribes, but does so in its receipts.
func (k *clientSet) takeSoleDevices(f *Facts, owned []*records.Record) (taken []*records.Record, takenBy map[*records.Record]owner) {
	if len(k.all) == 0 {
		return nil, nil
	}

	positions, connections := make(map[owner]int), make(map[uint32]int)
	for i := range f.Positions {
		positions[f.Positions[i].owner()]++
	}
	for _, r := range owned {
		connections[r.Token]++
	}
	for i := range k.all {
		for _, r := range k.all[i].connections {
			connections[r.Token]++
		}
	}

	takenBy = make(map[*records.Record]owner)
	k.all = slices.DeleteFunc(k.all, func(c client) bool {
		newest := owner{token: c.lastConnection().Token}
		first := slices.IndexFunc(c.connections, func(r *records.Record) bool { return owner{token: r.Token} == newest })
		isOther := func(r *records.Record) bool { return owner{token: r.Token} != newest }
		mayBeOtherDevice := func(r *records.Record) bool {
			return positions[owner{token: r.Token}] > 0 || r.Address.Addr() != c.connections[first].Address.Addr()
		}
		earlier, own := c.connections[:first], c.connections[first:]
		isSole := positions[newest] == 1 && connections[newest.token] == len(own) && !slices.ContainsFunc(own, isOther)
		if !isSole || slices.ContainsFunc(earlier, mayBeOtherDevice) {
			return false
		}

		for _, r := range c.connections {
			taken, takenBy[r] = append(taken, r), newest
		}
		return true
	})
	return taken, takenBy
}

// assignConnections assigns each connection to a client. It processes the starts and ends of the
// connections in the given order.
func (k *clientSet) assignConnections(f *Facts, events []connectionEvent) {
	found, candidates := f.Records, newCandidateIndex(k)
	candidates.facts = f
	clientOf := make([]int, len(found))
	for _, m := range events {
		r := &found[m.index]
		if m.isEnd {
			if c := clientOf[m.index]; k.all[c].lastConnection() == r {
				candidates.add(c, r)
			}
			continue
		}
		c, returned, resumesPrevious := candidates.find(r)
		if !returned {
			c = len(k.all)
			k.all = append(k.all, client{})
		}
		k.all[c].addConnection(r, resumesPrevious)
		clientOf[m.index] = c
		candidates.connected = append(candidates.connected, candidate{c, r})
	}
}

// candidateIndex indexes the known clients that a new connection may belong to. These are the
// clients whose last connection has ended, and those whose open connection may have lost its
// network.
type candidateIndex struct {
	clients *clientSet
	facts   *Facts
	byHost  map[netip.Addr][]candidate
	byToken map[uint32][]candidate
	all     []candidate
	// clients whose connection is still open, although they may have lost their network
	connected []candidate
}

// candidate is a client together with its most recent connection. The candidate is stale once the
// client has a newer connection.
type candidate struct {
	client     int
	connection *records.Record
}

func newCandidateIndex(clients *clientSet) *candidateIndex {
	return &candidateIndex{clients: clients, byHost: map[netip.Addr][]candidate{}, byToken: map[uint32][]candidate{}}
}

func (a *candidateIndex) add(client int, last *records.Record) {
	cand := candidate{client, last}
	a.all = append(a.all, cand)
	if last.Address.IsValid() {
		host := last.Address.Addr()
		a.byHost[host] = append(a.byHost[host], cand)
	}
	if last.Token != 0 {
		a.byToken[last.Token] = append(a.byToken[last.Token], cand)
	}
}

// find returns the index of the known client that the connection r belongs to, if there is one. One
// clue is the message ID after which r resumed, because its client must have received that message.
// The result resumesPrevious reports whether that clue is unambiguous. It is false if several
// clients are equally likely to have received the message.
func (a *candidateIndex) find(r *records.Record) (client int, found, resumesPrevious bool) {
	s := clientSearch{candidateIndex: a, r: r}
	if r.Address.IsValid() {
		a.byHost[r.Address.Addr()] = s.scoreCandidates(a.byHost[r.Address.Addr()], false)
	}
	if r.Token != 0 {
		a.byToken[r.Token] = s.scoreCandidates(a.byToken[r.Token], false)
	}
	a.all = s.scoreCandidates(a.all, false)
	a.connected = s.scoreCandidates(a.connected, true)
	return s.best.client, s.bestScore >= sameHostScore || s.bestScore > 0 && !s.isAmbiguous && s.best.client == s.positionMatch, !s.isAmbiguous
}

// clientSearch is the state of the search for the client of the connection r.
type clientSearch struct {
	*candidateIndex
	r         *records.Record
	best      candidate
	bestScore int // score of the candidate in the field best; 0 if there is no candidate

	// The connection r resumed after some message ID. Among the clients that may have received that
	// ID, the next three fields track the client that best matches the IP address and token of r.
	positionMatch int // index in clientSet.all of the best-matching client
	// similarityScore of the client positionMatch, plus 1; 0 if there is no such client
	matchSimilarity int
	isAmbiguous     bool // another client matches r as well as the client positionMatch does
}

// notePositionMatch updates s.positionMatch with a client that may have received the message ID
// after which the new connection s.r resumed. The parameter "similarity" is that client's
// similarityScore.
func (s *clientSearch) notePositionMatch(client, similarity int) {
	similarity++
	if similarity > s.matchSimilarity {
		s.positionMatch, s.matchSimilarity, s.isAmbiguous = client, similarity, false
	} else if similarity == s.matchSimilarity && client != s.positionMatch {
		s.isAmbiguous = true
	}
}

// scoreCandidates scores how well the newest candidates in the list match the new connection s.r,
// and keeps the best match in s.best. It returns the list after trimming it with dropStale.
//
// The parameter needsPosition is true if the candidates' connections are still open. A matching
// address or token is then not enough, because s.r may come from a second client with the same
// address or token. s.r must also have resumed after a message ID that the candidate may have
// received.
func (s *clientSearch) scoreCandidates(list []candidate, needsPosition bool) []candidate {
	list = s.dropStale(list)
	for i := len(list) - 1; i >= max(0, len(list)-maxCompared); i-- {
		cand := &list[i]
		if s.isStale(*cand) {
			continue
		}
		positionScore, similarity := s.positionScore(cand), similarityScore(cand.connection, s.r)
		if positionScore > 0 {
			s.notePositionMatch(cand.client, similarity)
		}
		if !s.resumedAfterReceivedID(cand) {
			positionScore = 0
		}
		if needsPosition && (positionScore == 0 || similarity == 0 || s.r.After == cand.connection.After || !mayBeDead(cand.connection)) {
			continue
		}
		score := positionScore + similarity
		if positionScore == 0 && score < sameTokenScore && hasOtherToken(cand.connection, s.r) {
			continue
		}
		if score > s.bestScore || score == s.bestScore && score > 0 && !needsPosition && cand.connection.Began.After(s.best.connection.Began) {
			s.best, s.bestScore = *cand, score
		}
	}
	return list
}

// maxCompared is how many candidates of one list are compared with a new connection. It bounds the
// work for keys with thousands of clients.
const maxCompared = 16

func (a *candidateIndex) isStale(cand candidate) bool {
	return a.clients.all[cand.client].lastConnection() != cand.connection
}

// dropStale removes candidates from the end of the list as long as their client has a newer
// connection.
func (a *candidateIndex) dropStale(list []candidate) []candidate {
	for len(list) > 0 && a.isStale(list[len(list)-1]) {
		list = list[:len(list)-1]
	}
	return list
}

// These scores are awarded when two connections have the same IP address or the same token.
// positionScore adds up to 2 more points.
const (
	sameHostScore  = 4
	sameTokenScore = 8
)

// similarityScore scores how likely it is that two connections belong to one client, judging only
// by their IP addresses and tokens.
func similarityScore(a, b *records.Record) (points int) {
	if a.Address.IsValid() && a.Address.Addr() == b.Address.Addr() {
		points += sameHostScore
	}
	if hasSameToken(a, b) {
		points += sameTokenScore
	}
	return points
}

func hasSameToken(a, b *records.Record) bool {
	return a.Token != 0 && subtle.ConstantTimeEq(int32(a.Token), int32(b.Token)) == 1
}

func hasOtherToken(a, b *records.Record) bool {
	return a.Token != 0 && b.Token != 0 && !hasSameToken(a, b)
}

// positionScore scores the message ID after which the new connection s.r resumed. It returns 2 if
// that is exactly the last ID that the candidate reached, 1 if the candidate may have received that
// ID, and otherwise 0.
func (s *clientSearch) positionScore(cand *candidate) (points int) {
	switch c := &s.clients.all[cand.client]; {
	case s.r.After <= 0 || s.r.After < cand.connection.After || s.r.After > c.maxPossibleID:
		return 0
	case s.r.After == c.position && !wasKilled(cand.connection):
		return 2
	}
	return 1
}

// resumedAfterReceivedID reports whether the new connection s.r resumed after a message ID that the
// candidate may really have received. New clients may instead start at an ID that is derived from
// the server's time and belongs to no message. Such an ID does not count.
func (s *clientSearch) resumedAfterReceivedID(cand *candidate) bool {
	return s.r.After == cand.connection.After || s.r.After == s.clients.all[cand.client].position || s.facts.isStored(s.r.After)
}

// isStored reports whether a message with the ID is stored.
func (f *Facts) isStored(id int64) bool {
	at := f.searchStored(id)
	return at < len(f.Stored) && f.Stored[at].ID == id
}

// mayBeDead reports whether the client may have lost its network before the connection r ended.
func mayBeDead(r *records.Record) bool {
	return !wasKilled(r) && (r.Unacknowledged != 0 || r.Reason == "heartbeat_timeout")
}

// mayHaveReceived reports whether the client may have received the message with the given ID on the
// connection r.
func mayHaveReceived(r *records.Record, id int64) bool {
	if wasKilled(r) {
		return r.KilledBefore.IsZero() || !message.IDTime(id).After(r.KilledBefore)
	}
	return id <= r.Sent
}

// wasKilled reports whether the connection's node was killed, so that the end of the connection was
// not recorded.
func wasKilled(r *records.Record) bool { return r.Refused == 0 && !r.Open && r.Ended.IsZero() }

// latestEnd returns the latest time at which the connection can have ended. It returns the zero
// time if the connection is open or its end is unknown.
func latestEnd(r *records.Record) time.Time {
	switch {
	case r.Open:
		return time.Time{}
	case r.Ended.IsZero():
		return r.KilledBefore
	}
	return r.Ended
}
