package node

import (
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"gopush/internal/gateway"
	"gopush/internal/trust"
	"gopush/internal/web"
)

// Timeouts for HTTP peers. The headers of the first request are also subject to
// first_packet_timeout.
const (
	httpHeadTimeout  = 10 * time.Second
	httpReadTimeout  = 60 * time.Second  // for reading the headers and the body
	httpWriteTimeout = 5 * time.Minute   // from the end of the headers to the end of the response
	httpIdleTimeout  = 120 * time.Second // for the peer to read a response sent by an event loop
)

// listen sets up the protocols and the HTTP server for each bound socket.
func (n *Node) listen() error {
	shared := n.webConfig()
	stopBackups := n.serveBackups(&shared)
	for _, s := range n.sockets {
		if err := n.listenOn(s, shared); err != nil {
			return err
		}
	}
	for _, s := range n.http {
		s.RegisterOnShutdown(stopBackups)
		s.RegisterOnShutdown(n.admin.EndStreams)
	}
	return nil
}

func (n *Node) listenOn(s socket, shared web.Config) error {
	cert, err := loadCertificate(fmt.Sprintf("%v %v", s.kind, s.Addr()), s.addr, n.cfg.Load().TLSMinVersion)
	if err != nil {
		return err
	}
	n.addCertificate(cert)
	ln, err := n.gateway.ListenOn(s.kind, s.Listener, cert.config())
	if err != nil {
		return fmt.Errorf("serve %s (%v): %w", s.addr.HostPort, s.kind, err)
	}
	if s.addr.Loopback() {
		ln.TrustLocal(&n.trust)
	}
	n.serveProtocols(ln, s.kind)
	shared.Subscribe = ln.WebSocket(subscriberPath)
	shared.OriginRefused = n.gateway.LogRefusedOrigin
	server := n.newHTTPServer(cert.requireTrusted(n.handler(ln, s.kind, shared)))
	shared.Metrics.CountHeads(server)
	cert.remember(server)
	n.http = append(n.http, httpServer{listener: ln, tls: cert, Server: server})
	return nil
}

func (n *Node) newHTTPServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: httpHeadTimeout,
		ReadTimeout:       httpReadTimeout,
		WriteTimeout:      httpWriteTimeout,
		IdleTimeout:       time.Duration(n.cfg.Load().HTTPIdleTimeout),
		// The gateway enforces max_head_bytes, which a reload may change.
		MaxHeaderBytes: math.MaxInt32,
		ErrorLog:       slog.NewLogLogger(log(n.log, "http").Handler(), slog.LevelDebug),
	}
}

func (n *Node) handler(ln *gateway.Listener, kind gateway.Kind, cfg web.Config) http.Handler {
	switch kind {
	case gateway.Admin:
		cfg.Routes = n.adminRoutes(ln)
		admin := web.Admin(cfg)
		n.servePushes(ln, admin)
		if c := n.cfg.Load(); c.Console == "on" {
			admin.ServeConsole(web.ConsoleSettings{Clients: n.clientsURL, NeedsToken: c.Auth == "token"})
		}
		return admin
	case gateway.Ops:
		return web.Ops(cfg)
	}
	cfg.Streams = n.publicStreams(ln)
	return web.Public(cfg)
}

func (n *Node) webConfig() web.Config {
	return web.Config{
		Keys: n.keys, Excerpts: n.batches(), Settings: n.settings.Load, Tokens: n.tokens, Addresses: n.addresses, Record: n.record, Beside: n.beside(),
		Ready: n.conditions(), Shared: n.sharedConditions(), Stats: stats{n}, Started: n.started, Now: n.faults.now(), Level: n.level,
		Exposition: promhttp.HandlerFor(n.metrics, promhttp.HandlerOpts{}),
		Bodies:     web.NewBodies(maxMemory(n.cfg.Load()) / bodiesShare), Metrics: web.NewMetrics(n.metrics), Log: log(n.log, "web"),
	}
}

// addresses returns the addresses that /1/server/get gives to clients of protocol p for key.
func (n *Node) addresses(key string, p web.Protocol) []string {
	if n.cluster != nil {
		return n.ownersAddresses(key, p)
	}
	cfg := n.cfg.Load()
	if p == web.WebSocket {
		return n.clientAddresses(cfg.AdvertiseWS)
	}
	return n.clientAddresses(cfg.AdvertiseTCP)
}

// clientAddresses returns the advertised addresses or, if there are none, those of the public
// listeners.
func (n *Node) clientAddresses(advertised []string) []string {
	if len(advertised) > 0 {
		return advertised
	}
	return texts(n.addrs.Public)
}

// clientsURL returns the base URL for clients, which the console needs.
func (n *Node) clientsURL() string {
	cfg := n.cfg.Load()
	addrs := n.clientAddresses(cfg.AdvertiseWS)
	if len(addrs) == 0 {
		return ""
	}
	if len(cfg.Public) > 0 && cfg.Public[0].TLS() {
		return "https://" + addrs[0]
	}
	return "http://" + addrs[0]
}

func texts(addrs []net.Addr) []string {
	all := make([]string, len(addrs))
	for i, a := range addrs {
		all[i] = a.String()
	}
	return all
}

// allowsOrigin reports whether a web page from origin may subscribe.
func (n *Node) allowsOrigin(origin string, from trust.Caller) bool {
	pages := n.settings.Load().Pages
	if pages.Allow(origin, from) {
		return true
	}
	if len(pages.Allowed) == 0 {
		n.pageRefused.Do(func() {
			log(n.log, "web").Warn("a page of a web site may not read this loopback node, where auth = none; if it is yours, add it to allowed_origins", "origin", origin)
		})
	}
	return false
}
