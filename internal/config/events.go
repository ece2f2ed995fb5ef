package config

import (
	"encoding/base64"
	"net/url"
	"strings"
)

// HasEvents reports whether the node produces events for the backend.
func (c *Config) HasEvents() bool { return c.Events || c.WebhookURL != "" }

// WebhookKeys returns the keys with which webhook requests are signed: that of webhook.secret, and
// that of webhook.old_secret if it is set.
func (c *Config) WebhookKeys() (keys [][]byte) {
	for _, secret := range []Secret{c.WebhookSecret, c.WebhookOldSecret} {
		if key := decodeWebhookSecret(secret); key != nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// decodeWebhookSecret returns the key in a secret of Standard Webhooks, or nil if the secret is
// invalid.
func decodeWebhookSecret(secret Secret) []byte {
	text, hasPrefix := strings.CutPrefix(strings.TrimSpace(string(secret)), "whsec_")
	key, err := base64.StdEncoding.DecodeString(text)
	if !hasPrefix || err != nil || len(key) < 24 || len(key) > 64 {
		return nil
	}
	return key
}

const createWebhookSecretAdvice = `create a secret with: echo "whsec_$(openssl rand -base64 32)"`

// checkEvents validates the settings of the webhook.
func (c *Config) checkEvents(add func(name, text string)) {
	check := func(name string, secret Secret) {
		if secret != "" && decodeWebhookSecret(secret) == nil {
			add(name, "must be whsec_ followed by 24 to 64 bytes in base64; "+createWebhookSecretAdvice)
		}
	}
	check("webhook.secret", c.WebhookSecret)
	check("webhook.old_secret", c.WebhookOldSecret)
	if c.WebhookURL == "" {
		return
	}
	if u, err := url.Parse(c.WebhookURL); err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" {
		add("webhook.url", "must be https://HOST/PATH, or http://HOST/PATH in a network that you trust")
	}
	if c.WebhookSecret == "" {
		add("webhook.secret", "missing: webhook.url needs it or webhook.secret_file; "+createWebhookSecretAdvice)
	}
}

// readWebhookSecrets reads the secrets of the webhook that are configured as files. The file of the
// old secret may be empty, so that a rotation needs no change of the settings.
func (c *Config) readWebhookSecrets(l *loader) {
	_, c.WebhookSecret = l.readSecret("webhook.secret", c.WebhookSecret, c.WebhookSecretFile)
	if !isBlank(c.WebhookOldSecretFile) {
		_, c.WebhookOldSecret = l.readSecret("webhook.old_secret", c.WebhookOldSecret, c.WebhookOldSecretFile)
	}
}
