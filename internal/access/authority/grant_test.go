package authority_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/access/hooks"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// trustedSigner returns the signer of a token that n accepts.
func (n *node) trustedSigner(t *testing.T) message.Signer {
	t.Helper()
	secret := []byte("a secret of the test")
	if err := n.JWT.Replace(t.Context(), auth.JWTConfig{HMACSecret: secret}); err != nil {
		t.Fatal(err)
	}
	token, err := jwt.New(jwt.SigningMethodHS256).SignedString(secret)
	if err != nil {
		t.Fatal(err)
	}
	c, err := n.JWT.Connection(t.Context(), token)
	if err != nil {
		t.Fatal(err)
	}
	return c.Signer
}

func TestConsumerGroupsAreNotForVisitors(t *testing.T) {
	t.Parallel()
	registered := message.Credential{Kind: message.RegisteredToken}
	for _, tt := range []struct {
		class      namespace.Class
		isOpen     bool
		credential message.Credential
		want       error
	}{
		{namespace.Everybody, false, message.Credential{}, authority.ErrVisitor},
		{namespace.Everybody, false, registered, nil},
		{namespace.Everybody, true, message.Credential{}, nil},
		{namespace.Backend, false, message.Credential{}, authority.ErrVisitor},
		{namespace.Backend, true, message.Credential{}, authority.ErrAsk},
		{namespace.Nobody, false, message.Credential{}, auth.ErrNotAllowed},
	} {
		n := newNode(t, tt.class)
		n.access.OpenByDefault = tt.isOpen
		if _, err := n.Grant(grant.Request{Key: "room", Need: grant.Subscribe | grant.SharedGroups, Credential: tt.credential}); !errors.Is(err, tt.want) {
			t.Errorf("%+v: Grant = %v", tt, err)
		}
	}
}

func TestNodeForItsOwnMachineRefusesForwardedClientsWithoutACredential(t *testing.T) {
	t.Parallel()
	n, reported := newNode(t, namespace.Everybody), 0
	n.OnStranger = func() { reported++ }
	for name, tt := range map[string]struct {
		isLocalOnly bool
		request     grant.Request
		want        error
	}{
		"no credential":  {true, grant.Request{IsForwarded: true}, grant.ErrForwarded},
		"no proxy":       {true, grant.Request{}, nil},
		"a public node":  {false, grant.Request{IsForwarded: true}, nil},
		"a user":         {true, grant.Request{IsForwarded: true, Credential: n.userCredential()}, nil},
		"an app":         {true, grant.Request{IsForwarded: true, Rules: grant.Signed}, nil},
		"an ignored JWT": {true, grant.Request{IsForwarded: true, Credential: message.Credential{Signer: n.trustedSigner(t)}}, nil},
	} {
		n.access.IsLocalOnly = tt.isLocalOnly
		tt.request.Key, tt.request.Need = "room", grant.Subscribe
		if _, err := n.Grant(tt.request); !errors.Is(err, tt.want) {
			t.Errorf("%s: Grant = %v, want %v", name, err, tt.want)
		}
		if got, want := n.UsesToken(tt.request), tt.want != nil; got != want {
			t.Errorf("%s: UsesToken = %t, want %t", name, got, want)
		}
	}
	if reported != 1 {
		t.Errorf("OnStranger was called %d times, want once", reported)
	}

	if !newNode(t, namespace.Token).UsesToken(grant.Request{Key: "room"}) {
		t.Error("UsesToken = false for a key that needs a token")
	}
}

func TestRefusalPointsOutAJWTWithoutAUser(t *testing.T) {
	t.Parallel()
	signed := message.Credential{Signer: 1}
	for name, tt := range map[string]struct {
		class   namespace.Class
		request grant.Request
		want    bool
	}{
		"a connection token":   {namespace.Users, grant.Request{Key: "room", Signer: 1}, true},
		"a token for a key":    {namespace.Users, grant.Request{Key: "room", Credential: signed}, true},
		"a reserved key":       {namespace.Token, grant.Request{Key: "room#ann", Signer: 1}, true},
		"a key without users":  {namespace.Token, grant.Request{Key: "room", Signer: 1}, false},
		"no JWT":               {namespace.Users, grant.Request{Key: "room"}, false},
		"another user's token": {namespace.Users, grant.Request{Key: "room#ann", Signer: 1, Rules: grant.Connected, User: "bob"}, false},
	} {
		if err := newNode(t, tt.class).Refusal(tt.request, auth.Denied); errors.Is(err, auth.ErrAnonymousJWT) != tt.want {
			t.Errorf("%s: Refusal = %v, want the hint: %t", name, err, tt.want)
		}
	}
}

func TestOnlyResumingNeedsTheRightToResume(t *testing.T) {
	t.Parallel()
	n := newNode(t, namespace.Everybody)
	n.access.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{Subscribe: namespace.Everybody, History: namespace.Nobody})
	for need, want := range map[grant.Rights]error{grant.Subscribe: nil, grant.Subscribe | grant.Resume: auth.ErrResume} {
		if _, err := n.Grant(grant.Request{Key: "room", Need: need}); !errors.Is(err, want) {
			t.Errorf("Grant of the rights %b = %v, want %v", need, err, want)
		}
	}
}

func TestHookGetsTheUserOrTheUncheckedToken(t *testing.T) {
	t.Parallel()
	type question struct{ User, Token string }
	asked := make(chan question, 1)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q question
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		asked <- q
		io.WriteString(w, `{"result":{}}`)
	}))
	defer backend.Close()

	n, settings := newNode(t, namespace.Backend), hooks.Settings{Timeout: time.Minute}
	settings.URLs[hooks.Subscribe] = backend.URL
	n.Hooks = hooks.New(settings, nil)
	for want, credential := range map[question]message.Credential{{User: "ann"}: n.userCredential(), {Token: "text"}: {}} {
		if _, err := n.Resolve(t.Context(), grant.Request{Key: "room", Need: grant.Subscribe, Credential: credential}, authority.Question{Token: "text"}); err != nil {
			t.Fatalf("Resolve: %v", err)
		}
		if got := <-asked; got != want {
			t.Errorf("the hook gets %+v, want %+v", got, want)
		}
	}
}
