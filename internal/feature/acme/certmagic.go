package acme

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"strings"
	"time"

	"github.com/caddyserver/certmagic"
	"go.uber.org/zap"
)

// orderTimeout limits one attempt to obtain a certificate.
const orderTimeout = 5 * time.Minute

// runCertmagic lets certmagic obtain or renew the certificate if that is necessary. It returns the
// record's new files even after an error, because they may contain a new account.
func (m *Manager) runCertmagic(ctx context.Context) (map[string]string, error) {
	s := storage{m, map[string]string{}}
	maps.Copy(s.files, m.record.Files)
	var magic *certmagic.Config
	cache := certmagic.NewCache(certmagic.CacheOptions{
		GetConfigForCert:   func(certmagic.Certificate) (*certmagic.Config, error) { return magic, nil },
		RenewCheckInterval: m.checkInterval(), Logger: zap.NewNop(),
	})
	cache.Stop() // This ends only the cache's own renewals, which would run without the lock.
	magic = certmagic.New(cache, certmagic.Config{
		Storage: s, DisableStorageCheck: true, OCSP: certmagic.OCSPConfig{DisableStapling: true}, Logger: zap.NewNop(),
	})
	issuer := certmagic.NewACMEIssuer(magic, certmagic.ACMEIssuer{
		CA: m.cfg.Directory, Agreed: true, DisableHTTPChallenge: true, Logger: zap.NewNop(),
		// A blank address means none. With an empty one, certmagic would ask on the terminal.
		Email: " ",
		// certmagic opens a listener for the challenge unless this address is in use.
		ListenHost: m.cfg.Listener.Addr().String(), AltTLSALPNPort: int(m.cfg.Listener.Port()),
	})
	issuer.TestCA = "" // The node contacts only the configured CA.
	magic.Issuers = []certmagic.Issuer{issuer}

	// In its third attempt, certmagic does not name the certificate that it replaces. That helps if
	// the CA refuses the replacement.
	ctx = context.WithValue(ctx, certmagic.AttemptsCtxKey, new(m.record.Failures%3))
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	return s.files, magic.ManageSync(ctx, []string{m.cfg.Domain})
}

// storage implements certmagic.Storage for one check. It keeps the files in memory, except for the
// challenge, which other nodes need at once. Its locks do nothing, because Manager holds the lock.
type storage struct {
	m     *Manager
	files map[string]string
}

func (s storage) Store(ctx context.Context, name string, value []byte) error {
	if strings.Contains(name, "/challenge_tokens/") {
		return s.m.shareChallenge(ctx, value)
	}
	s.files[name] = string(value)
	return nil
}

func (s storage) Load(ctx context.Context, name string) ([]byte, error) {
	if !s.Exists(ctx, name) {
		return nil, fs.ErrNotExist
	}
	return []byte(s.files[name]), nil
}

func (s storage) Delete(_ context.Context, name string) error {
	delete(s.files, name)
	return nil
}

func (s storage) Exists(_ context.Context, name string) bool { return s.files[name] != "" }
func (storage) Lock(context.Context, string) error           { return nil }
func (storage) Unlock(context.Context, string) error         { return nil }

// certmagic needs List and Stat only to choose among several accounts, and to clean up a folder.

func (storage) List(context.Context, string, bool) ([]string, error) {
	return nil, errors.ErrUnsupported
}

func (storage) Stat(context.Context, string) (certmagic.KeyInfo, error) {
	return certmagic.KeyInfo{}, errors.ErrUnsupported
}
