package authority_test

import (
	"errors"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
	"gopush/internal/store/memory"
)

// node is an Authority, together with everything that can end a client's access.
type node struct {
	authority.Authority
	now      time.Time
	access   *auth.Access
	tokens   *auth.Tokens
	isBanned bool
}

func newNode(t *testing.T, class namespace.Class) *node {
	t.Helper()
	n := &node{now: time.Now()}
	now := func() time.Time { return n.now }
	verifier, err := auth.NewJWT(auth.JWTConfig{Now: now})
	if err != nil {
		t.Fatal(err)
	}
	n.Authority = authority.Authority{
		Access: func() *auth.Access { return n.access }, JWT: verifier, Removals: new(grant.Removals),
		IsBanned: func(string, int64) bool { return n.isBanned },
	}
	store := memory.New(memory.Config{})
	t.Cleanup(func() { store.Close() })
	n.tokens = auth.NewTokens(store, now)
	n.tokens.Removals = n.Removals
	n.reload(class)
	return n
}

// reload gives the class all rights to read the key "room".
func (n *node) reload(class namespace.Class) {
	n.access = &auth.Access{Namespaces: namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "room", Subscribe: class, History: class})}
}

// userCredential returns a credential of the user "ann" that lasts for a minute.
func (n *node) userCredential() message.Credential {
	return n.JWT.ConnectionCredential(&auth.Connection{User: "ann", Expires: n.now.Add(time.Minute)})
}

func (n *node) mustGrant(t *testing.T, credential message.Credential) grant.Grant {
	t.Helper()
	g, err := n.Grant(grant.Request{Key: "room", Need: grant.History, Credential: credential, Since: n.Stamp()})
	if err != nil {
		t.Fatalf("Grant: %v", err)
	}
	return g
}

func TestReadReturnsNothingIfAccessEndsMeanwhile(t *testing.T) {
	t.Parallel()
	token := message.Credential{Kind: message.RegisteredToken, Hash: [32]byte{1}}
	for _, tt := range []struct {
		name  string
		class namespace.Class
		end   func(*node)
		want  error
	}{
		{"nothing", namespace.Users, func(*node) {}, nil},
		{"expiry", namespace.Users, func(n *node) { n.now = n.now.Add(time.Minute) }, auth.ErrExpired},
		{"ban", namespace.Users, func(n *node) { n.isBanned = true }, auth.ErrRevoked},
		{"removal", namespace.Users, func(n *node) { n.Removals.Add(grant.Removal{Key: "room", User: "ann"}) }, grant.ErrRemoved},
		{"kick", namespace.Users, func(n *node) { n.Removals.Add(grant.Removal{Key: "room", AllUsers: true}) }, grant.ErrRemoved},
		{"reload to nobody", namespace.Users, func(n *node) { n.reload(namespace.Nobody) }, auth.ErrNotAllowed},
		{"reload to a hook", namespace.Users, func(n *node) { n.reload(namespace.Backend) }, message.ErrToken},
		{"reload from a hook to tokens", namespace.Backend, func(n *node) { n.reload(namespace.Token) }, message.ErrToken},
		{"reload from a hook to users", namespace.Backend, func(n *node) { n.reload(namespace.Users) }, nil},
		{"expiry of the user of a hook", namespace.Backend, func(n *node) { n.now = n.now.Add(time.Minute) }, auth.ErrExpired},
		{"revocation of the token", namespace.Token, func(n *node) { n.tokens.Forget("room", token.Tag()) }, grant.ErrRemoved},
		{"revocation of all tokens", namespace.Token, func(n *node) { n.tokens.Forget("room") }, grant.ErrRemoved},
		{"missed revocations", namespace.Token, func(n *node) { n.tokens.ForgetAll() }, grant.ErrRemoved},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNode(t, tt.class)
			g := n.mustGrant(t, map[namespace.Class]message.Credential{
				namespace.Users: n.userCredential(), namespace.Backend: n.JWT.AnswerCredential(n.userCredential(), time.Time{}), namespace.Token: token,
			}[tt.class])
			got, err := grant.Use(g, grant.History, func(key string) (string, error) {
				tt.end(n)
				return key, nil
			})
			if !errors.Is(err, tt.want) || (got == "room") != (tt.want == nil) {
				t.Errorf("the read returns %q and %v, want the error %v", got, err, tt.want)
			}
		})
	}
}

func TestRequiringTokensEndsTheAnswersForClientsWithoutOne(t *testing.T) {
	t.Parallel()
	n := newNode(t, namespace.Backend)
	known := n.mustGrant(t, n.JWT.AnswerCredential(n.userCredential(), time.Time{}))
	unknown := n.mustGrant(t, n.JWT.AnswerCredential(message.Credential{}, time.Time{}))
	n.access.RequiresTokens = true
	if err := known.Check(grant.History); err != nil {
		t.Errorf("a client with a credential is refused: %v", err)
	}
	if err := unknown.Check(grant.History); !errors.Is(err, message.ErrToken) {
		t.Errorf("for a client without a credential, Check returns %v, want a refusal", err)
	}
}

func TestGrantHasOnlyTheRightsThatWereRequested(t *testing.T) {
	t.Parallel()
	n := newNode(t, namespace.Everybody)
	for name, g := range map[string]grant.Grant{"the zero value": {}, "a grant for the history": n.mustGrant(t, n.userCredential())} {
		_, err := grant.Use(g, grant.Subscribe, func(string) (int, error) {
			t.Errorf("%s allows subscribing", name)
			return 0, nil
		})
		if !errors.Is(err, message.ErrToken) {
			t.Errorf("with %s, Use returns %v, want a refusal", name, err)
		}
	}
}

func TestWaitingDoesNotLengthenASubscription(t *testing.T) {
	t.Parallel()
	n := newNode(t, namespace.Users)
	credential := n.userCredential()
	n.now = n.now.Add(50 * time.Second)
	if left := n.mustGrant(t, credential).Credential().RecheckIn; left <= 0 || left > 10*time.Second {
		t.Errorf("the credential is checked again in %v, want within the 10s that it has left", left)
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	n := newNode(t, namespace.Users)
	g := n.mustGrant(t, n.userCredential())
	if got := testing.AllocsPerRun(100, func() { _ = g.Check(grant.History) }); got != 0 {
		t.Errorf("Check makes %v allocations, want 0", got)
	}
}

func TestRemovalConcernsOnlyItsClients(t *testing.T) {
	t.Parallel()
	n := newNode(t, namespace.Everybody)
	user, anonymous := n.mustGrant(t, n.userCredential()), n.mustGrant(t, message.Credential{})
	n.tokens.Forget("room")
	if err := user.Check(grant.History); err != nil {
		t.Errorf("the revocation of the key's tokens refuses a user who has none: %v", err)
	}

	n.Removals.Add(grant.Removal{User: "ann"})
	if !authority.MayBeRevoked(n, user.Request()) || authority.MayBeRevoked(n, anonymous.Request()) {
		t.Error("the removal of a user from all keys must concern that user, and no anonymous client")
	}

	forAnn := grant.OnBehalfOf("ann", "room", n.Removals)
	n.Removals.Add(grant.Removal{Key: "room", AllUsers: true})
	if err := forAnn.Check(grant.History); err != grant.ErrRemoved {
		t.Errorf("a backend that acts for a removed user gets %v, want ErrRemoved", err)
	}
	if _, err := n.Grant(grant.ForBackend("room").Request()); err != nil {
		t.Errorf("a backend is refused: %v", err)
	}
	if err := (grant.Grant{}).Check(0); err == nil {
		t.Error("the zero value counts as a grant")
	}
}

func TestWithdrawnSignerGetsNoGrant(t *testing.T) {
	t.Parallel()
	n, signed := newNode(t, namespace.Everybody), message.Credential{Kind: message.KeyJWT, Signer: 7, Bearer: &message.Bearer{}}
	for name, r := range map[string]grant.Request{
		"a connection":     {Signer: 7},
		"a token":          {Credential: signed},
		"an ignored token": {Credential: auth.OnlyBearer(signed)},
		"a hook's answer":  {Credential: n.JWT.AnswerCredential(signed, time.Time{})},
	} {
		if _, err := n.Grant(r); err != auth.ErrWithdrawn || !authority.MayBeRevoked(n, r) {
			t.Errorf("the signer of %s is withdrawn, but Grant returns %v", name, err)
		}
	}
}

func TestAnswerOfAHookEndsWithTheEarlierExpiry(t *testing.T) {
	t.Parallel()
	n := newNode(t, namespace.Backend)
	for _, tt := range []struct{ sent, answered, want int64 }{{0, 9, 9}, {5, 9, 5}, {9, 5, 5}} {
		sent := message.Credential{Kind: message.BareHookAnswer, Expires: tt.sent}
		if got := n.JWT.AnswerCredential(sent, time.Unix(tt.answered, 0)); got.Expires != tt.want || got.Kind != sent.Kind {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}
