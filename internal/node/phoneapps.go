package node

import (
	"crypto/x509"
	"slices"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/notify/provider"
)

// phoneApps returns the apps of a configuration. It reuses the previous apps that have not changed,
// because Apple refuses frequent new credentials. A changed app gets new connections, because Apple
// binds a connection to its first key.
func phoneApps(cfg *config.Config, roots *x509.CertPool, userAgent string, previous []*provider.App) (apps []*provider.App, err error) {
	for _, a := range cfg.PhoneApps {
		c, err := a.Credentials()
		if err != nil {
			return nil, err
		}
		app, err := provider.NewApp(provider.Config{
			Name: valueOrZero(a.Name), Service: valueOrZero(a.Service), URL: valueOrZero(a.URL), Badge: valueOrZero(a.Badge),
			FallbackTitle: valueOrZero(a.FallbackTitle), FallbackBody: valueOrZero(a.FallbackBody),
			Key: c.Key, KeyID: c.KeyID, Issuer: c.Issuer, Topic: valueOrZero(a.Topic), Sandbox: valueOrZero(a.Sandbox),
			Project: c.Project, TokenURL: c.TokenURL, AccessToken: c.AccessToken, ReceiptDelay: time.Duration(valueOrZero(a.ReceiptDelay)),
			Roots: roots, UserAgent: userAgent,
		})
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(previous, func(old *provider.App) bool { return old.Fingerprint == app.Fingerprint }); i >= 0 {
			app = previous[i]
		}
		apps = append(apps, app)
	}
	return apps, nil
}
