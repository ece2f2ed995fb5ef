package node

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"gopush/internal/config"
	"gopush/internal/testkit"
)

func TestPanicOfAHandlerIsLoggedAsAnError(t *testing.T) {
	t.Parallel()
	for _, isHTTP2 := range []bool{false, true} {
		var log testkit.SyncBuffer
		s := httptest.NewUnstartedServer(nil)
		handler := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("as a bug would") })
		s.Config = newHTTPServer(handler, new(config.Config), slog.New(slog.NewTextHandler(&log, nil)))
		s.EnableHTTP2 = isHTTP2
		s.StartTLS()
		t.Cleanup(s.Close)

		s.Config.ErrorLog.Print("http: TLS handshake error, as any client can cause")
		if response, err := s.Client().Get(s.URL); err == nil {
			response.Body.Close()
			t.Fatalf("the response has the status %s, want an error", response.Status)
		}
		testkit.Eventually(t, "the panic is logged", func() bool { return strings.Contains(log.String(), "as a bug would") })
		if got := log.String(); !strings.Contains(got, "level=ERROR") || strings.Contains(got, "handshake") {
			t.Errorf("the log has %s, want only the panic, as an error", got)
		}
	}
}

func TestConsoleGetsTheURLForClients(t *testing.T) {
	t.Parallel()
	n := openNode(t, "--store=memory")
	if got, want := n.clientURL(), "http://"+n.Addrs().Public[0].String(); got != want {
		t.Errorf("the URL is %q, want %q", got, want)
	}

	n.sockets.addrs.Public = nil
	defer n.settings.cfg.Store(n.settings.config())

	withDomain := []config.Address{{ACME: "push.example.com"}}
	for _, tt := range []struct {
		cfg  config.Config
		want string
	}{
		{config.Config{}, ""},
		{config.Config{AdvertiseWS: []string{"edge.example.com:80"}}, "http://edge.example.com:80"},
		{config.Config{AdvertiseWS: []string{"edge.example.com:443"}, Public: withDomain}, "https://edge.example.com:443"},
	} {
		n.settings.cfg.Store(&tt.cfg)
		if got := n.clientURL(); got != tt.want {
			t.Errorf("with advertise_ws = %q, the URL is %q, want %q", tt.cfg.AdvertiseWS, got, tt.want)
		}
	}
}
