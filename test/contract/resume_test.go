package contract

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// This test plays random histories, and resumes from every position on every path. What it expects
// comes from "Resume without silent gaps" in docs/reference/guarantees.md. With -v, it prints what
// each client has got.
func TestResumeFromEveryPosition(t *testing.T) {
	testenv.Slow(t)
	resumeOnEveryStore(t, "")
}

// Version 0.14.0 resumes in another way, and must meet the same expectations. That shows that they
// do not come from today's code.
func TestReleaseResumesFromEveryPosition(t *testing.T) {
	testenv.Slow(t)
	testenv.Repetition(t)
	resumeOnEveryStore(t, server.Release(t, "0.14.0"))
}

const cacheNamespace = `[[namespace]]
prefix = "cache:"
subscribe = "users"
recovery = "cache"
`

func resumeOnEveryStore(t *testing.T, binary string) {
	seed := testenv.Seed(t)
	for name, kind := range allStores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startSite(t, settings{store: kind, binary: binary, namespaces: cacheNamespace, lacksWebPush: true})
			playAndResume(t, w, seed)
		})
	}
}

// playAndResume checks each history twice: before and after the store has lost data.
func playAndResume(t *testing.T, w *site, seed uint64) {
	var histories []*history
	for n := range testenv.Seeds(2) {
		for _, prefix := range []string{"users:", "cache:", contract.PusherPrefix + "private-"} {
			c := &cell{t: t, site: w, name: fmt.Sprint(prefix, n)}
			random := rand.New(rand.NewPCG(seed, uint64(len(histories))))
			histories = append(histories, &history{room: &room{c: c, key: w.newKey(prefix)}, random: random, beforeLoss: -1})
		}
	}
	play := func(changes int) {
		for _, h := range histories {
			h.play(changes)
		}
		for _, h := range histories {
			time.Sleep(time.Until(h.expiresAt))
		}
	}
	check := func() {
		for _, h := range histories {
			h.resumeFromEveryPosition()
		}
	}

	play(8)
	if w.settings.store == onDisk {
		w.backUp()
		for _, h := range histories {
			h.backup = slices.Clone(h.entries)
		}
	}
	play(10)
	check()

	if w.settings.store == onDisk {
		w.restore()
	} else {
		w.emptyStore()
	}
	for n, h := range histories {
		h.noteLoss()
		h.play(n / 3 * 5) // The first histories end with the loss.
	}
	play(0) // This waits for the last expiry.
	if w.settings.binary != "" {
		// Version 0.14.0 did not report that the store has lost the record of a cache.
		histories = slices.DeleteFunc(histories, func(h *history) bool { return h.isCache() && h.beforeLoss == len(h.entries) })
	}
	check()
}

// A resumer is a client that resumes in a history.
type resumer struct {
	path    *contract.Path
	client  *contract.Client
	history *history
	first   int        // the number of the first message after the client's position
	start   int        // the number of the first message that it asks for; in a cache, the newest
	earlier transcript // what the client has got on its earlier connections
}

// resumeFromEveryPosition lets all clients catch up, and then pushes one more message.
func (h *history) resumeFromEveryPosition() {
	node := h.room.c.node()
	countedBefore := node.MetricValue("gopush_resume_gaps_total")
	var resumers []*resumer
	for _, p := range contract.Paths() {
		if !h.suits(p) {
			continue
		}
		for first := range len(h.entries) + 1 {
			resumers = append(resumers, h.resume(p, first))
		}
	}

	for _, r := range resumers {
		r.awaitBacklog()
	}
	for _, r := range resumers {
		if !r.path.IsLive() {
			r.check()
		}
	}

	h.push(entry{}, "expire=3600", 0)
	notices := 0
	for _, r := range resumers {
		if r.path.IsLive() {
			r.await(func(got transcript) bool { return slices.Contains(got, len(h.entries)-1) })
			r.check()
			notices += r.transcript().notices()
		}
		r.client.Disconnect()
	}

	// A cache without a value is no gap for the metric, and version 0.14.0 missed some notices.
	counted := int(node.MetricValue("gopush_resume_gaps_total") - countedBefore)
	if counted != notices && !h.isCache() && h.room.c.site.settings.binary == "" {
		node.T.Errorf("%s: the node has counted %d gap notices, and sent %d", h.room.c.name, counted, notices)
	}
}

// suits reports whether clients of p can resume in the history's key. Streams have no histories
// like these, and patches do not show the numbers of their messages.
func (h *history) suits(p *contract.Path) bool {
	isChannel := strings.HasPrefix(h.room.key, contract.PusherPrefix)
	switch {
	case p.Start != contract.AfterPosition, p.UsesStreams, p.UsesDeltas:
		return false
	case h.isCache():
		return p.IsLive() && p.Protocol != contract.Pusher
	}
	return isChannel == (p.Protocol == contract.Pusher)
}

func (h *history) isCache() bool { return strings.HasPrefix(h.room.key, "cache:") }

// resume starts a client that has the messages before the given number.
func (h *history) resume(p *contract.Path, first int) *resumer {
	c := &cell{t: h.room.c.t, site: h.room.c.site, path: p, kind: firstKind(p, 0)}
	r := &resumer{path: p, client: (&room{c: c, key: h.room.key}).newUser(), history: h, first: first, start: first}
	if h.isCache() {
		r.start = max(first, h.newestStored())
	}
	if first > 0 {
		r.client.After.ID = h.entries[first-1].id
	}
	r.ask()
	return r
}

func (r *resumer) ask() {
	if !r.client.Ask() {
		r.history.room.c.t.Fatalf("%s: the client is refused, and has got %s", r, r.client)
	}
}

func (r *resumer) String() string {
	return fmt.Sprintf("%s, %s, from message %d of %d", r.history.room.c.name, r.path.Name, r.first, len(r.history.entries))
}

func (r *resumer) transcript() transcript {
	return slices.Concat(r.earlier, transcriptOf(r.path, r.client))
}

// await waits until the client's transcript is complete. If the node disconnects the client, it
// resumes from its last message, as the SDKs do.
func (r *resumer) await(isComplete func(transcript) bool) {
	if !r.path.IsLive() {
		return
	}
	hasCompleted := testkit.Poll(func() bool {
		hasEnded, got := r.client.HasEnded(), r.transcript()
		if isComplete(got) {
			return true
		}
		if hasEnded {
			if numbers := got.messages(); len(numbers) > 0 {
				r.client.After.ID = r.history.entries[slices.Max(numbers)].id
			}
			r.earlier = append(got, disconnect)
			r.client.Disconnect()
			r.ask()
		}
		return false
	})
	if !hasCompleted {
		r.history.room.c.t.Fatalf("%s: the client has got only %v; %s", r, r.transcript(), r.history)
	}
}

// awaitBacklog waits for the stored messages, and for a notice if messages are missing after them.
// Neither may wait for the key's next push.
func (r *resumer) awaitBacklog() {
	want, end := r.history.keptFrom(r.start), len(r.history.entries)
	r.await(func(got transcript) bool {
		return len(got.messages()) >= len(want) && r.findSilentGap(append(got, end)) == ""
	})
}

func (r *resumer) check() {
	t, got := r.history.room.c.t, r.transcript()
	t.Logf("%s: %v", r, got)
	if r.path.Name == "xrevrange" {
		slices.Reverse(got)
	}

	fault := cmp.Or(r.findSilentGap(got), r.findFalseAlarm(got))
	if want := r.history.keptFrom(r.start); !slices.Equal(got.messages(), want) {
		fault = fmt.Sprintf("want the messages %v", want)
	}
	if fault != "" {
		t.Errorf("%s: the client has got %v: %s; %s", r, got, fault, r.history)
	}
}

// noticesCoverBacklog reports whether a notice is for all that the client has missed, and not only
// for the place where it appears.
func (r *resumer) noticesCoverBacklog() bool {
	return r.path.Protocol == contract.Centrifuge || r.path.Protocol == contract.Pusher || !r.path.IsLive()
}

// findSilentGap returns a fault if a message follows a missing one without a notice.
func (r *resumer) findSilentGap(got transcript) string {
	// Redis commands cannot report a gap, and a client without a value has none in a cache.
	if r.path.Protocol == contract.Redis || r.history.isCache() && r.first == 0 {
		return ""
	}

	next, isWarned := r.start, false
	for _, item := range got {
		switch {
		case item == notice:
			isWarned = true
		case item < next: // This is a disconnect, or a fault that check reports.
		case !isWarned && r.history.needsNotice(next, item):
			return fmt.Sprintf("no gap notice precedes message %d", item)
		default:
			// The notice of a loss is for all messages up to that loss.
			isWarned = isWarned && (r.noticesCoverBacklog() || item < r.history.beforeLoss)
			next = item + 1
		}
	}
	return ""
}

// findFalseAlarm returns a fault if the client gets a notice or a disconnect without a cause.
func (r *resumer) findFalseAlarm(got transcript) string {
	h, next := r.history, r.start
	lacksValue := h.isCache() && r.first == 0 && r.noticesCoverBacklog() && len(h.keptFrom(r.start)) < 2
	for i, item := range got {
		if item >= 0 {
			next = item + 1
			continue
		}

		end := len(h.entries)
		if later := got[i:].messages(); len(later) > 0 && !r.noticesCoverBacklog() {
			end = later[0]
		}
		if !h.allowsNotice(next, max(next, end)) && !lacksValue {
			return fmt.Sprintf("no message is missing at item %d", i)
		}
	}
	return ""
}

// A transcript has the numbers of the messages that a client has got, and the following events.
type transcript []int

const (
	notice     = -1
	disconnect = -2
)

// numberedText returns the text of the message with the given number.
func numberedText(number int) string { return fmt.Sprintf("number-%d.", number) }

var numberPattern = regexp.MustCompile(`number-(\d+)\.`)

// transcriptOf returns what a client of p has got on its current connection.
func transcriptOf(p *contract.Path, client *contract.Client) (got transcript) {
	for _, frame := range client.Frames() {
		frame = strings.ReplaceAll(frame, filler, "") // Regular expressions are slow.
		if p.IsGapNotice(frame) {
			got = append(got, notice)
		}
		for _, groups := range numberPattern.FindAllStringSubmatch(frame, -1) {
			number, _ := strconv.Atoi(groups[1]) // The pattern matches only digits.
			got = append(got, number)
		}
	}
	return got
}

// messages returns the numbers of the messages.
func (t transcript) messages() []int {
	return slices.DeleteFunc(slices.Clone(t), func(item int) bool { return item < 0 })
}

func (t transcript) notices() int {
	return len(slices.DeleteFunc(slices.Clone(t), func(item int) bool { return item != notice }))
}

func (t transcript) String() string {
	return strings.NewReplacer(strconv.Itoa(notice), "gap", strconv.Itoa(disconnect), "disconnect").Replace(fmt.Sprint([]int(t)))
}
