package config_test

import (
	"strings"
	"testing"

	"gopush/internal/config"
)

func TestWebhookSettingsAreChecked(t *testing.T) {
	t.Parallel()
	const valid = "whsec_YSBzZWNyZXQgb2YgdGhlIHRlc3RzIGZvciB3ZWJob29rcw=="
	for _, c := range []struct{ url, secret, want string }{
		{"https://example.com/hook", valid, ""},
		{"https://example.com/hook", "", "openssl rand -base64 32"},
		{"https://example.com/hook", "whsec_c2hvcnQ=", "24 to 64 bytes"},
		{"https://example.com/hook", strings.TrimPrefix(valid, "whsec_"), "must be whsec_"},
		{"example.com/hook?token=hidden", valid, "must be https://"},
	} {
		_, err := config.Load([]string{"--webhook.url", c.url, "--webhook.secret=" + c.secret}, nil)
		switch {
		case err == nil && c.want == "":
		case err == nil || c.want == "" || !strings.Contains(err.Error(), c.want):
			t.Errorf("%s with the secret %q: %v, want %q", c.url, c.secret, err, c.want)
		case strings.Contains(err.Error(), "hidden") || c.secret != "" && strings.Contains(err.Error(), c.secret):
			t.Errorf("the error reveals a secret: %v", err)
		}
	}
}
