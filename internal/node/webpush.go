package node

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/webpush"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// openWebPush creates n.webPush. Call it when n.wake and n.quota exist.
func (n *Node) openWebPush(cfg *config.Config) error {
	roots, err := addToSystemCAs(cfg.WebPushTLSCA)
	if err != nil {
		return fmt.Errorf("webpush.tls_ca: %w", err)
	}
	wc := webpush.Config{
		Contact: cfg.WebPushSubject(), PrivateKey: cfg.WebPushKey(), Services: cfg.WebPushServices, RootCAs: roots,
		UserAgent: "gopush/" + Version, Settings: n.settings.webPush,
		Store: n.storage.store, StoreTimeout: time.Duration(cfg.StoreTimeout), Quota: n.quota, Nodes: n.peers(), Current: n.versions.Current,
		Authority: n.access.guard.Authority, Acknowledged: n.highestPosition, AddResults: n.wake.AddResults,
		Dismissals: n.positions.Dismissals, Unread: n.countUnread, Log: partLogger(n.log, "webpush"),
	}
	if cfg.HasEvents() {
		wc.AppendEvents = n.events.log.Append
	}
	if n.webPush, err = webpush.New(wc); err != nil {
		return err
	}
	apps, err := n.readPhoneApps(cfg)
	if err != nil {
		return err
	}
	n.webPush.SetApps(apps)
	n.wake.SetNotifier(n.webPush)
	n.users.OnErase(n.webPush.EraseUser)
	n.users.OnRevoke(n.webPush.RemoveUser)
	n.webPush.RegisterMetrics(n.metrics)
	n.monitor.webPush = n.webPush
	n.tasks = append(n.tasks, n.webPush.Run)
	return nil
}

// readPhoneApps returns the apps of cfg for webpush.Service.SetApps. It reuses the unchanged ones.
func (n *Node) readPhoneApps(cfg *config.Config) ([]*provider.App, error) {
	return phoneApps(cfg, n.webPush.RootCAs(), "gopush/"+Version, n.webPush.Apps())
}

// notifyRead tells the connections and the phones of a user that the user has read messages.
func (n *Node) notifyRead(ctx context.Context, m message.ReadMarker) {
	n.gateway.NotifyRead(ctx, m)
	n.webPush.NoteRead(m.Key, m.User)
}

// countUnread implements webpush.Config.Unread.
func (n *Node) countUnread(ctx context.Context, g grant.Grant, user string) (int, error) {
	receipt, err := n.inbox.Status(ctx, g, message.Holder{User: user})
	return receipt.Unread, err
}

func (s *settings) webPush() webpush.Settings {
	cfg := s.config()
	return webpush.Settings{
		Timeout: time.Duration(cfg.WebPushTimeout), TTL: time.Duration(cfg.WebPushTTL), Urgency: cfg.WebPushUrgency,
		Keep: time.Duration(cfg.WebPushKeep), MaxPerUser: cfg.WebPushMaxPerUser, PositionsKeep: time.Duration(cfg.PositionsKeep),
	}
}

// highestPosition implements webpush.Config.Acknowledged.
func (n *Node) highestPosition(ctx context.Context, key string, owner message.Holder) (highest int64, err error) {
	page, err := n.positions.List(ctx, positions.Query{Key: key, User: owner.User, Token: owner.Token})
	for _, r := range page.Receipts {
		highest = max(highest, r.Acknowledged)
	}
	return highest, err
}

// addToSystemCAs returns the system's CA certificates and those in file, or nil if file is empty.
func addToSystemCAs(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	if _, err := config.LoadCAs(file); err != nil { // Its error explains what is wrong with the file.
		return nil, err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	text, err := os.ReadFile(file)
	pool.AppendCertsFromPEM(text)
	return pool, err
}
