package stores

import (
	"testing"

	"gopush/internal/config"
)

func TestOnlyATestNodeShowsItsOutboxNoSecrets(t *testing.T) {
	t.Parallel()
	for name, hasSecrets := range map[string]bool{"backend": true, TestKeyName: false} {
		cfg := config.Default()
		cfg.APIKeys = []config.APIKey{{Name: name, Secret: "0123456789abcdef"}}
		if got := OutboxReader(&cfg).Secrets; (len(got) > 0) != hasSecrets {
			t.Errorf("a node with the API key %s shows the secrets %q, want any: %t", name, got, hasSecrets)
		}
	}
}
