package acme

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"sync"
	"time"

	"github.com/caddyserver/certmagic"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

// Each of these sets has at most one item for each domain and CA.
const (
	recordSet    = "acme:certificates"
	lockSet      = "acme:locks"
	challengeSet = "acme:challenges"
)

// lockLifetime is how long the lock outlasts a node that has crashed.
const lockLifetime = 15 * time.Second

// record is the state that the nodes share. It is stored as JSON.
type record struct {
	Version  int64             `json:"-"`
	Files    map[string]string `json:"files"` // certmagic's account, certificate and private keys
	Checked  time.Time         `json:"checked"`
	Failures int               `json:"failures,omitempty"` // failed checks since the last success
	Failure  string            `json:"failure,omitempty"`
	// RetryAfter is how long after the failed check the CA has asked the nodes to wait.
	RetryAfter time.Duration `json:"retry_after,omitempty"`
}

// itemName includes the CA, so that a certificate of a staging CA is not used in production.
func (m *Manager) itemName() string { return m.cfg.Domain + " " + m.cfg.Directory }

// syncRecord reads the stored record. If the node's own record is newer, it writes that record
// instead, which also repairs a store that has lost data.
func (m *Manager) syncRecord(ctx context.Context) error {
	found, err := m.cfg.Items.GetItems(ctx, recordSet, []string{m.itemName()})
	switch {
	case err != nil:
		return err
	case found[0] != nil && found[0].Version >= m.record.Version:
		stored := record{Version: found[0].Version}
		err = json.Unmarshal(found[0].Value, &stored)
		if err == nil {
			m.use(stored)
		}
		return err
	case m.record.Version == 0:
		return nil
	}
	value, err := json.Marshal(m.record)
	if err != nil {
		return err
	}
	return m.cfg.Items.PutItems(ctx, []store.Item{{Set: recordSet, Name: m.itemName(), Version: m.record.Version, Value: value}})
}

// use makes r the node's record, and serves its certificate if it has one.
func (m *Manager) use(r record) {
	m.record = r
	issuer, names := (&certmagic.ACMEIssuer{CA: m.cfg.Directory}).IssuerKey(), certmagic.StorageKeys
	pair, err := tls.X509KeyPair([]byte(r.Files[names.SiteCert(issuer, m.cfg.Domain)]), []byte(r.Files[names.SitePrivateKey(issuer, m.cfg.Domain)]))
	if err != nil {
		return // The next check obtains a missing certificate, and reports an invalid one.
	}
	if before := m.current.Swap(&pair); before == nil || !before.Leaf.Equal(pair.Leaf) {
		m.cfg.Log.Info("certificate in use", "expires", pair.Leaf.NotAfter)
	}
}

// withLock calls work while it holds the domain's lock. It does nothing if another node has the
// lock. If the lock expires because the store fails, the worst result is a second order.
func (m *Manager) withLock(ctx context.Context, work func(context.Context) error) error {
	// With the time as the version, a former holder cannot renew or delete its successor's lock.
	lock := store.Item{Set: lockSet, Name: m.itemName(), Version: time.Now().UnixMilli(), Expires: time.Now().Add(lockLifetime)}
	if _, created, err := m.cfg.Items.CreateItem(ctx, lock); err != nil || !created {
		return err
	}
	held, release := context.WithCancel(context.WithoutCancel(ctx))
	var keeper sync.WaitGroup
	keeper.Go(func() {
		for range sleep.Ticks(held, lockLifetime/5) {
			lock.Expires = time.Now().Add(lockLifetime)
			_ = m.cfg.Items.PutItems(ctx, []store.Item{lock}) // The next tick tries again.
		}
		_ = m.cfg.Items.DeleteItems(context.WithoutCancel(ctx), []store.Item{lock}) // The lock also expires.
	})
	defer keeper.Wait()
	defer release()
	return work(ctx)
}
