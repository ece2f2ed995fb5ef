package acme

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"strings"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3/acme"
	"go.uber.org/zap"
)

// orderTimeout limits one attempt to obtain a certificate.
const orderTimeout = 5 * time.Minute

// attemptWithoutReplacing is the number of the attempt in which certmagic does not name the
// certificate that it replaces. That helps if the CA refuses the replacement.
const attemptWithoutReplacing = 2

// nextRecord obtains or renews the certificate if that is necessary, and returns the outcome. The
// record has the new files even after a failure, because they may contain a new account.
func (m *Manager) nextRecord(ctx context.Context) record {
	defer m.hasChallenge.Store(false)
	s := storage{m, map[string]string{}}
	maps.Copy(s.files, m.record.Files)
	refusal := new(lastRefusal)
	err := m.runCertmagic(ctx, s, refusal, m.record.Failures%(attemptWithoutReplacing+1))
	if refusal.concernsAccount(err) {
		m.cfg.Log.Warn("the CA refuses the account, so the node creates a new one", "err", err)
		maps.DeleteFunc(s.files, func(name, _ string) bool { return strings.Contains(name, "/users/") })
		refusal = new(lastRefusal)
		err = m.runCertmagic(ctx, s, refusal, attemptWithoutReplacing)
	}
	next := record{Version: m.record.Version + 1, Files: s.files, Checked: time.Now()}
	if err != nil {
		next.Failures = m.record.Failures + 1
		next.Failure = explain(err, refusal.concernsAccount(err))
		next.RetryAfter = refusal.retryAfter()
	}
	return next
}

// runCertmagic makes one attempt, which changes the files in s.
func (m *Manager) runCertmagic(ctx context.Context, s storage, refusal *lastRefusal, attempt int) error {
	var magic *certmagic.Config
	cache := certmagic.NewCache(certmagic.CacheOptions{
		GetConfigForCert:   func(certmagic.Certificate) (*certmagic.Config, error) { return magic, nil },
		RenewCheckInterval: m.checkInterval(), Logger: zap.NewNop(),
	})
	cache.Stop() // This ends only the cache's own renewals, which would run without the lock.
	magic = certmagic.New(cache, certmagic.Config{
		Storage: s, DisableStorageCheck: true, OCSP: certmagic.OCSPConfig{DisableStapling: true}, Logger: zap.NewNop(),
		// The default is P-384, with which each handshake's signature costs six times as much.
		KeySource: certmagic.StandardKeyGenerator{KeyType: certmagic.P256},
	})
	issuer := certmagic.NewACMEIssuer(magic, certmagic.ACMEIssuer{
		CA: m.cfg.Directory, Agreed: true, DisableHTTPChallenge: true, Logger: zap.New(refusal),
		// A blank address means none. With an empty one, certmagic would ask on the terminal.
		Email: " ",
		// certmagic opens a listener for the challenge unless this address is in use.
		ListenHost: m.cfg.Listener.Addr().String(), AltTLSALPNPort: int(m.cfg.Listener.Port()),
	})
	issuer.TestCA = "" // The node contacts only the configured CA.
	magic.Issuers = []certmagic.Issuer{issuer}

	ctx = context.WithValue(ctx, certmagic.AttemptsCtxKey, &attempt)
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if err := m.fetchMissingRenewalInfo(ctx, s, issuer); err != nil {
		m.cfg.Log.Debug("the renewal information is still missing", "err", err)
	}
	return magic.ManageSync(ctx, []string{m.cfg.Domain})
}

// fetchMissingRenewalInfo asks the CA when to renew (RFC 9773), if that request has failed right
// after the order. certmagic refreshes only the information that it already has.
func (m *Manager) fetchMissingRenewalInfo(ctx context.Context, s storage, issuer *certmagic.ACMEIssuer) error {
	current := m.Certificate()
	if current == nil {
		return nil
	}
	var meta struct {
		SANs  []string         `json:"sans"`
		Order acme.Certificate `json:"issuer_data"`
	}
	name := certmagic.StorageKeys.SiteMeta(issuer.IssuerKey(), m.cfg.Domain)
	if err := json.Unmarshal([]byte(s.files[name]), &meta); err != nil {
		return err
	}
	if info := meta.Order.RenewalInfo; info == nil || info.HasWindow() {
		return nil // The information is nil if the CA offers none.
	}
	info, err := issuer.GetRenewalInfo(ctx, certmagic.Certificate{Certificate: *current})
	if err != nil {
		return err
	}
	meta.Order.RenewalInfo = &info
	text, err := json.Marshal(meta)
	if err != nil {
		return err
	}
	return s.Store(ctx, name, text)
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
