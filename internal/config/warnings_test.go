package config_test

import (
	"strings"
	"testing"

	"gopush/internal/config"
)

func TestWideTrustedProxiesCauseWarning(t *testing.T) {
	t.Parallel()
	for network, want := range map[string]string{
		"0.0.0.0/0": "everybody", "::/0": "everybody", "128.0.0.0/1": "much of the internet", "2000::/3": "much of the internet",
		"10.0.0.0/8": "", "fd00::/8": "", "10.0.0.5/32": "",
	} {
		c, err := config.Load([]string{"--auth=token", "--trusted-proxies=" + network}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if found := c.Warnings(); (len(found) > 0) != (want != "") || want != "" && !strings.Contains(found.Error(), want) {
			t.Errorf("trusted_proxies = %s: warnings %v, want one of %q", network, found, want)
		}
	}
}

func TestSettingsThatAdmitNoCallerCauseWarning(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	const proxy, rpc = "--trusted-proxies=127.0.0.2/32 ", "--legacy-rpc=on --api-keys=web:" + secret + " "
	for flags, want := range map[string]string{
		proxy:                                           `set auth = "token", or public_without_auth = true`,
		proxy + "--auth=token":                          "",
		proxy + "--public-without-auth":                 "",
		proxy + "--jwt.hmac-secret=" + secret:           "",
		proxy + "--hooks.connect=http://127.0.0.1:3000": "",
		proxy + `--pusher=[{"id":"1","key":"k","secret":"` + secret + `"}]`: "",

		rpc:                                     "add 127.0.0.1/32 to trusted_networks",
		rpc + "--trusted-networks=127.0.0.1/32": "",
		rpc + "--api-keys-on-loopback=false":    "",
		"--legacy-rpc=on":                       "",
		"--api-keys=web:" + secret:              "",
	} {
		c, err := config.Load(strings.Fields(flags), nil)
		if err != nil {
			t.Fatal(err)
		}
		if found := c.Warnings(); (len(found) > 0) != (want != "") || !strings.Contains(found.Error(), want) {
			t.Errorf("%s: warnings %v, want %q", flags, found, want)
		}
	}
}

func TestLowMinFreeBytesCausesWarning(t *testing.T) {
	t.Parallel()
	for free, want := range map[string]string{"1MiB": "min_free_bytes = 1MiB: to delete messages from a full disk", "0": "", "64MiB": "", "256MiB": ""} {
		c, err := config.Load([]string{"--min-free-bytes", free}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if found := c.Warnings(); (len(found) > 0) != (want != "") || !strings.Contains(found.Error(), want) {
			t.Errorf("min_free_bytes = %s: warnings %v, want %q", free, found, want)
		}
	}
}

// With auth = none, restrictive rules cause a warning, because they apply only to Centrifuge
// clients.
func TestRulesDoNotProtectOpenKeys(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		auth, rule string
		want       int
	}{
		{"none", "a=subscribe:users", 1},
		{"none", "a=subscribe:everybody history:token", 1},
		{"none", "a=subscribe:everybody publish:users", 0},
		{"token", "a=subscribe:users", 0},
	} {
		c, err := config.Load([]string{"--auth", tt.auth, "--rules", tt.rule, "--jwt.hmac-secret", "0123456789abcdef"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if found := c.Warnings(); len(found) != tt.want {
			t.Errorf("auth = %s, rules = %q: warnings %v, want %d", tt.auth, tt.rule, found, tt.want)
		}
	}
}

func TestAPIKeysOnLoopbackRequiresAPIKeys(t *testing.T) {
	t.Parallel()
	_, err := config.Load([]string{"--api-keys-on-loopback"}, nil)
	if err == nil || !strings.Contains(err.Error(), "api_keys: missing: api_keys_on_loopback = true") {
		t.Errorf("api_keys_on_loopback without api_keys: %v", err)
	}
}

func TestReferencesAreQuotedForEachSettingButNotForSecrets(t *testing.T) {
	t.Parallel()
	c, err := config.Load([]string{"--data=~/gopush", "--node={env.NAME}", "--jwt.hmac-secret=0123456789{env.hush}", "--allow-short-secrets"}, nil)
	if got := c.Warnings().Error(); err != nil || !strings.Contains(got, "replaced ~/") || !strings.Contains(got, "replaced {env.NAME}") || strings.Contains(got, "hush") {
		t.Errorf("got %v and the warnings %s, want both references and no part of the secret", err, got)
	}
}

func TestReferenceCausesOnlyOneWarning(t *testing.T) {
	t.Parallel()
	c := load(t, []string{"--node=${STAGE}"})
	if got := c.Warnings().Error(); strings.Count(got, "nothing has replaced") != 1 {
		t.Errorf("got the warnings %s, want one about the reference", got)
	}
}
