package config_test

import (
	"strings"
	"testing"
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
