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
	certificateLooks = 2 * time.Second // polling interval for the files
	// A warning is logged when a certificate that expires within certificateSoon is read.
	certificateSoon = 7 * 24 * time.Hour
)

// certificate is a reloadable TLS certificate, with the CAs for verifying peers. It belongs to one
// listener, or to the node's outgoing links.
type certificate struct {
	name    string // the address or setting, for log messages
	minimum uint16 // minimum TLS version
	current atomic.Pointer[identity]
	refused atomic.Pointer[error] // why the changed files cannot be used, or nil

	mu   sync.Mutex
	seen [3]stamp // the files at the last check; guarded by mu
	read [3]stamp // the files when last read, with or without success; guarded by mu
}

// identity is the parsed content of a certificate's files. It is immutable.
type identity struct {
	files   [3]string // certificate, private key, CAs for verifying peers
	stamps  [3]stamp  // taken before the files were read
	pair    tls.Certificate
	expires time.Time
	config  *tls.Config // server configuration that uses pair
}

// stamp is the metadata of a file, used to detect changes.
type stamp struct {
	info os.FileInfo // nil if the file does not exist
}

func (s stamp) same(o stamp) bool {
	if s.info == nil || o.info == nil {
		return s.info == o.info
	}
	return os.SameFile(s.info, o.info) && s.info.Size() == o.info.Size() && s.info.ModTime().Equal(o.info.ModTime())
}

func stampsOf(files [3]string) (all [3]stamp) {
	for i, file := range files {
		if file != "" {
			all[i].info, _ = os.Stat(file)
		}
	}
	return all
}

func sameStamps(a, b [3]stamp) bool {
	return a[0].same(b[0]) && a[1].same(b[1]) && a[2].same(b[2])
}

// loadCertificate reads the certificate files of addr. It returns nil if addr does not use TLS. The
// name identifies the certificate in log messages.
func loadCertificate(name string, addr config.Address, minVersion string) (*certificate, error) {
	if !addr.TLS() {
		return nil, nil
	}
	c := &certificate{name: name, minimum: tls.VersionTLS12}
	if minVersion == "1.3" {
		c.minimum = tls.VersionTLS13
	}
	id, err := c.identityOf(filesOf(addr))
	if err != nil {
		return nil, err
	}
	c.use(id)
	return c, nil
}

func filesOf(addr config.Address) [3]string {
	return [3]string{addr.TLSCert, addr.TLSKey, addr.ClientCA}
}

// use makes id the current identity.
func (c *certificate) use(id *identity) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current.Store(id)
	c.refused.Store(nil)
	c.seen, c.read = id.stamps, id.stamps
}

// identityOf reads and parses the certificate files.
func (c *certificate) identityOf(files [3]string) (*identity, error) {
	stamps := stampsOf(files)
	pair, err := config.LoadPair(files[0], files[1])
	if err != nil {
		return nil, fmt.Errorf("certificate of %s: %w", c.name, err)
	}
	id := &identity{files: files, stamps: stamps, pair: pair, expires: pair.Leaf.NotAfter}
	id.config = &tls.Config{
		MinVersion: c.minimum, NextProtos: []string{"http/1.1"}, Certificates: []tls.Certificate{pair},
		DynamicRecordSizingDisabled: true, // small records do not help: clients need whole messages
	}
	if files[2] == "" {
		return id, nil
	}
	if id.config.ClientCAs, err = config.LoadCAs(files[2]); err != nil {
		return nil, fmt.Errorf("tls_client_ca of %s: %w", c.name, err)
	}
	id.config.ClientAuth = tls.RequireAndVerifyClientCert
	id.config.SessionTicketsDisabled = true // verify every connection against the current CAs
	return id, nil
}

// clientFiles names the PEM files for TLS connections to Redis or the registry: the CAs for
// verifying the server, and this node's client certificate and private key. Each name may be empty.
type clientFiles struct{ ca, certificate, key string }

// config returns the TLS configuration for connecting to the server. The client certificate is
// reread for each connection, because it may have been renewed.
func (f clientFiles) config() (*tls.Config, error) {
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

// config returns a server configuration that always uses the current identity of c, or nil if c is
// nil. The session ticket keys belong to the returned configuration, and crypto/tls creates and
// rotates them.
func (c *certificate) config() *tls.Config {
	if c == nil {
		return nil
	}
	return &tls.Config{
		MinVersion:         c.minimum,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.current.Load().config, nil },
	}
}

// look rereads the files of c if they have changed, and reports whether the certificate was
// replaced. It waits until the files are the same at two checks in a row, because a renewal writes
// them one after the other.
func (c *certificate) look(log *slog.Logger) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := c.current.Load()
	now := stampsOf(id.files)
	settled := sameStamps(now, c.seen)
	if c.seen = now; !settled || sameStamps(now, c.read) {
		return false
	}
	c.read = now
	next, err := c.identityOf(id.files)
	if err != nil {
		c.refused.Store(&err)
		log.Error("a certificate has changed and cannot be used; the one before is used on", "of", c.name, "expires", id.expires, "err", err)
		return false
	}
	c.current.Store(next)
	c.refused.Store(nil)
	log.Info("certificate read again", "of", c.name, "expires", next.expires)
	next.warn(c.name, log)
	return true
}

// warn logs a warning if the certificate expires soon.
func (id *identity) warn(name string, log *slog.Logger) {
	if left := time.Until(id.expires); left < certificateSoon {
		log.Warn("a certificate expires soon or has expired", "of", name, "expires", id.expires)
	}
}
