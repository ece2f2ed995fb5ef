package link_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
	"gopush/internal/testkit/vary"
	"gopush/internal/wire/resp"
)

// handshakeMAC computes the MAC of the handshake, as the package comment describes it.
func handshakeMAC(parts ...string) string {
	h := hmac.New(sha256.New, []byte(secret))
	for _, p := range parts {
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(p))))
		io.WriteString(h, p)
	}
	return string(h.Sum(nil))
}

var nonce = strings.Repeat("n", 32)

// dialAndHandshake dials n and completes the handshake.
func dialAndHandshake(t testing.TB, n *node) *rawPeer {
	t.Helper()
	s := dial(t, n)
	s.dialHandshake(t)
	return s
}

func (s *rawPeer) dialHandshake(t testing.TB) {
	t.Helper()
	s.send(link.Command, "1", "n9", nonce)
	c := s.readFrame(t)
	const hello = `{"name":"n9","instance":"i","features":["0.7"],"more":"than is known"}`
	s.send("PROVE", handshakeMAC("gopush link", "1", "dials", "n9", nonce, c[1], c[2], hello), hello)
	w := s.readFrame(t)
	if w[0] != "welcome" || w[1] != handshakeMAC("gopush link", "1", "accepts", "n9", nonce, c[1], c[2], w[2]) {
		t.Fatalf("welcome = %q", w)
	}
}

// Accept continues with the bytes that the listener has already read to detect the protocol,
// however many they are.
func TestAcceptContinuesWithBufferedBytes(t *testing.T) {
	t.Parallel()
	n := start(t, "n1", nil)
	for _, read := range []int{1, 20, 64} {
		ours, theirs := net.Pipe()
		first := resp.AppendArray(nil, 4)
		for _, w := range []string{link.Command, "1", "n9", nonce} {
			first = resp.AppendBulk(first, w)
		}
		n.links.Accept(theirs, first[:read:read])
		s := &rawPeer{Conn: ours}
		s.Write(first[read:])
		if c := s.readFrame(t); c[0] != "challenge" {
			t.Errorf("after %d bytes: %q", read, c)
		}
		ours.Close()
	}
}

// nextFrame returns the next frame that is not a heartbeat, with its words joined by spaces.
func (s *rawPeer) nextFrame(t testing.TB) string {
	t.Helper()
	for {
		if f := s.readFrame(t); f[0] != "beat" {
			return strings.Join(f, " ")
		}
	}
}

func TestRepliesToCommands(t *testing.T) {
	t.Parallel()
	const id = `\d{17}`
	tests := []struct {
		// The field "say" holds the commands to send, separated by semicolons. An underscore stands
		// for an empty argument.
		name, say string
		want      []string
	}{
		{"unstored", "PUSH k p", []string{"receipts 0 0 " + id + " 0 0"}},
		{"stored", "PUSH k p 3600000000000", []string{"receipts 0 0 " + id + " 1 0"}},
		{"all words", "PUSH k p 3600000000000 1 1 0 idem 40000000000000000 40000000000000000 3 4; STATS 1", []string{"receipts 0 0 -MIDAHEAD .* 0 0|answer 1 .*", ".*"}},
		{"two calls", "PUSH k p; PUSH k p", []string{"receipts 0 0 .*", "receipts 1 0 .*"}},
		{"a call of two", "PUSH k p 0 0 0 1; PUSH k p", []string{"receipts 0 0 " + id + " 0 0 " + id + " 0 0"}},
		{"a bad key", "PUSH _ p", []string{"receipts 0 0 -KEY .* 0 0"}},
		{"follow", "FOLLOW k 0", []string{`followed k \d+`}},
		{"follow nothing", "FOLLOW _ 0", []string{"refused  -ERR there is no empty key"}},
		{"a pattern", "PFOLLOW k*", []string{`pfollowed k\*`}},
		{"count of a key that is not followed", "COUNT k 1; UNFOLLOW k; PCOUNT k 1; PUNFOLLOW k; STATS 7", []string{"answer 7 0 {.*}"}},
		{"a count with zeros", "FOLLOW k 0; COUNT k 0000000007; STATS 7", []string{`followed k \d+|answer 7 .*`, ".*"}},
		{"kick", "KICK 5 k 18446744073709551615", []string{"answer 5 0 101"}},
		{"kick that fails", "KICK 5 fails", []string{"failed 5 -UNKNOWN outcome unknown: kick"}},
		{"subscribers", "SUBSCRIBERS a k l", []string{"answer a 0 0 0"}},
		{"subscribed", "SUBSCRIBED a * 0", []string{"answer a 0"}},
		{"commands of a client", "FEED 3 known x", []string{"answer 3 0 1"}},
		{"commands without an answer", "BEAT; LOOK k; REVOKED k; REVOKED k 1; HELLO {\"name\":\"n9\"}; STATS 1", []string{"answer 1 .*"}},
		{"a proof that was not requested", "RENEWED x; STATS 1", []string{"answer 1 .*"}},

		{"an unknown command", "SHOUT k", []string{"bye malformed: SHOUT of 1 words"}},
		{"no payload", "PUSH k", []string{"bye malformed: PUSH"}},
		{"too many words", "PUSH k p 0 0 0 0 0 0 0 0 0 0", []string{"bye malformed: PUSH"}},
		{"no number", "PUSH k p 1h", []string{"bye malformed: PUSH"}},
		{"negative expire", "PUSH k p -1", []string{"bye malformed: PUSH"}},
		{"an invalid ID", "FOLLOW k last", []string{"bye malformed: FOLLOW of 2 words"}},
		{"invalid tags", "KICK 1 k x", []string{"bye malformed: KICK of 3 words"}},
		{"invalid revoked tags", "REVOKED k x", []string{"bye malformed: REVOKED of 2 words"}},
		{"no key to follow", "FOLLOW", []string{"bye malformed: FOLLOW of 0 words"}},
		{"another one's hello", `HELLO {"name":"n1"}`, []string{"bye malformed: HELLO of 1 words"}},
		{"too many commands of a client", "FEED 3 known " + strings.Repeat("x", link.MaxFeed+1), []string{"bye malformed: FEED of 3 words"}},
		{"an invalid limit", "SUBSCRIBED 1 * x", []string{"bye malformed: SUBSCRIBED of 3 words"}},
		{"an empty number", "PUSH k p _", []string{"bye malformed: PUSH"}},
		{"a fraction", "PUSH k p 1.5", []string{"bye malformed: PUSH"}},
		{"two IDs", "FOLLOW k 1 2", []string{"bye malformed: FOLLOW of 3 words"}},
		{"an invalid hello", `HELLO {"name":"n9","weight":"x"}`, []string{"bye malformed: HELLO of 1 words"}},
		{"no meta data", "META", []string{"bye malformed: meta of 0 words"}},
		{"no time to wake", "WAKE", []string{"bye malformed: WAKE of 0 words"}},
		{"an invalid time to wake", "WAKE 1h", []string{"bye malformed: WAKE"}},
		{"no priority", "PRIORITY", []string{"bye malformed: PRIORITY of 0 words"}},
		{"an invalid priority", "PRIORITY high", []string{"bye malformed: PRIORITY"}},
		{"a priority below low", "PRIORITY -3", []string{"bye malformed: PRIORITY"}},
		{"a priority above high", "PRIORITY 2", []string{"bye malformed: PRIORITY"}},
		{"no key to kick", "KICK 1", []string{"bye malformed: KICK of 1 words"}},
		{"no request ID", "SUBSCRIBERS", []string{"bye malformed: SUBSCRIBERS of 0 words"}},
		{"no limit", "SUBSCRIBED 1 *", []string{"bye malformed: SUBSCRIBED of 2 words"}},
		{"no commands of a client", "FEED 1 known", []string{"bye malformed: FEED of 2 words"}},
		{"no query", "INQUIRE 1 topic", []string{"bye malformed: INQUIRE of 2 words"}},
		{"an argument for REACH", "REACH 1 x", []string{"bye malformed: REACH of 2 words"}},
		{"an argument for STATS", "STATS 1 x", []string{"bye malformed: STATS of 2 words"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := dialAndHandshake(t, start(t, "n1", nil))
			for command := range strings.SplitSeq(tt.say, "; ") {
				words := strings.Split(command, " ")
				for i, w := range words {
					if w == "_" {
						words[i] = ""
					}
				}
				s.send(words...)
			}
			for _, want := range tt.want {
				if got := s.nextFrame(t); !regexp.MustCompile("^(" + want + ")$").MatchString(got) {
					t.Errorf("sent %s; received %q, want %q", tt.say, got, want)
				}
			}
			if strings.HasPrefix(tt.want[0], "bye") && s.readAll(t) != "" {
				t.Error("received data after bye")
			}
		})
	}
}

func TestOversizedCallEndsLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &rawPeer{Conn: startWithoutListener(t, "n1", func(cfg *link.Config) { cfg.MaxQueueBytes = 1000 }).pipe()}
		s.dialHandshake(t)
		s.send("PUSH", "k", strings.Repeat("p", 2000), "0", "0", "0", "1")
		if got, want := s.nextFrame(t), "bye malformed: a call of"; !strings.HasPrefix(got, want) {
			t.Errorf("received %q, want %q", got, want)
		}
	})
}

func TestEncodingOfPushOptions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, s := linkToRawPeer(t)
		for want, push := range map[string]message.Push{
			"PRIORITY 1":               {Key: "k", Priority: message.High},
			"PUSH k  0 0 0 0  7":       {Key: "k", IDs: message.IDRange{First: 7}},
			"PUSH k  0 0 0 0  0 0 0 7": {Key: "k", Trim: message.Trim{MinID: 7}},
		} {
			one.links.To("n2").Publish([]message.Push{push}, func([]message.Result) {})
			command := s.readCommand(t)
			if got := strings.Join(command, " "); got != want {
				t.Errorf("the push %+v begins with %q, want %q", push, got, want)
			}
			for command[0] != "PUSH" {
				command = s.readCommand(t)
			}
		}
	})
}

func TestIncompleteAnswerIsAnError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		one, s := linkToRawPeer(t)
		go func() {
			s.sendPush("answer", s.readCommand(t)[1], "0", "5")
			s.sendPush("answer", s.readCommand(t)[1], "1", "the first part")
			s.Close()
		}()

		to := one.links.To("n2")
		if got, err := to.Subscribers(t.Context(), []string{"k", "l"}); err == nil {
			t.Errorf("Subscribers() of two keys = %v, want an error", got)
		}
		if got, err := to.AskReachable(t.Context()); !errors.Is(err, message.ErrUnreachable) {
			t.Errorf("AskReachable() = %q, %v, want %v", got, err, message.ErrUnreachable)
		}
	})
}

// The dialling end rejects a peer that cannot prove the secret, whatever that peer sends.
func TestDiallerRejectsPeerWithoutProof(t *testing.T) {
	t.Parallel()
	for name, welcome := range map[string][]string{
		"a wrong proof": {"welcome", nonce, `{"name":"n2"}`},
		"none":          {"welcome"},
		"a command":     {"followed", "k", "1"},
		"another name":  nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			one := start(t, "n1", func(cfg *link.Config) {
				cfg.Dial = func(context.Context, string) (net.Conn, error) {
					ours, theirs := net.Pipe()
					go func() {
						s := &rawPeer{Conn: theirs}
						s.readCommand(t)
						if welcome == nil {
							s.sendPush("challenge", "n3", nonce)
						} else {
							s.sendPush("challenge", "n2", nonce)
							s.readCommand(t)
							s.sendPush(welcome...)
						}
						io.Copy(io.Discard, theirs)
					}()
					return ours, nil
				}
			})
			one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{"somewhere:1"}}})
			waitFor(t, "refused", func() bool {
				r := &one.links.Stats.Refused
				return r[link.BadSecret].Load()+r[link.BadHandshake].Load() > 1
			})
			if one.links.To("n2").Up() {
				t.Error("the link is up")
			}
		})
	}
}

// readCommand reads one command, as the accepting end.
func (s *rawPeer) readCommand(t testing.TB) []string {
	for {
		args, n, _ := resp.ParseCommand(nil, s.buf[s.used:], resp.Limits{MaxArgs: 100, MaxArgBytes: 1 << 20, MaxBytes: 1 << 20})
		if n > 0 {
			s.used += n
			var words []string
			for _, a := range args {
				words = append(words, string(a))
			}
			return words
		}
		b := make([]byte, 4096)
		n, err := s.Read(b)
		if err != nil {
			return nil
		}
		s.buf = append(s.buf, b[:n]...)
	}
}

func (s *rawPeer) sendPush(words ...string) {
	b := resp.AppendPush(nil, len(words))
	for _, w := range words {
		b = resp.AppendBulk(b, w)
	}
	s.Write(b)
}

// acceptHandshake performs the handshake as the accepting end, under the name n2.
func (s *rawPeer) acceptHandshake(t testing.TB) {
	d := s.readCommand(t)
	if d == nil {
		return
	}
	s.sendPush("challenge", "n2", nonce)
	if s.readCommand(t) == nil {
		return
	}
	const hello = `{"name":"n2","features":["0.7"]}`
	s.sendPush("welcome", handshakeMAC("gopush link", "1", "accepts", d[2], d[3], "n2", nonce, hello), hello)
}

// Arbitrary input to the accepting end does nothing worse than end its link.
func FuzzAccepted(f *testing.F) {
	for _, seed := range []string{
		"*3\r\n$4\r\nPUSH\r\n$1\r\nk\r\n$1\r\np\r\n", "*2\r\n$8\r\nUNFOLLOW\r\n$1\r\nk\r\n", "*3\r\n$6\r\nFOLLOW\r\n$1\r\nk\r\n$1\r\n0\r\n*3\r\n$5\r\nCOUNT\r\n$1\r\nk\r\n$1\r\n7\r\n",
		"*3\r\n$4\r\nKICK\r\n$1\r\n1\r\n$1\r\nk\r\n", "*1\r\n$4\r\nBEAT\r\n", "+OK\r\n", "*99999\r\n", "*1\r\n$999999999\r\n", "*4\r\n$10\r\nSUBSCRIBED\r\n$0\r\n\r\n$1\r\n*\r\n$1\r\n0\r\n",
		"*6\r\n$4\r\nPUSH\r\n$1\r\nk\r\n$1\r\np\r\n$1\r\n0\r\n$1\r\n0\r\n$1\r\n0\r\n", "*2\r\n$5\r\nHELLO\r\n$2\r\n{}\r\n",
	} {
		f.Add([]byte(seed))
	}
	n := start(f, "n1", nil)
	vary.Fuzz(f, 40, func(t *testing.T, b []byte) {
		ours, theirs := net.Pipe()
		defer ours.Close()
		n.links.Accept(theirs, nil)
		s := &rawPeer{Conn: ours}
		s.SetDeadline(time.Now().Add(testTimeout))
		s.dialHandshake(t)
		go io.Copy(io.Discard, ours)
		s.Write(b)
		s.send("BEAT")
	})
}

// Arbitrary input to the dialling end does nothing worse than end its link.
func FuzzDialled(f *testing.F) {
	for _, seed := range []string{
		">8\r\n$7\r\nmessage\r\n$1\r\nk\r\n$1\r\n4\r\n$1\r\n0\r\n$1\r\n0\r\n$1\r\n0\r\n$1\r\n0\r\n$1\r\np\r\n", ">3\r\n$8\r\nfollowed\r\n$1\r\nk\r\n$1\r\n4\r\n",
		">6\r\n$8\r\nreceipts\r\n$1\r\n0\r\n$1\r\n0\r\n$1\r\n4\r\n$1\r\n0\r\n$1\r\n0\r\n", ">6\r\n$8\r\nreceipts\r\n$2\r\n-1\r\n$2\r\n-1\r\n$1\r\n-\r\n$1\r\n0\r\n$1\r\n0\r\n",
		">3\r\n$6\r\nanswer\r\n$1\r\n1\r\n$1\r\n0\r\n", ">3\r\n$6\r\nfailed\r\n$1\r\n1\r\n$4\r\n-ERR\r\n", ">1\r\n$4\r\nbeat\r\n", ">1\r\n$4\r\nleft\r\n", ">2\r\n$5\r\nhello\r\n$2\r\n{}\r\n",
		">3\r\n$7\r\nrefused\r\n$1\r\nk\r\n$1\r\nx\r\n", ">2\r\n$8\r\npdropped\r\n$1\r\nk\r\n", ">0\r\n", "-ERR\r\n",
	} {
		f.Add([]byte(seed))
	}
	vary.Fuzz(f, 40, func(t *testing.T, b []byte) {
		one, s := linkToRawPeer(t)
		to := one.links.To("n2")
		var answered sync.WaitGroup
		answered.Add(2)
		for range 2 {
			to.Publish([]message.Push{{Key: "k"}, {Key: "l"}}, func(r []message.Result) {
				if len(r) != 2 {
					t.Errorf("%d results, want 2", len(r))
				}
				answered.Done()
			})
		}
		go io.Copy(io.Discard, s)
		s.Write(b)
		s.Close()
		answered.Wait()
		one.handler.waitEvent(t, "down n2")
	})
}
