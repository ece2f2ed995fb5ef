package command_test

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/message/grant"
	"gopush/internal/protocol/redis/command"
)

const (
	noAuth    = "-NOAUTH Authentication required."
	wrongPass = "-WRONGPASS invalid username-password pair or user is disabled."
	noKey     = "-NOPERM this user has no permissions to access one of the keys used as arguments"
	noChannel = "-NOPERM this user has no permissions to access one of the channels used as arguments"
)

func TestPublicConnectionsOpenKeysWithTokens(t *testing.T) {
	t.Parallel()
	c := newFakeNode().withTokens(map[string]string{"k": "secret", "l": "other"}).connect(t, command.Trust{})
	if !c.session.Anonymous() {
		t.Error("a connection that sent no token is not anonymous")
	}
	c.wantReplies(
		row{"PING", noAuth},
		row{"SUBSCRIBE k", noAuth},
		row{"PUBLISH k x", noAuth},
		row{"foo", "-ERR unknown command 'foo', with args beginning with: "},
		row{"ECHO", "-ERR wrong number of arguments for 'echo' command"},
		row{"AUTH secret", "-ERR a key is opened with its name and a token: AUTH KEY TOKEN"},
		row{"AUTH k other", wrongPass},
		row{"AUTH unknown x", wrongPass},
		row{"AUTH k a b", "-ERR syntax error"},
		row{"HELLO 3 AUTH k wrong", wrongPass},
		row{"EXISTS k", noAuth},
	)
	if !c.session.Anonymous() || c.session.RESP3() {
		t.Error("a wrong token changed the session")
	}
	c.wantReplies(
		row{"AUTH k secret", "+OK"},
		row{"PING", "+PONG"},
		row{"EXISTS k", ":0"},
		row{"EXISTS l", noKey},
		row{"EXISTS k l", noKey},
		row{"SUBSCRIBE l", noChannel},
		row{"AUTH l other", "+OK"},
		row{"EXISTS k l", ":0"},
		row{"PUBSUB NUMSUB k", "*2\r\n$1\r\nk\r\n:0"},
		row{"PUBSUB NUMSUB m", noChannel},
		row{"SUBSCRIBE k l", "*3\r\n$9\r\nsubscribe\r\n$1\r\nk\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nl\r\n:2"},
		row{"UNSUBSCRIBE m", "*3\r\n$11\r\nunsubscribe\r\n$1\r\nm\r\n:2"},
		row{"RESET", "+RESET"},
		row{"PING", noAuth},
	)
	if got := c.send("HELLO 3 AUTH k secret SETNAME me"); !strings.HasPrefix(got, "%7\r\n") || !c.session.RESP3() {
		t.Errorf("HELLO 3 with a token: %q, RESP3 %v", got, c.session.RESP3())
	}
	c.wantReplies(row{"CLIENT GETNAME", "$2\r\nme"})
}

func TestPublicConnectionsCannotRunAdminCommands(t *testing.T) {
	t.Parallel()
	c := newFakeNode().connect(t, command.Trust{})
	for _, line := range []string{
		"PUBLISH k x", "SPUBLISH k x", "DEL k", "UNLINK k", "SCAN 0", "DBSIZE", "PSUBSCRIBE *", "CLIENT LIST", "CLIENT KILL a",
		"CONFIG GET save", "CONFIG SET save x", "PUBSUB CHANNELS", "PUBSUB SHARDCHANNELS", "PUBSUB NUMPAT",
	} {
		words := strings.Fields(strings.ToLower(line))
		name := words[0]
		if name == "client" || name == "config" || name == "pubsub" {
			name += "|" + words[1]
		}
		c.wantReplies(row{line, fmt.Sprintf("-NOPERM this user has no permissions to run the '%s' command: this is a public listener, use an admin listener (by default port 6970)", name)})
	}
	c.wantReplies(row{"AUTH any thing", "+OK"}, row{"EXISTS k", ":0"}, row{"INFO stats", "$0\r\n"})
	for _, secret := range []string{"6970", "n1", "connected_clients"} {
		if got := c.send("INFO"); strings.Contains(got, secret) {
			t.Errorf("INFO shows a public client %q: %s", secret, got)
		}
	}
}

func TestTokensAreCheckedAgain(t *testing.T) {
	t.Parallel()
	f := newFakeNode().withTokens(map[string]string{"k": "secret", "l": "other"})
	c := f.connect(t, command.Trust{})
	c.wantReplies(row{"AUTH k secret", "+OK"}, row{"AUTH l other", "+OK"}, row{"EXISTS k l", ":0"})
	wantAsked := func(want int) {
		t.Helper()
		if f.authorizeCalls != want {
			t.Errorf("tokens were checked %d times, want %d", f.authorizeCalls, want)
		}
	}
	f.now = f.now.Add(59 * time.Second)
	c.wantReplies(row{"EXISTS k l", ":0"})
	wantAsked(2)
	f.now = f.now.Add(time.Second)
	c.wantReplies(row{"EXISTS k", ":0"}, row{"EXISTS k", ":0"})
	wantAsked(3)
	f.removals.Add(grant.Removal{AllTokens: true})
	c.wantReplies(row{"EXISTS k l", ":0"}, row{"EXISTS k l", ":0"})
	wantAsked(5)
	f.removals.Add(grant.Removal{Key: "other", AllTokens: true})
	f.removals.Add(grant.Removal{Key: "l", Token: 43})
	f.removals.Add(grant.Removal{Key: "k", Token: 42})
	c.wantReplies(row{"EXISTS k l", ":0"})
	wantAsked(6) // Only the token of k was among the revoked ones.

	f.removals.Add(grant.Removal{AllTokens: true})
	f.authorizeErr = errNoStore
	c.wantReplies(row{"EXISTS k", "-ERR nothing was done, try again later: store unavailable"})
	f.authorizeErr = nil
	c.wantReplies(row{"EXISTS k", ":0"})

	f.removals.Add(grant.Removal{AllTokens: true})
	f.tokens["k"] = "changed"
	c.wantReplies(row{"EXISTS k", noKey}, row{"EXISTS l", ":0"})
	f.removals.Add(grant.Removal{AllTokens: true})
	delete(f.tokens, "l")
	c.wantReplies(row{"EXISTS l", noAuth})
}

func TestOpenKeysPerConnectionAreLimited(t *testing.T) {
	t.Parallel()
	tokens := map[string]string{}
	for i := range 1025 {
		tokens[fmt.Sprint("k", i)] = "t"
	}
	c := newFakeNode().withTokens(tokens).connect(t, command.Trust{})
	for i := range 1024 {
		c.wantReplies(row{fmt.Sprintf("AUTH k%d t", i), "+OK"})
	}
	c.wantReplies(
		row{"AUTH k1024 t", "-ERR too many keys opened on this connection: use another one"},
		row{"AUTH k3 t", "+OK"},
		row{"EXISTS k0 k500 k1023", ":0"},
	)
}

func TestAdminsAuthenticateWithAPIKeys(t *testing.T) {
	t.Parallel()
	f := newFakeNode()
	f.secrets["ops"] = "s3cret"
	c := f.connect(t, command.Trust{Admin: true})
	c.wantReplies(
		row{"PING", noAuth},
		row{"HELLO 3", "-NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can " +
			"be used to authenticate the client and select the RESP protocol version at the same time"},
		row{"AUTH wrong", wrongPass},
		row{"AUTH dev s3cret", wrongPass},
		row{"AUTH ops s3cret", "+OK"},
		row{"PUBLISH k x", ":0"},
		row{"RESET", "+RESET"},
		row{"PING", noAuth},
		row{"AUTH s3cret", "+OK"},
		row{"PING", "+PONG"},
	)
	f.generation++
	c.wantReplies(row{"PING", noAuth}, row{"AUTH default s3cret", "+OK"}, row{"PING", "+PONG"})

	f.admin(t).wantReplies(row{"PING", "+PONG"}, row{"AUTH wrong", wrongPass}, row{"PING", "+PONG"}, row{"AUTH s3cret", "+OK"})
}

func TestAPIKeysAreCheckedAgainByHash(t *testing.T) {
	t.Parallel()
	f := newFakeNode()
	f.secrets["ops"] = "s3cret"
	f.APIKeyHash = func(name string, hash [sha256.Size]byte) bool { return sha256.Sum256([]byte(f.secrets[name])) == hash }
	c := f.connect(t, command.Trust{Admin: true})
	c.wantReplies(row{"AUTH ops s3cret", "+OK"})
	f.generation++
	c.wantReplies(row{"PING", "+PONG"})
	f.generation++
	f.secrets["ops"] = "changed"
	c.wantReplies(row{"PING", noAuth})
	if !c.session.Anonymous() {
		t.Error("an admin whose API key is no longer valid is not anonymous")
	}
}

// A subscriber sends no further commands, so its connection must be closed when its API key is
// removed.
func TestAdminsWithoutAPIKeyAreClosed(t *testing.T) {
	t.Parallel()
	f, clients := newFakeNode(), &fakeClients{}
	f.secrets["ops"], f.secrets["dev"] = "s3cret", "0ther"
	f.APIKeyHash = func(name string, hash [sha256.Size]byte) bool { return sha256.Sum256([]byte(f.secrets[name])) == hash }
	s := command.New(f.Config)
	s.SetClients(clients)
	var p0 *peer
	for i, c := range []struct {
		trust command.Trust
		auth  string
	}{
		{command.Trust{Admin: true}, "AUTH ops s3cret"},
		{command.Trust{Admin: true}, "AUTH dev 0ther"},
		{command.Trust{Admin: true}, "AUTH ops wrong"},
		// A program on this machine needs no API key. If it sends one anyway, it keeps its access
		// only while that API key is valid.
		{command.Trust{Admin: true, From: localCaller()}, "AUTH ops s3cret"},
		{command.Trust{}, "PING"},
	} {
		p := connect(t, f, s, int64(i), c.trust)
		p.send(c.auth)
		if i == 0 {
			p0 = p
		}
		clients.all = append(clients.all, command.Client{ID: int64(i), Session: p.session})
	}
	wantLeft := func(when string, want ...int64) {
		t.Helper()
		s.CloseRevoked(t.Context())
		var left []int64
		for _, c := range clients.all {
			left = append(left, c.ID)
		}
		if !slices.Equal(left, want) {
			t.Errorf("%s CloseRevoked left %v, want %v", when, left, want)
		}
	}
	wantLeft("while nothing has changed", 0, 1, 2, 3, 4)
	f.generation++
	wantLeft("with the same keys", 0, 1, 2, 3, 4)
	f.generation++
	f.secrets["ops"] = "changed"
	// Commands are refused even before the connection is closed.
	p0.wantReplies(row{"PING", noAuth})
	wantLeft("without one of the keys", 1, 2, 4)
}

// When local programs start to need an API key, their unauthenticated connections are closed, and
// new connections must authenticate.
func TestLocalProgramsMayNeedAnAPIKey(t *testing.T) {
	t.Parallel()
	f, clients, rule := newFakeNode(), &fakeClients{}, new(trust.Rule)
	f.secrets["ops"] = "s3cret"
	loopback := netip.MustParseAddr("127.0.0.1")
	from := rule.Classify(trust.Connection{Listener: loopback, Peer: loopback})
	s := command.New(f.Config)
	s.SetClients(clients)
	for i, first := range []string{"PING", "AUTH ops s3cret"} {
		p := connect(t, f, s, int64(i), command.Trust{Admin: true, From: from})
		p.send(first)
		clients.all = append(clients.all, command.Client{ID: int64(i), Session: p.session})
	}
	rule.SetPolicy(trust.KeyByDefault)
	connect(t, f, s, 3, command.Trust{Admin: true, From: from}).wantReplies(
		row{"PING", noAuth + " Send an API key with AUTH; local programs need none only with api_keys_on_loopback = false."})
	connect(t, f, s, 4, command.Trust{Admin: true}).wantReplies(row{"PING", noAuth})
	rule.SetPolicy(trust.KeyAlways)
	late := connect(t, f, s, 2, command.Trust{Admin: true, From: from})
	late.wantReplies(row{"PING", noAuth}, row{"AUTH ops s3cret", "+OK"}, row{"PING", "+PONG"}, row{"RESET", "+RESET"}, row{"PING", noAuth})
	if closed := s.CloseRevoked(t.Context()); closed != 1 || len(clients.all) != 1 || clients.all[0].ID != 1 {
		t.Errorf("%d connections are closed, and %v left, want the one without a key to be closed", closed, clients.all)
	}
}

func TestKeysAreChecked(t *testing.T) {
	t.Parallel()
	newFakeNode().admin(t).wantReplies(
		row{`EXISTS ""`, "-ERR bad key: empty"},
		row{"PUBLISH abcdefghijklmnopq x", "-ERR bad key: 17 bytes, max_key_bytes is 16"},
		row{`SUBSCRIBE a "b\n"`, "-ERR bad key: control character U+000A"},
		row{`TYPE "\xff"`, "-ERR bad key: not UTF-8"},
		row{`TYPE "\x7f"`, "-ERR bad key: control character U+007F"},
		row{`TYPE "é"`, "+none"},
		row{"PSUBSCRIBE abcdefghijklmnop*", "-ERR pattern of 17 bytes, max_key_bytes is 16"},
	)
}
