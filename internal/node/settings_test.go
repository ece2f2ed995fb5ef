package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/config"
	"gopush/internal/gateway"
)

// loadSettings returns the settings of a node with the given flags.
func loadSettings(t *testing.T, flags ...string) *settings {
	t.Helper()
	cfg, err := config.Load(flags, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := &settings{usage: newUsage()}
	s.use(&cfg)
	return s
}

// Redis clients send the user "default" if they have only a password.
func TestAPIKeyIsValidUntilAReloadRemovesIt(t *testing.T) {
	t.Parallel()
	secret := strings.Repeat("s", 32)
	s := loadSettings(t, "--api-keys=shop:"+secret)
	for name, want := range map[string]bool{"shop": true, "default": true, "other": false} {
		if got := s.isAPIKey(name, secret); got != want {
			t.Errorf("isAPIKey(%q) = %v, want %v", name, got, want)
		}
	}

	s.use(loadSettings(t).config())
	if !s.web.Load().HadAPIKeys {
		t.Error("after the removal of the last API key, the node ignores the API keys of callers")
	}
}

func TestAPIKeysOfCallersAreCheckedOnceAReloadAddsKeysOrTheirFile(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*config.Config){
		func(c *config.Config) { c.APIKeys = []config.APIKey{{Name: "shop", Secret: "secret"}} },
		func(c *config.Config) { c.APIKeysFile = "empty.txt" },
	} {
		s := loadSettings(t)
		cfg := *s.config()
		change(&cfg)
		s.use(&cfg)
		if !s.web.Load().HadAPIKeys {
			t.Errorf("with %d API keys and the file %q, the node ignores the API keys of callers", len(cfg.APIKeys), cfg.APIKeysFile)
		}
	}
}

func TestDomainsOfCertificatesAreKnownHosts(t *testing.T) {
	t.Parallel()
	cfg := &config.Config{Public: []config.Address{{HostPort: ":80"}, {HostPort: ":443", ACME: "push.example.com"}}}
	if got := newWebSettings(cfg).Domains; !slices.Equal(got, []string{"push.example.com"}) {
		t.Errorf("the domains are %q, want only push.example.com", got)
	}
}

func TestHooksDoNotTakeAWildcardForACheckOfOrigins(t *testing.T) {
	t.Parallel()
	for origin, want := range map[string]bool{"https://shop.example": true, "*": false} {
		if got := hookSettings(&config.Config{AllowedOrigins: []string{origin}}).ChecksOrigins; got != want {
			t.Errorf("with the allowed origin %s, ChecksOrigins = %v, want %v", origin, got, want)
		}
	}
}

// With a separator, clients can use only the keys of namespaces that exist.
func TestNamespaceWithoutSettingsAffectsReadersWithSeparator(t *testing.T) {
	t.Parallel()
	cfg := loadSettings(t, "--namespace-separator=:", `--namespace=[{"prefix":"chat:"}]`).config()
	if got := fmt.Sprint(newReaderSettings(cfg).Prefixes); !strings.Contains(got, "chat:") {
		t.Errorf("the readers' settings have the prefixes %s, want chat:", got)
	}
}

// Such a prefix can make its keys personal.
func TestNamespaceWithoutSettingsAffectsReadersIfItEndsInHash(t *testing.T) {
	t.Parallel()
	cfg := loadSettings(t, `--namespace=[{"prefix":"chat#"},{"prefix":"news:"}]`).config()
	if got := fmt.Sprint(newReaderSettings(cfg).Prefixes); !strings.Contains(got, "chat#") || strings.Contains(got, "news:") {
		t.Errorf("the readers' settings have the prefixes %s, want only chat#", got)
	}
}

func TestMaxCommandBytesAppliesToAllListeners(t *testing.T) {
	t.Parallel()
	s := loadSettings(t, "--max-command-bytes=100000")
	if got := newGatewayLimits(s.config(), s.namespaces()).MaxCommandBytes; got[gateway.Public] != 100000 || got[gateway.Admin] != 100000 {
		t.Errorf("the limits are %v, want 100000", got)
	}
}
