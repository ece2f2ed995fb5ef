package trust_test

import (
	"net/http"
	"net/netip"
	"testing"

	"gopush/internal/base/trust"
)

var (
	loopback = netip.MustParseAddr("127.0.0.1")
	remote   = netip.MustParseAddr("203.0.113.7")
)

func TestOnlyUnforwardedLoopbackPeerIsLocal(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		from trust.Connection
		want bool
	}{
		{"loopback", trust.Connection{Listener: loopback, Peer: netip.MustParseAddr("127.9.9.9")}, true},
		{"IPv6", trust.Connection{Listener: netip.IPv6Loopback(), Peer: netip.IPv6Loopback()}, true},
		{"IPv4 in IPv6", trust.Connection{Listener: netip.MustParseAddr("::ffff:127.0.0.1"), Peer: netip.MustParseAddr("::ffff:127.0.0.1")}, true},
		{"forwarded", trust.Connection{Listener: loopback, Peer: loopback, Forwarded: true}, false},
		{"a remote peer", trust.Connection{Listener: loopback, Peer: remote}, false},
		{"a listener on all addresses", trust.Connection{Listener: netip.IPv4Unspecified(), Peer: loopback}, false},
		{"nothing known", trust.Connection{}, false},
	} {
		rule := new(trust.Rule)
		c := rule.Classify(tt.from)
		if c.IsLocal() != tt.want || c.NeedsKey() == tt.want {
			t.Errorf("%s: local %v, needs an API key %v, want local %v", tt.name, c.IsLocal(), c.NeedsKey(), tt.want)
		}
		rule.SetPolicy(trust.KeyAlways)
		if !c.NeedsKey() || c.IsLocal() != tt.want {
			t.Errorf("%s, when local programs need an API key: local %v, needs an API key %v", tt.name, c.IsLocal(), c.NeedsKey())
		}
	}
	if !(trust.Caller{}).NeedsKey() {
		t.Error("the zero Caller needs no API key")
	}
}

func TestForwardedRequestIsNotLocal(t *testing.T) {
	t.Parallel()
	c := new(trust.Rule).Classify(trust.Connection{Listener: loopback, Peer: loopback})
	for field, want := range map[string]bool{
		"Accept": true, "X-Request-Id": true, "Traceparent": true,
		"Via": false, "Forwarded": false, "X-Forwarded-For": false, "X-Forwarded-Proto": false, "X-Forwarded-Host": false, "X-Real-Ip": false, "Cdn-Loop": false,
	} {
		if got := c.ForRequest(http.Header{field: {"127.0.0.1"}}).IsLocal(); got != want {
			t.Errorf("with %s a request is local: %v, want %v", field, got, want)
		}
	}
}

// The status report names the first refusal, unless the operator has chosen the policy.
func TestOnlyTheDefaultPolicyReportsItsFirstRefusal(t *testing.T) {
	t.Parallel()
	rule := new(trust.Rule)
	local := rule.Classify(trust.Connection{Listener: loopback, Peer: loopback})
	rule.SetPolicy(trust.KeyAlways)
	local.NoteRefusal("chosen")

	rule.SetPolicy(trust.KeyByDefault)
	rule.Classify(trust.Connection{Listener: loopback, Peer: remote}).NoteRefusal("remote")
	local.NoteRefusal("first")
	local.NoteRefusal("second")
	if got := rule.FirstRefusal(); got == nil || got.Request != "first" {
		t.Errorf("FirstRefusal() = %v, want the first local one under the default policy", got)
	}

	rule.SetPolicy(trust.KeyAlways)
	if got := rule.FirstRefusal(); got != nil {
		t.Errorf("after the operator has chosen a policy, FirstRefusal() = %v, want nil", got)
	}
}

func TestPagesAllowOnlyPermittedOrigins(t *testing.T) {
	t.Parallel()
	local := new(trust.Rule).Classify(trust.Connection{Listener: loopback, Peer: loopback})
	site := "https://site.example"
	for _, tt := range []struct {
		name   string
		pages  trust.OriginPolicy
		from   trust.Caller
		origin string
		want   bool
	}{
		{"a web site, guarded", trust.OriginPolicy{BlockRemoteSites: true}, local, site, false},
		{"a web site whose name begins with localhost", trust.OriginPolicy{BlockRemoteSites: true}, local, "http://localhost.evil.example", false},
		{"a web site in the network", trust.OriginPolicy{BlockRemoteSites: true}, local, "http://192.168.1.1", false},
		{"an invalid origin", trust.OriginPolicy{BlockRemoteSites: true}, local, "http://%zz", false},
		{"a web site behind a proxy", trust.OriginPolicy{BlockRemoteSites: true}, trust.Caller{}, site, true},
		{"a web site, where subscribers need tokens", trust.OriginPolicy{}, local, site, true},
		{"a development server", trust.OriginPolicy{BlockRemoteSites: true}, local, "http://localhost:3000", true},
		{"a development server by IP address", trust.OriginPolicy{BlockRemoteSites: true}, local, "http://127.0.0.1:8080", true},
		{"a development server by IPv6 address", trust.OriginPolicy{BlockRemoteSites: true}, local, "https://[::1]:8443", true},
		{"a development server at 0.0.0.0", trust.OriginPolicy{BlockRemoteSites: true}, local, "http://0.0.0.0:8000", true},
		{"a subdomain of localhost", trust.OriginPolicy{BlockRemoteSites: true}, local, "http://shop.localhost:3000", true},
		{"a file, or any site's sandboxed frame", trust.OriginPolicy{BlockRemoteSites: true}, local, "null", false},
		{"a file in an older browser", trust.OriginPolicy{BlockRemoteSites: true}, local, "file://", true},
		{"an app that shows its own pages", trust.OriginPolicy{BlockRemoteSites: true}, local, "capacitor://localhost", true},
		{"an allowed web site", trust.OriginPolicy{Allowed: []string{site}, BlockRemoteSites: true}, local, site, true},
		{"a development server that is not listed", trust.OriginPolicy{Allowed: []string{site}, BlockRemoteSites: true}, local, "http://localhost:3000", false},
		{"a file that is not listed", trust.OriginPolicy{Allowed: []string{site}, BlockRemoteSites: true}, local, "null", false},
		{"another web site behind a proxy", trust.OriginPolicy{Allowed: []string{site}}, trust.Caller{}, "https://other.example", false},
	} {
		if got := tt.pages.Allow(tt.origin, tt.from); got != tt.want {
			t.Errorf("%s: %s may read: %v, want %v", tt.name, tt.origin, got, tt.want)
		}
	}
}
