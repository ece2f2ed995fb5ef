package gateway

import (
	"regexp"
	"testing"
	"time"

	"gopush/internal/message"
)

// excludingProtocol names a client by its descriptor.
type excludingProtocol struct{ plainProtocol }

func (excludingProtocol) Excludes(s Session, except uint64) bool { return except == uint64(s.c.fd) }

func TestMessageLeavesOutOneClient(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	live, other, late, foreign := f.dialWith(excludingProtocol{}), f.dialWith(excludingProtocol{}), f.dialWith(excludingProtocol{}), f.dialWith(plainProtocol{})
	for _, c := range []*conn{live, other, foreign} {
		f.joinNow(c, Join{})
	}
	var pushes []message.Push
	for i, except := range []*conn{live, late, foreign, live} {
		pushes = append(pushes, message.Push{Key: "k", Payload: []byte{'a' + byte(i)}, Expire: time.Hour, Meta: &message.Meta{Except: uint64(except.fd)}})
	}
	pushes = append(pushes, message.Push{Key: "k", Payload: []byte("e"), Expire: time.Hour})
	f.hub.Publish(t.Context(), pushes)
	f.turn()
	f.joinNow(late, Join{Resume: true})
	f.turn()
	f.runJobs()
	envelope := regexp.MustCompile(`M k \d+ |\n`)
	for c, want := range map[*conn]string{live: "bce", other: "abcde", late: "acde", foreign: "abcde"} {
		if got := envelope.ReplaceAllString(f.got[c.fd].String(), ""); got != want || c.first.seen != other.first.seen {
			t.Errorf("client %d got %q up to ID %d, want %q up to ID %d", c.fd, got, c.first.seen, want, other.first.seen)
		}
	}
}
