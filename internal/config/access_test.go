package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"gopush/internal/config"
)

func TestMistakesInAccessSettingsAreReported(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		`namespace_separator = "\n"`:                                      "no key contains this separator",
		`namespace = [{prefix = "a:", key_pattern = "("}]`:                "missing closing )",
		`namespace = [{prefix = "a:", subscribe = "subscribers"}]`:        "everybody",
		`client_tokens = "required"`:                                      `auth = "token"`,
		`namespace = [{prefix = "a:", subscribe_markers = "#"}]`:          "$#",
		`namespace = [{prefix = "a:", publish_hook = "backend/publish"}]`: "publish_hook",
		`hooks.rpc_by_prefix = ["http://backend/rpc"]`:                    "PREFIX=URL",
		`hooks.rpc_by_prefix = ["a:=backend"]`:                            "must be https://",
		`jwt.hmac_secret = "secret"`:                                      "allow_short_secrets",
		`subscription_jwt.hmac_secret = "secret"`:                         "allow_short_secrets",
		`api_keys_push = ["a:key"]`:                                       "allow_short_secrets",
		`subscription_jwt.audience = "rooms"`:                             "subscription_jwt.hmac_secret",
		`jwt.user_claim = "uid"`:                                          "no effect",

		"allow_short_secrets = true\napi_keys = ['a:']":                                                             "an API key is NAME:SECRET",
		`namespace = [{prefix = "a:", subscribe = "backend"}, {prefix = "b:", subscribe_hook = "http://backend/"}]`: "hooks.subscribe",
	} {
		if _, err := loadNamespaces(t, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a mistake with %q", file, err, want)
		}
	}
}

func TestPublicAPINeedsAPIKeysAndEncryption(t *testing.T) {
	t.Parallel()
	const exposed = "--api-keys=web:0123456789abcdef --auth=token --public=0.0.0.0:8000"
	for flags, want := range map[string]string{
		"":      "public_api needs api_keys",
		exposed: "public_api needs TLS",
		exposed + " --trusted-proxies=127.0.0.1/32": "public_api needs TLS",
		exposed + " --trusted-proxies=10.0.0.5/32":  "<nil>",
		exposed + newCertificateQuery(t):            "<nil>",
	} {
		if _, err := config.Load(append(strings.Fields(flags), "--public-api"), nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q gives %v, want %s", flags, err, want)
		}
	}
}

func TestMissingClientCAIsReported(t *testing.T) {
	t.Parallel()
	admin := "--admin=127.0.0.1:8000" + newCertificateQuery(t) + "&tls_client_ca=missing.pem"
	if _, err := config.Load([]string{admin}, nil); !strings.Contains(fmt.Sprint(err), "no such file") {
		t.Errorf("got %v, want a mistake about the missing file", err)
	}
}

func TestTokensAreNeededByDefaultOnlyIfAKeyImpliesIt(t *testing.T) {
	t.Parallel()
	const key = "--jwt.hmac-secret=0123456789abcdef"
	for args, want := range map[string]bool{"": false, key: true, key + " --auth=token": false} {
		var flags config.Flags
		if _, err := kong.Must(&flags, config.Options(nil)...).Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if got := flags.NeedsTokensByDefault(); got != want {
			t.Errorf("%q: NeedsTokensByDefault() = %t, want %t", args, got, want)
		}
	}
}

func TestPrintedHooksAndKeysHaveNoSecrets(t *testing.T) {
	t.Parallel()
	c, err := loadNamespaces(t, `hooks.rpc_by_prefix = ["a:=http://backend/rpc?key=hidden"]
		subscription_jwt.hmac_secret = "a hidden secret of 27 bytes"
		subscription_jwt.audience = "*"
		subscription_jwt.jwks_url = "https://backend/keys?key=hidden"
		namespace = [{prefix = "a:", subscribe_hook = "http://backend/subscribe?key=hidden"}]`)
	if err != nil {
		t.Fatal(err)
	}
	if printed := c.TOML(); strings.Contains(printed, "hidden") || !strings.Contains(printed, "backend/subscribe") {
		t.Errorf("the printed configuration reveals a secret, or lacks the hook:\n%s", printed)
	}
}
