package command_test

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/access/hooks"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
	"gopush/internal/protocol/redis/command"
)

// A guardedNode has the namespaces "open:", "users:", "token:" and "hook:". It implements
// command.Guard with a real authority.
type guardedNode struct {
	*fakeNode
	*authority.Authority
	credentials map[string]message.Credential // by token; a connection token begins with "@"
	hookErr     error
	events      []string // calls of the hook, and reported refusals
}

func newGuardedNode(t *testing.T) *guardedNode {
	t.Parallel()
	ann := &message.Bearer{User: "ann", Keys: []string{"token:listed"}}
	n := &guardedNode{fakeNode: newFakeNode(), credentials: map[string]message.Credential{
		"@ann":    {Kind: message.ConnectionToken, Bearer: ann, RecheckIn: 10 * time.Second},
		"secret":  {Kind: message.KeyJWT},
		"session": {},
	}}
	verifier, err := auth.NewJWT(auth.JWTConfig{})
	if err != nil {
		t.Fatal(err)
	}
	access := &auth.Access{Namespaces: namespace.New(namespace.Defaults{},
		namespace.Namespace{Prefix: "open:", Subscribe: namespace.Everybody},
		namespace.Namespace{Prefix: "open:live", History: namespace.Nobody, Presence: namespace.Nobody},
		namespace.Namespace{Prefix: "users:", Subscribe: namespace.Users},
		namespace.Namespace{Prefix: "token:", Subscribe: namespace.Token},
		namespace.Namespace{Prefix: "token:log", History: namespace.Everybody},
		namespace.Namespace{Prefix: "hook:", Subscribe: namespace.Backend},
	)}
	n.Authority = &authority.Authority{
		Access: func() *auth.Access { return access }, JWT: verifier, Removals: &n.removals, IsBanned: func(string, int64) bool { return false },
	}

	n.Guard, n.Issuer, n.Authorize, n.Groups = n, n.Authority, n.authorize, &removingGroups{}
	n.Refused = func(key, _ string, _ error) { n.events = append(n.events, "refused "+key) }
	return n
}

func (n *guardedNode) authorize(_ context.Context, _, token string) (message.Credential, error) {
	credential, isKnown := n.credentials[token]
	if n.authorizeErr != nil || !isKnown {
		return message.Credential{}, cmp.Or(n.authorizeErr, message.ErrToken)
	}
	return credential, nil
}

func (*guardedNode) NeedsTokens() bool                   { return true }
func (n *guardedNode) IsDefault(key string) bool         { return n.Access().IsDefault(key) }
func (*guardedNode) ChecksToken(_, _ string) bool        { return true }
func (*guardedNode) IsConnectionToken(token string) bool { return token[0] == '@' }

func (n *guardedNode) Ask(_ context.Context, r grant.Request, q authority.Question) (grant.Grant, hooks.Subscribed, error) {
	n.events = append(n.events, strings.TrimSpace("asked "+q.Token))
	if n.hookErr != nil {
		return grant.Grant{}, hooks.Subscribed{}, n.hookErr
	}
	r.Credential = n.JWT.AnswerCredential(r.Credential, time.Time{})
	g, err := n.Grant(r)
	return g, hooks.Subscribed{}, err
}

// expect sends a command, and checks the first word of its reply and the events that it causes.
func (n *guardedNode) expect(c *peer, line, want string) {
	c.t.Helper()
	n.events = nil
	word := strings.Fields(c.send(line) + " closed")[0]
	if got := strings.Join(append([]string{word}, n.events...), ", "); got != want {
		c.t.Errorf("%.40s: got %q, want %q", line, got, want)
	}
}

func TestEachCommandNeedsItsRights(t *testing.T) {
	n := newGuardedNode(t)
	c := n.connect(t, command.Trust{})
	for _, step := range [][2]string{
		{"EXISTS open:1 k", "-NOAUTH"},
		{"UNSUBSCRIBE open:1", "-NOAUTH"},
		{"AUTH hook:1 session", "+OK"},
		{"PING", "-NOAUTH"},
		{"EXISTS token:log", ":0"},
		{"PING", "+PONG"},
		{"EXISTS open:live", "-NOPERM"},
		{"SUBSCRIBE k", "-NOPERM"},
		{"PUBSUB NUMSUB open:live", "-NOPERM, refused open:live"},
		{"XREAD STREAMS token:log 0", "-NOPERM, refused token:log"},
		{"XACK token:log g 1", "-NOPERM, refused token:log"},
		{"XGROUP CREATE token:log g 0", "-NOPERM, refused token:log"},
		{"AUTH users:1 secret", "+OK"},
		{"AUTH k secret", "+OK"},
		{"AUTH @ann", "+OK"},
		{"EXISTS users:1 k token:listed", ":0"},
		{"EXISTS token:1", "-NOPERM"},
		{"SUBSCRIBE open:live token:listed", "*3"},
	} {
		n.expect(c, step[0], step[1])
	}
}

func TestAnswerOfTheHookLastsAsLongAsItsBasis(t *testing.T) {
	n := newGuardedNode(t)
	c := n.connect(t, command.Trust{})
	n.expect(c, "AUTH hook:1 session", "+OK")
	n.expect(c, "AUTH @ann", "+OK")
	n.hookErr = hooks.ErrFailed
	n.expect(c, "EXISTS hook:1", "-TRYAGAIN, asked session, refused hook:1")
	n.hookErr = nil
	n.expect(c, "EXISTS hook:1", ":0, asked session")
	n.now = n.now.Add(time.Hour)
	n.expect(c, "EXISTS hook:1", ":0")

	n.removals.Add(grant.Removal{Key: "hook:1", User: "ann"})
	if _, ok := c.server.RenewGrant(c.session, "ann", "hook:1"); ok {
		t.Error("an answer from before a removal renews a subscription")
	}
	n.expect(c, "EXISTS hook:1", ":0, asked session")

	n.now, n.authorizeErr = n.now.Add(time.Hour), errNoStore
	n.expect(c, "EXISTS hook:1", "-ERR")
	n.authorizeErr, n.hookErr = message.ErrToken, message.ErrToken
	n.expect(c, "EXISTS hook:1", "-NOPERM, asked, refused hook:1")
	n.expect(c, "EXISTS"+strings.Repeat(" hook:2", 1025), "-ERR")
}

// overtakenIssuer removes the anonymous clients just before it decides.
type overtakenIssuer struct{ *authority.Authority }

func (i overtakenIssuer) Grant(r grant.Request) (grant.Grant, error) {
	i.Removals.Add(grant.Removal{})
	return i.Authority.Grant(r)
}

func TestRemovalDuringACommandClosesTheConnection(t *testing.T) {
	n := newGuardedNode(t)
	n.Issuer = overtakenIssuer{n.Authority}
	n.expect(n.connect(t, command.Trust{}), "EXISTS open:1", "closed")
}

func TestSubscriptionIsRenewedWithTheTimeThatItsTokenHasLeft(t *testing.T) {
	n := newGuardedNode(t)
	c := n.connect(t, command.Trust{})
	n.expect(c, "AUTH @ann", "+OK")
	n.expect(c, "AUTH open:1 session", "+OK")
	n.now = n.now.Add(3 * time.Second)
	if g, ok := c.server.RenewGrant(c.session, "ann", "open:1"); !ok || g.Credential().RecheckIn != 7*time.Second {
		t.Errorf("RenewGrant = %+v, %t, want the connection token for 7s", g.Credential(), ok)
	}
}

func TestWithoutNamespacesOnlyAnOpenedKeyIsRenewed(t *testing.T) {
	t.Parallel()
	c, admin := newFakeNode().withTokens(map[string]string{"k": "secret"}).connect(t, command.Trust{}), newFakeNode().admin(t)
	c.wantReplies(row{"AUTH k secret", "+OK"})
	for key, want := range map[string]bool{"k": true, "other": false} {
		if _, ok := c.server.RenewGrant(c.session, "", key); ok != want || !admin.server.MaySubscribe(admin.session, key) {
			t.Errorf("RenewGrant(%q) reports %t, want %t, and access for an admin", key, ok, want)
		}
	}
}
