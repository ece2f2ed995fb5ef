package why

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// All connections of a user count as one client, whatever their addresses and tokens are. Unlike
// the connections of other clients, they may overlap, because a user can have several tabs and
// devices. The user has a message once any of them has received it or read it from the history.

// addOwners adds a client for each owner (a user or token) of the given connections, which are
// sorted oldest first. It also assigns each read of the history and each position to its client.
func (k *clientSet) addOwners(f *Facts, connections []*records.Record, ownerOf func(*records.Record) owner) {
	expected := len(connections) + len(f.Positions)
	indexOf := make(map[owner]int, expected)
	k.all = slices.Grow(k.all, expected)
	clientOf := func(o owner) *client {
		if _, ok := indexOf[o]; !ok {
			indexOf[o] = len(k.all)
			k.all = append(k.all, client{owner: o})
		}
		return &k.all[indexOf[o]]
	}
	for _, r := range connections {
		clientOf(ownerOf(r)).addConnection(r, false)
	}
	k.addAnonymousReads(f.Reads)
	for i := range f.Reads {
		read := &f.Reads[i]
		if read.User == "" || f.User != "" && read.User != f.User {
			continue
		}
		c := clientOf(owner{user: read.User})
		if len(c.connections) == 0 {
			c.addConnection(recordOfRead(read), false)
			c.onlyReads = true
		}
		c.reads = append(c.reads, read)
	}
	for i := range f.Positions {
		if p := &f.Positions[i]; f.User == "" || p.User == f.User {
			c := clientOf(p.owner())
			c.positions = append(c.positions, p)
		}
	}
	if f.User != "" {
		k.keepRefusalsOfUser(f)
	}
}

// addAnonymousReads assigns each read without a user to the client on whose connection it was made.
func (k *clientSet) addAnonymousReads(reads []records.Read) {
	if len(reads) == 0 {
		return
	}
	type connectionID struct {
		node    string
		number  uint64
		address netip.AddrPort
	}
	clientOf := make(map[connectionID]*client)
	for i := range k.all {
		for _, r := range k.all[i].connections {
			clientOf[connectionID{r.Node, r.Connection, r.Address}] = &k.all[i]
		}
	}
	for i := range reads {
		r := &reads[i]
		if c := clientOf[connectionID{r.Node, r.Connection, r.Address}]; c != nil && r.User == "" {
			c.reads = append(c.reads, r)
		}
	}
}

// keepRefusalsOfUser removes the refused attempts that neither name f.User, nor resemble the user's
// connections, nor were made on the user's own key. Without connections to compare them with, they
// remain as possible causes. k must have no client other than that user.
func (k *clientSet) keepRefusalsOfUser(f *Facts) {
	isUnrelated := func(r *records.Record) bool {
		isOnOwnKey := f.User == f.Owner && !r.IsKeyUncertain
		return r.User != f.User && !isOnOwnKey && (len(k.all) == 0 || !k.all[0].resembles(r))
	}
	if len(k.all) > 0 && !k.all[0].isUnrecorded() {
		k.refusedWithoutKey = slices.DeleteFunc(k.refusedWithoutKey, isUnrelated)
	}

	for _, r := range k.refused {
		if isUnrelated(r) {
			k.refusedWithoutUser = append(k.refusedWithoutUser, r)
		}
	}
	k.refused = slices.DeleteFunc(k.refused, isUnrelated)
}

// recordOfRead describes a read of the history as a connection that lasted no time.
func recordOfRead(r *records.Read) *records.Record {
	return &records.Record{
		Node: r.Node, Connection: r.Connection, Address: r.Address, Protocol: r.Protocol, User: r.User,
		Began: r.Time, Ended: r.Time, After: records.AfterNothing, From: r.Last, Reason: records.Unsubscribed,
	}
}

// findRead returns the client's first read of the history that returned the message, or nil.
func (c *client) findRead(id int64) *records.Read {
	for _, r := range c.reads {
		if r.First <= id && id <= r.Last {
			return r
		}
	}
	return nil
}

// traceReads updates d if the client read the message from the history before any subscription had
// delivered it.
func (d *delivery) traceReads(m *target) {
	if !m.isStored() {
		return
	}
	if r := d.client.findRead(m.id); r != nil && (d.received == nil || r.Time.Before(d.receivedAt) && d.receivedAt.After(m.pushed)) {
		d.received, d.receivedAt, d.wasRead = recordOfRead(r), maxTime(r.Time, m.pushed), true
	}
}

// traceCache updates d for a key whose subscribers need only its newest message.
func (f *Facts) traceCache(d *delivery, m *target) {
	if d.received != nil {
		d.wasNewest = d.sent == d.received && d.unsent == nil && m.wasPushedBefore(d.received)
		// With the policy "latest", a slow client may have got only a newer message.
		d.isReplaced = d.received.Skipped && d.received.Sent > m.id
		return
	}
	for _, r := range d.client.connections {
		if r.Sent > m.id && f.isAcknowledged(r, f.findTarget(r.Sent)) {
			d.received, d.receivedAt, d.isReplaced = r, maxTime(r.Began, m.pushed), true
			return
		}
	}
}

// wasReplacedAt reports whether the key is a cache that had a newer message than m at the given
// time.
func (f *Facts) wasReplacedAt(m *target, at time.Time) bool {
	return f.Policy.IsCache && len(m.later) > 0 && message.IDTime(m.later[0].ID).Before(at)
}

// latestConnection returns the client's newest open connection, or else the one that ended last.
func (c *client) latestConnection() *records.Record {
	latest := c.lastConnection()
	if c.owner == (owner{}) {
		return latest
	}
	for _, r := range slices.Backward(c.connections) {
		if !latest.Open && (r.Open || latestEnd(r).After(latestEnd(latest))) {
			latest = r
		}
	}
	return latest
}

// reloadWindow is how long a user who has closed the last connection is expected to come back,
// because the user may only be reloading the page.
const reloadWindow = 30 * time.Second

// isExcused reports whether a client that subscribed before the push is not expected to get the
// message, although it may have left only recently or may have returned since.
func (f *Facts) isExcused(c *client, m *target) bool {
	isUnstored := !m.isStored() && (c.user != "" || f.Policy.IsUnstored)
	if c.user == "" && !isUnstored {
		return false
	}
	left := c.leftBefore(m)
	switch {
	case left == nil:
		return false
	case isUnstored: // Unstored messages are meant only for those who are connected.
		return true
	case f.hasMessage(c, m):
		return false
	case c.user == m.sender(), left.Reason == records.Unsubscribed, left.Reason == records.Disconnected:
		return true
	case c.lastConnection().Began.After(m.pushed):
		// After a long absence, an app loads the newest messages, and older ones only on demand.
		return m.pushed.Sub(latestEnd(left)) > recentlyLeftWindow && len(c.reads) > 0 && c.reads[len(c.reads)-1].First > m.id
	}
	return left.Reason == "kicked" || left.Reason == "peer_closed" && f.Now.Sub(left.Ended) > reloadWindow
}

// isLockedOut reports whether a client has no position in a key in which others have one, and has
// lost its access. No receipt can come from such a client. A user must have been banned since the
// user's last subscription began. The revocation of a token without a user removes its positions.
func (f *Facts) isLockedOut(c *client) bool {
	lacksPosition := len(c.positions) == 0 && len(f.Positions) > 0
	if !lacksPosition || c.latestConnection().Open {
		return false
	}

	last := c.lastConnection()
	if c.user == "" {
		hadPosition := last.Token != 0 && last.Device != ""
		return hadPosition || last.ClosedBy != nil && last.ClosedBy.IsRevoked
	}
	return f.IsBanned != nil && f.IsBanned(c.user, last.Began.Unix())
}

// splitLockedOut separates the clients that are locked out, unless no other client would remain.
func (f *Facts) splitLockedOut(all []delivery) (others []delivery, lockedOut []*client) {
	for i := range all {
		if f.isLockedOut(all[i].client) {
			lockedOut = append(lockedOut, all[i].client)
		}
	}

	if len(lockedOut) == 0 || len(lockedOut) == len(all) {
		return all, nil
	}
	return slices.DeleteFunc(all, func(d delivery) bool { return f.isLockedOut(d.client) }), lockedOut
}

// leftBefore returns the client's last connection that ended before m was pushed. It returns nil if
// the client was or may have been subscribed at the time of the push.
func (c *client) leftBefore(m *target) (left *records.Record) {
	for _, r := range c.connections {
		switch {
		case m.wasPushedBefore(r):
		case !endedBefore(r, m.pushed) || r.Sent >= m.id:
			return nil
		case left == nil || latestEnd(r).After(latestEnd(left)):
			left = r
		}
	}
	return left
}

// withoutNewUsers takes clients that first subscribed after the push. If one of them has the
// message, it removes the users who do not, because a user who joins later has missed nothing.
func withoutNewUsers(all []delivery) []delivery {
	if !slices.ContainsFunc(all, func(d delivery) bool { return d.hasArrived() }) {
		return all
	}
	return slices.DeleteFunc(all, func(d delivery) bool {
		return (d.client.user != "" || len(d.client.connections) == 0) && !d.hasArrived()
	})
}

func (f *Facts) hasMessage(c *client, m *target) bool {
	d := f.traceClient(c, m)
	return d.hasArrived()
}

// sender returns the user who published the message, or "" if that is not known.
func (m *target) sender() string {
	if m.stored == nil {
		return ""
	}
	return m.stored.Sender
}

// name returns the client's user, or else its address, or else the tag of its token.
func (c *client) name() string {
	if c.user != "" {
		return fmt.Sprintf("user %q", c.user)
	}
	if len(c.connections) == 0 {
		return fmt.Sprintf("the client with the token %016x", c.positions[0].Token)
	}
	return formatAddress(c.lastConnection())
}

// nameUser adds the client's user, if it has one, to a text from explainClient.
func (d *delivery) nameUser(m *target, text string) string {
	if d.client.user == "" || d.isByPositions {
		return text
	}
	name := d.client.name()
	if rest, ok := strings.CutPrefix(text, "Delivered"); ok {
		return "Delivered to " + name + rest
	}
	if d.startedAfter(m) {
		return "Not requested by " + name + ". " + text
	}
	if rest, ok := strings.CutPrefix(text, d.verdict()+"."); ok || d.outcome == Waiting {
		return verdictAbout(d.isAbsent, name) + " " + strings.TrimSpace(rest)
	}
	return text + " The client belongs to " + name + "."
}

// nounFor returns the singular and the plural of the word that describes all of the clients.
func nounFor(clients []*client) (one, many string) {
	switch {
	case !slices.ContainsFunc(clients, func(c *client) bool { return c.user != "" }):
		return "client", "clients"
	case !slices.ContainsFunc(clients, func(c *client) bool { return c.user == "" }):
		return "user", "users"
	}
	return "recipient", "recipients"
}

// countClients returns a text such as "3 users".
func countClients(clients []*client) string {
	total := 0
	for _, c := range clients {
		total += c.count()
	}
	one, many := nounFor(clients)
	return plural(total, one, many)
}
