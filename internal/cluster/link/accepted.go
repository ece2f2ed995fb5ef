package link

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// accepted is the accepting end of a link, which answers requests. It exists from the handshake
// until the connection breaks.
type accepted struct {
	links *Links // set at creation, never changes
	sink  *sink
	peer  Hello     // the peer's last Hello; written by the reader with links.mu held
	most  int       // max_message_bytes of the peer
	since time.Time // when the link came up; set before it is added to Links.accepted

	in     input           // this group of fields is owned by the reader
	call   []message.Push  // pushes of a call that is not complete yet
	held   int             // approximate memory size of those pushes, in bytes
	calls  uint64          // number of calls received
	posted channel.SinkSet // sinks that need a flush
	asks   sync.WaitGroup  // requests in progress
	slots  chan struct{}   // semaphore with one element per request in progress

	queue queue
	why   reason
	lost  []followed // dropped follows not yet reported to the peer; guarded by queue.mu

	number int  // index in sink.to; guarded by sink.mu
	gone   bool // the link has broken and follows nothing; guarded by sink.mu
}

// maxAsks limits the requests from one link that are being answered at the same time. Further
// requests fail. Each backend request that revokes a token, kicks subscribers or counts them causes
// one request on the link. The limit must therefore exceed the number of requests that backends
// have in progress.
const maxAsks = 4096

// followed identifies a key or pattern that a link follows.
type followed struct {
	name    string
	pattern bool
}

// serve performs the handshake on an accepted connection, and serves it until it breaks or ctx
// ends.
func (ls *Links) serve(ctx context.Context, h handed) {
	defer h.conn.Close()
	a := &accepted{links: ls, sink: ls.sink, slots: make(chan struct{}, maxAsks)}
	a.queue.init(&ls.chunks, a.taking)
	a.in = input{conn: h.conn, parse: resp.ParseCommand, lim: handLimits(), beat: ls.cfg.Beat}
	a.in.unread(h.unread)
	peer, err := ls.receive(ctx, &a.in)
	ls.mu.Lock()
	ls.shaking.Remove(h.seat)
	ls.mu.Unlock()
	if err != nil {
		ls.turnAway(ctx, &a.in, err)
		return
	}
	if peer.Visit || ls.itself(peer.Hello) {
		return
	}
	a.setPeer(peer)
	ls.secrets.remember(peer.Name, a.in.bond.known())
	ls.add(a)
	err = converse(ctx, ls, &a.queue, &a.in, &a.why, beatFrame(push, "beat"), a.read)
	ls.remove(a)
	a.asks.Wait()
	ls.cfg.Log.Debug("link from node ended", "node", peer.Name, "err", err)
}

// turnAway sends a refused peer the reason, and counts and logs the refusal.
func (ls *Links) turnAway(ctx context.Context, in *input, err error) {
	if ctx.Err() != nil {
		return
	}
	from, now := in.conn.RemoteAddr(), time.Now()
	peer := refusalOf(from, err)
	ls.Stats.Refused[peer.why].Add(1)
	news := ls.refusals.news(peer, now)
	in.turnAway(err)
	if !news {
		return
	}
	if r, ok := errors.AsType[*refusalError](err); ok && r.peer != "" && ls.proves(ctx, r.peer, now) {
		ls.refusals.forget(peer)
		return
	}
	facts := []any{"from", from, "err", err}
	if peer.why != BadHandshake && ls.servesAlone() {
		facts = append(facts, "fix", "correct what differs; if this node is wrong, stop it: the others take over 10 s later")
	}
	ls.cfg.Log.Warn("link refused; the next ones from there are only counted", facts...)
}

// servesAlone reports whether this node owns keys and has no working link. Such a node prevents the
// nodes that it refuses from joining, even if their settings are the correct ones.
func (ls *Links) servesAlone() bool {
	return ls.cfg.Self().Joined && !slices.ContainsFunc(ls.All(), (*Link).Up)
}

// proves waits for one heartbeat interval, and then reports whether the named node has established
// a link since the time when its secret was refused. That is normal while the cluster's secret is
// being changed, because nodes then know two secrets and try both.
func (ls *Links) proves(ctx context.Context, name string, refused time.Time) bool {
	late := time.NewTimer(ls.cfg.Beat)
	defer late.Stop()
	select {
	case <-late.C:
	case <-ctx.Done():
	}
	proved := false
	ls.eachAccepted(func(a *accepted) { proved = proved || a.peer.Name == name && a.since.After(refused) })
	return proved
}

func (ls *Links) add(a *accepted) {
	ls.Stats.Accepted.Add(1)
	a.since = time.Now()
	ls.cfg.Log.Debug("link from node", "node", a.peer.Name, "from", a.in.conn.RemoteAddr())
	ls.sink.add(a)
	ls.list(a)
	if text, changed := ls.news(&a.in); changed {
		a.queue.send(push, "hello", text)
	}
	a.renew() // the secrets may have changed since the handshake
	ls.nudge(a.peer.Name)
}

// list adds the link to ls.accepted. It closes any older link from the same peer process, because a
// process dials again only after it has abandoned its previous link.
func (ls *Links) list(a *accepted) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for old := range ls.accepted {
		if old.peer.Name == a.peer.Name && old.peer.Instance == a.peer.Instance {
			old.why.set(errReplaced)
			old.in.conn.Close()
		}
	}
	ls.accepted[a] = struct{}{}
}

func (ls *Links) remove(a *accepted) {
	ls.mu.Lock()
	delete(ls.accepted, a)
	ls.mu.Unlock()
	ls.sink.remove(a)
}

func (a *accepted) setPeer(h hello) {
	a.peer, a.most = h.Hello, h.MaxMessageBytes
}

// limit updates the size limits for incoming frames.
func (a *accepted) limit() { a.in.lim = limits(max(a.most, int(a.links.maxBytes.Load()))) }

// read reads and handles commands until an error occurs.
func (a *accepted) read() error {
	for {
		a.limit()
		if err := a.parse(); err != nil {
			a.queue.send(push, "bye", err.Error())
			return err
		}
		if err := a.in.fill(); err != nil {
			return err
		}
	}
}

// parse handles the buffered commands, and then flushes the sinks that they posted to.
func (a *accepted) parse() error {
	defer a.flush()
	for {
		args, err := a.in.next()
		if err != nil || args == nil {
			return err
		}
		if string(args[0]) == "PUSH" {
			err = a.push(args[1:])
		} else {
			err = a.do(string(args[0]), args[1:])
		}
		if err != nil {
			return err
		}
	}
}

// flush flushes the sinks to which the peer's pushes have posted messages, and sends the queued
// receipts to the peer.
func (a *accepted) flush() {
	if a.posted != 0 {
		a.links.cfg.Keys.Flush(a.posted)
		a.posted = 0
	}
	a.sink.Flush()
}

// do handles any command other than PUSH.
func (a *accepted) do(name string, args [][]byte) error {
	a.flush()
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = string(arg)
	}
	if !a.tell(name, words) && !a.ask(name, words) {
		return malformed("%s of %d words", printable(name), len(words))
	}
	return nil
}

// tell handles the commands that have no request ID, and reports whether the command was a valid
// one of these.
func (a *accepted) tell(name string, words []string) bool {
	keys := a.links.cfg.Keys
	switch {
	case name == "BEAT":
	case len(words) == 0:
		return false
	case name == "FOLLOW" || name == "COUNT" || name == "PCOUNT":
		var n int64
		if len(words) != 2 || !numbers([][]byte{[]byte(words[1])}, &n) {
			return false
		}
		a.sink.ask(followed{words[0], name == "PCOUNT"}, op{link: a, what: opOf(name), number: n})
	case name == "UNFOLLOW" || name == "PFOLLOW" || name == "PUNFOLLOW":
		a.sink.ask(followed{words[0], name[0] == 'P'}, op{link: a, what: opOf(name)})
	case name == "LOOK":
		keys.Look(words)
	case name == "REVOKED":
		tags, ok := parseTags(words[1:])
		if !ok {
			return false
		}
		keys.Revoked(words[0], tags)
	case name == "HELLO":
		return a.greeted(words[0])
	case name == "RENEW":
		a.asksProof(words[0])
	case name == "RENEWED":
		a.renewed(words)
	default:
		return false
	}
	return true
}

func parseTags(words []string) (tags []uint64, ok bool) {
	for _, w := range words {
		tag, err := parseTag(w)
		if err != nil {
			return nil, false
		}
		tags = append(tags, tag)
	}
	return tags, true
}

func (a *accepted) greeted(text string) bool {
	var h hello
	if json.Unmarshal([]byte(text), &h) != nil || h.Name != a.peer.Name {
		return false
	}
	a.links.mu.Lock()
	a.setPeer(h)
	a.links.mu.Unlock()
	a.limit()
	return true
}

// errReplaced ends a link when the same process has established a newer one.
var errReplaced = errors.New("the node has made another link")

// answerFollow replies to the peer's request to follow a key or pattern. If err is not nil, the
// reply is a refusal. Otherwise the reply for a key contains the message ID in the argument
// "released": all messages with a higher ID will be sent.
func (a *accepted) answerFollow(f followed, released int64, err error) {
	switch {
	case !f.pattern && err == nil:
		a.queue.send(push, "followed", f.name, strconv.FormatInt(released, 10))
	case !f.pattern:
		a.queue.send(push, "refused", f.name, errorWord(err))
	case err == nil:
		a.queue.send(push, "pfollowed", f.name)
	default:
		a.queue.send(push, "pfollowed", f.name, errorWord(err))
	}
}

// loses schedules a notice that tells the peer that it no longer receives the messages of the key
// or pattern f.
func (a *accepted) loses(f followed) {
	a.queue.mu.Lock()
	a.lost = append(a.lost, f)
	a.queue.unlock()
}

// taking queues the pending notices about keys and patterns that the peer no longer follows, as
// long as the queue is less than half full. The caller must hold queue.mu.
func (a *accepted) taking() {
	for len(a.lost) > 0 && a.queue.size < a.links.cfg.MaxQueueBytes/2 {
		f := a.lost[0]
		a.lost = a.lost[1:]
		if len(a.lost) == 0 {
			a.lost = nil
		}
		if f.pattern {
			a.queue.addWords(push, "pdropped", f.name)
		} else {
			a.queue.addWords(push, "dropped", f.name)
		}
	}
}
