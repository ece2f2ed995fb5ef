// Package certs reads the TLS certificates that the settings name.
//
// It polls the files and rereads them when they change, so a renewal tool need not notify the node.
// If the new files are invalid, the previous certificate stays in use. Established TLS sessions
// continue.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/filewatch"
	"gopush/internal/config"
)

// A warning is logged when a certificate that expires within expiryWarningPeriod is read.
const expiryWarningPeriod = 7 * 24 * time.Hour

// Certificate is a reloadable TLS certificate, with the CAs for verifying peers. It belongs to one
// listener, or to the node's outgoing links.
type Certificate struct {
	Name       string // the listener address or setting that uses it, for log messages
	minVersion uint16 // minimum TLS version
	options    Options
	current    atomic.Pointer[Files]
	reloadErr  atomic.Pointer[error] // why the changed files cannot be used, or nil

	mu    sync.Mutex
	watch filewatch.Watch // guarded by mu
}

// Files is the parsed content of a certificate's files. It is immutable.
type Files struct {
	addr    config.Address  // names the files
	watch   filewatch.Watch // started just before the files were read
	pair    tls.Certificate
	expires time.Time
	config  *tls.Config // server configuration that uses pair
}

// Options says how a listener uses TLS.
type Options struct {
	MinVersion string // "1.3", or anything else for 1.2
	HTTP2      bool   // offer HTTP/2
	Source     Source // if not nil, it replaces the certificate files
	// PrefersHTTP1 reports whether only clients without HTTP/1.1 should get HTTP/2 now. It may be
	// nil.
	PrefersHTTP1 func() bool
}

// Load reads the certificate files of addr. It returns nil if addr does not use TLS. The
// name identifies the certificate in log messages.
func Load(name string, addr config.Address, minVersion string) (*Certificate, error) {
	return LoadWith(name, addr, Options{MinVersion: minVersion})
}

// LoadWith is like Load, with more options.
func LoadWith(name string, addr config.Address, options Options) (*Certificate, error) {
	if !addr.TLS() {
		return nil, nil
	}
	c := &Certificate{Name: name, minVersion: tls.VersionTLS12, options: options}
	if options.MinVersion == "1.3" {
		c.minVersion = tls.VersionTLS13
	}
	loaded, err := c.ReadFiles(addr)
	if err != nil {
		return nil, err
	}
	c.Use(loaded)
	return c, nil
}

// Use makes c serve the certificate and CAs in the given files from now on.
func (c *Certificate) Use(loaded *Files) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.Store(loaded)
	c.reloadErr.Store(nil)
	c.watch = loaded.watch
}

// ReadFiles reads and parses the certificate files of addr, for Use.
func (c *Certificate) ReadFiles(addr config.Address) (*Files, error) {
	watch := filewatch.Start(addr.TLSCert, addr.TLSKey, addr.ClientCA)
	loaded := &Files{addr: addr, watch: watch}
	loaded.config = &tls.Config{
		MinVersion: c.minVersion, NextProtos: []string{"http/1.1"},
		// Use full-size TLS records from the start. Small records would not reduce latency, because
		// a client can only use a whole message.
		DynamicRecordSizingDisabled: true,
	}
	if c.options.HTTP2 {
		loaded.config.NextProtos = []string{"h2", "http/1.1"}
	}
	if c.options.Source != nil {
		loaded.config.GetCertificate = c.issued
		return loaded, nil
	}
	pair, err := config.LoadPair(addr.TLSCert, addr.TLSKey)
	if err != nil {
		return nil, fmt.Errorf("certificate of %s: %w", c.Name, err)
	}
	loaded.pair, loaded.expires, loaded.config.Certificates = pair, pair.Leaf.NotAfter, []tls.Certificate{pair}
	if addr.ClientCA == "" {
		return loaded, nil
	}
	if loaded.config.ClientCAs, err = config.LoadCAs(addr.ClientCA); err != nil {
		return nil, fmt.Errorf("tls_client_ca of %s: %w", c.Name, err)
	}
	loaded.config.ClientAuth = tls.RequireAndVerifyClientCert
	// Disable session resumption, so that every connection is verified against the current CAs.
	loaded.config.SessionTicketsDisabled = true
	return loaded, nil
}

// ServerConfig returns a TLS server configuration that always uses the most recently loaded files
// of c, or nil if c is nil. The session ticket keys belong to the returned configuration, and
// crypto/tls creates and rotates them.
func (c *Certificate) ServerConfig() *tls.Config {
	if c == nil {
		return nil
	}
	return &tls.Config{MinVersion: c.minVersion, GetConfigForClient: c.configFor}
}

// reloadIfChanged rereads the files of c if they have changed, and reports whether the certificate
// was replaced.
func (c *Certificate) reloadIfChanged(log *slog.Logger) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	loaded := c.current.Load()
	if !c.watch.Poll() {
		return false
	}
	next, err := c.ReadFiles(loaded.addr)
	if err != nil {
		c.reloadErr.Store(&err)
		log.Error("a certificate has changed and cannot be used; the previous certificate stays in use", "of", c.Name, "expires", loaded.expires, "err", err)
		return false
	}
	c.current.Store(next)
	c.reloadErr.Store(nil)
	log.Info("certificate read again", "of", c.Name, "expires", next.expires)
	next.warnIfExpiring(c.Name, log)
	return true
}

// warnIfExpiring logs a warning if the certificate expires soon.
func (loaded *Files) warnIfExpiring(name string, log *slog.Logger) {
	if left := time.Until(loaded.expires); left < expiryWarningPeriod && !loaded.expires.IsZero() {
		log.Warn("a certificate expires soon or has expired", "of", name, "expires", loaded.expires)
	}
}

// SecondsLeft returns the time until the certificate expires. It is negative afterwards, and NaN
// while there is no certificate.
func (c *Certificate) SecondsLeft() float64 {
	return c.seconds(func(leaf *x509.Certificate) time.Duration { return time.Until(leaf.NotAfter) })
}

// LifetimeSeconds returns for how long the certificate is valid in total, or NaN if there is none.
func (c *Certificate) LifetimeSeconds() float64 {
	return c.seconds(func(leaf *x509.Certificate) time.Duration { return leaf.NotAfter.Sub(leaf.NotBefore) })
}

func (c *Certificate) seconds(of func(*x509.Certificate) time.Duration) float64 {
	pair := &c.current.Load().pair
	if c.options.Source != nil {
		pair = c.options.Source.Certificate()
	}
	if pair == nil {
		return math.NaN()
	}
	return of(pair.Leaf).Seconds()
}
