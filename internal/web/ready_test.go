package web_test

import (
	"errors"
	"testing"

	"gopush/internal/web"
)

// A problem of this node makes it unready. A problem of a shared dependency is reported, but the
// node stays ready.
func TestLivezAndReadyz(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	var disk, ring, registry error
	n.ReadyChecks = []web.Check{{Name: "store", Err: func() error { return disk }}, {Name: "ring", Err: func() error { return ring }}}
	n.SharedChecks = []web.Check{{Name: "registry", Err: func() error { return registry }}}
	h := loopback.ops(n.Config)
	want := func(when string, status int, body, quiet string) {
		t.Helper()
		wantResponse(t, doRequest(h, "GET", "/readyz", ""), "GET /readyz "+when, status, body)
		wantResponse(t, doRequest(h, "GET", "/readyz?quiet", ""), "GET /readyz?quiet "+when, status, quiet)
		if w := doRequest(h, "HEAD", "/readyz", ""); w.Code != status {
			t.Errorf("HEAD /readyz %s = %d, want %d", when, w.Code, status)
		}
	}
	want("when all is well", 200, "ok\n", "ok\n")
	registry = errors.Join(errors.New("lookup zk: no such host"), errors.New("timeout"))
	want("with a shared problem", 200, "ok\nregistry: lookup zk: no such host; timeout\n", "ok\n")
	registry = errors.New("2 mistakes:\n  a\n  b")
	want("with a list", 200, "ok\nregistry: 2 mistakes: a; b\n", "ok\n")
	registry = errors.Join(errors.New("lookup zk: no such host"), errors.New("timeout"))
	disk = errors.New("100 bytes free, min_free_bytes is 200")
	want("with a full disk", 503, "store: 100 bytes free, min_free_bytes is 200\nregistry: lookup zk: no such host; timeout\n", "not ready\n")
	registry, ring = nil, errors.New("gone")
	want("with two reasons", 503, "store: 100 bytes free, min_free_bytes is 200\nring: gone\n", "not ready\n")
	wantResponse(t, doRequest(h, "GET", "/livez", ""), "GET /livez", 200, "ok\n")
}

// Anyone may ask whether a node is ready. The reasons may contain addresses, so only callers with
// access to the other ops paths get them.
func TestReadyzHidesReasonsWithoutAccess(t *testing.T) {
	t.Parallel()
	n := newFakeNode().withAPIKey()
	n.SharedChecks = []web.Check{{Name: "store", Err: func() error { return errors.New("dial 10.0.0.5:6379: refused") }}}
	const hidden, detailed = "ok\nstore: failing; ask with an API key for the reason\n", "ok\nstore: dial 10.0.0.5:6379: refused\n"
	for _, tt := range []struct {
		at     listenerAddress
		header string
		want   string
	}{
		{nonLoopback, "", hidden},
		{nonLoopback, "X-API-Key: wrong", hidden},
		{nonLoopback, "X-API-Key: s3cret", detailed},
		{loopback, "", detailed},
		{loopback, "X-Forwarded-For: 127.0.0.1", hidden},
		{loopback, "Origin: https://evil.example", hidden},
	} {
		wantResponse(t, doRequest(tt.at.ops(n.Config), "GET", "/readyz", "", tt.header), "GET /readyz with "+tt.header, 200, tt.want)
	}
}
