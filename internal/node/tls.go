package node

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/config"
)

// The node polls the certificate files and rereads them when they change, so a renewal tool need
// not notify it. If the new files are invalid, the previous certificate stays in use. Established
// TLS sessions continue.

const (
	filePollInterval = 2 * time.Second // how often the certificate files are checked for changes
	// A warning is logged when a certificate that expires within expiryWarningPeriod is read.
	expiryWarningPeriod = 7 * 24 * time.Hour
)

// certificate is a reloadable TLS certificate, with the CAs for verifying peers. It belongs to one
// listener, or to the node's outgoing links.
type certificate struct {
	name       string // the listener address or setting that uses it, for log messages
	minVersion uint16 // minimum TLS version
	current    atomic.Pointer[tlsFiles]
	reloadErr  atomic.Pointer[error] // why the changed files cannot be used, or nil

	mu       sync.Mutex
	lastSeen [3]fileStamp // metadata of the files at the last check; guarded by mu
	lastRead [3]fileStamp // metadata of the files at the last attempt to read them; guarded by mu
}

// tlsFiles is the parsed content of a certificate's files. It is immutable.
type tlsFiles struct {
	paths   [3]string    // certificate, private key, CAs for verifying peers
	stamps  [3]fileStamp // metadata of the files just before they were read
	pair    tls.Certificate
	expires time.Time
	config  *tls.Config // server configuration that uses pair
}

// fileStamp is the metadata of a file, used to detect changes.
type fileStamp struct {
	info os.FileInfo // nil if the file does not exist
}

func (s fileStamp) equal(o fileStamp) bool {
	if s.info == nil || o.info == nil {
		return s.info == o.info
	}
	return os.SameFile(s.info, o.info) && s.info.Size() == o.info.Size() && s.info.ModTime().Equal(o.info.ModTime())
}

func statFiles(files [3]string) (all [3]fileStamp) {
	for i, file := range files {
		if file != "" {
			all[i].info, _ = os.Stat(file)
		}
	}
	return all
}

func equalStamps(a, b [3]fileStamp) bool {
	return a[0].equal(b[0]) && a[1].equal(b[1]) && a[2].equal(b[2])
}

// loadCertificate reads the certificate files of addr. It returns nil if addr does not use TLS. The
// name identifies the certificate in log messages.
func loadCertificate(name string, addr config.Address, minVersion string) (*certificate, error) {
	if !addr.TLS() {
		return nil, nil
	}
	c := &certificate{name: name, minVersion: tls.VersionTLS12}
	if minVersion == "1.3" {
		c.minVersion = tls.VersionTLS13
	}
	loaded, err := c.readFiles(certificatePaths(addr))
	if err != nil {
		return nil, err
	}
	c.use(loaded)
	return c, nil
}

func certificatePaths(addr config.Address) [3]string {
	return [3]string{addr.TLSCert, addr.TLSKey, addr.ClientCA}
}

// use makes c serve the certificate and CAs in the given files from now on.
func (c *certificate) use(loaded *tlsFiles) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.Store(loaded)
	c.reloadErr.Store(nil)
	c.lastSeen, c.lastRead = loaded.stamps, loaded.stamps
}

// readFiles reads and parses the certificate files.
func (c *certificate) readFiles(files [3]string) (*tlsFiles, error) {
	stamps := statFiles(files)
	pair, err := config.LoadPair(files[0], files[1])
	if err != nil {
		return nil, fmt.Errorf("certificate of %s: %w", c.name, err)
	}
	loaded := &tlsFiles{paths: files, stamps: stamps, pair: pair, expires: pair.Leaf.NotAfter}
	loaded.config = &tls.Config{
		MinVersion: c.minVersion, NextProtos: []string{"http/1.1"}, Certificates: []tls.Certificate{pair},
		// Use full-size TLS records from the start. Small records would not reduce latency, because
		// a client can only use a whole message.
		DynamicRecordSizingDisabled: true,
	}
	if files[2] == "" {
		return loaded, nil
	}
	if loaded.config.ClientCAs, err = config.LoadCAs(files[2]); err != nil {
		return nil, fmt.Errorf("tls_client_ca of %s: %w", c.name, err)
	}
	loaded.config.ClientAuth = tls.RequireAndVerifyClientCert
	// Disable session resumption, so that every connection is verified against the current CAs.
	loaded.config.SessionTicketsDisabled = true
	return loaded, nil
}

// clientTLSFiles names the PEM files for TLS connections to Redis or the registry: the CAs for
// verifying the server, and this node's client certificate and private key. Each name may be empty.
type clientTLSFiles struct{ ca, certificate, key string }

// config returns the TLS configuration for connecting to the server. The client certificate is
// reread for each connection, because it may have been renewed.
func (f clientTLSFiles) config() (*tls.Config, error) {
	t := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.ca != "" {
		var err error
		if t.RootCAs, err = config.LoadCAs(f.ca); err != nil {
			return nil, err
		}
	}
	if f.certificate != "" {
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := config.LoadPair(f.certificate, f.key)
			return &pair, err
		}
	}
	return t, nil
}

// serverConfig returns a TLS server configuration that always uses the most recently loaded files
// of c, or nil if c is nil. The session ticket keys belong to the returned configuration, and
// crypto/tls creates and rotates them.
func (c *certificate) serverConfig() *tls.Config {
	if c == nil {
		return nil
	}
	return &tls.Config{
		MinVersion:         c.minVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.current.Load().config, nil },
	}
}

// reloadIfChanged rereads the files of c if they have changed, and reports whether the certificate
// was replaced. It waits until the files are the same at two checks in a row, because a renewal
// writes them one after the other.
func (c *certificate) reloadIfChanged(log *slog.Logger) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	loaded := c.current.Load()
	now := statFiles(loaded.paths)
	stable := equalStamps(now, c.lastSeen)
	if c.lastSeen = now; !stable || equalStamps(now, c.lastRead) {
		return false
	}
	c.lastRead = now
	next, err := c.readFiles(loaded.paths)
	if err != nil {
		c.reloadErr.Store(&err)
		log.Error("a certificate has changed and cannot be used; the one before is used on", "of", c.name, "expires", loaded.expires, "err", err)
		return false
	}
	c.current.Store(next)
	c.reloadErr.Store(nil)
	log.Info("certificate read again", "of", c.name, "expires", next.expires)
	next.warnIfExpiring(c.name, log)
	return true
}

// warnIfExpiring logs a warning if the certificate expires soon.
func (loaded *tlsFiles) warnIfExpiring(name string, log *slog.Logger) {
	if left := time.Until(loaded.expires); left < expiryWarningPeriod {
		log.Warn("a certificate expires soon or has expired", "of", name, "expires", loaded.expires)
	}
}
