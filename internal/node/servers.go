package node

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"slices"
	"time"

	"gopush/internal/config"
	"gopush/internal/config/certs"
	"gopush/internal/gateway"
)

// httpServers holds the server of each socket, in the order of sockets.all, and then the servers
// for HTTP/2.
type httpServers []httpServer

// httpServer serves the HTTP requests on one address that the event loops do not handle.
type httpServer struct {
	*http.Server
	listener *gateway.Listener
	tls      *certs.Certificate // nil without TLS, and for HTTP/2
}

// Timeouts for HTTP peers. The headers of the first request are also subject to
// first_packet_timeout.
const (
	httpHeaderTimeout = 10 * time.Second
	httpReadTimeout   = 60 * time.Second  // for reading the headers and the body
	httpWriteTimeout  = 5 * time.Minute   // from the end of the headers to the end of the response
	httpIdleTimeout   = 120 * time.Second // for the peer to read a response sent by an event loop
)

func newHTTPServer(h http.Handler, cfg *config.Config, logger *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: httpHeaderTimeout,
		ReadTimeout:       httpReadTimeout,
		WriteTimeout:      httpWriteTimeout,
		IdleTimeout:       time.Duration(cfg.HTTPIdleTimeout),
		// Disable the limit of net/http. The gateway enforces max_head_bytes instead, which a
		// reload may change.
		MaxHeaderBytes: math.MaxInt32,
		ErrorLog:       slog.NewLogLogger(partLogger(logger, "http").Handler(), slog.LevelDebug),
	}
}

// serve serves requests until the server is shut down.
func (s httpServer) serve(log *slog.Logger) {
	if err := s.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		log.Error("HTTP ended", "addr", s.listener.Addr(), "err", err)
	}
}

// readCertificates reads the certificates of all addresses again, for useCertificates.
func (servers httpServers) readCertificates(cfg *config.Config) (all []*certs.Files, err error) {
	for i, addr := range slices.Concat(cfg.Public, cfg.Admin, cfg.Ops) {
		var id *certs.Files // nil without TLS
		if c := servers[i].tls; c != nil {
			if id, err = c.ReadFiles(addr); err != nil {
				return nil, err
			}
		}
		all = append(all, id)
	}
	return all, nil
}

// useCertificates replaces the certificates by those that readCertificates has returned.
func (servers httpServers) useCertificates(all []*certs.Files) {
	for i, s := range servers {
		if s.tls != nil {
			s.tls.Use(all[i])
		}
	}
}

// closeUntrusted closes connections whose certificate is not trusted any more.
func (servers httpServers) closeUntrusted(ctx context.Context, g *gateway.Gateway, log *slog.Logger) {
	for _, s := range servers {
		if !s.tls.ChecksClients() {
			continue
		}
		if closed := g.EndUntrusted(ctx, s.listener, s.tls.Current().Trusts); closed > 0 {
			log.Info("closed connections because tls_client_ca no longer trusts their certificate", "of", s.tls.Name, "connections", closed)
		}
	}
}
