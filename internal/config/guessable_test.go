package config_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"gopush/internal/config"
)

// secretForms lists the settings with a secret that admits its holder.
var secretForms = []string{
	"GOPUSH_JWT_HMAC_SECRET=%s",
	"GOPUSH_JWT_OLD_HMAC_SECRET=%s",
	"GOPUSH_SUBSCRIPTION_JWT_HMAC_SECRET=%s",
	"GOPUSH_API_KEYS=web:%s",
	"GOPUSH_API_KEYS_PUSH=web:%s",
	`GOPUSH_PUSHER={"id":"1","key":"k","secret":"%s"}`,
	`GOPUSH_PUSHER={"id":"1","key":"k","secret":"0123456789abcdef","old_secret":"%s"}`,
}

func TestGuessableSecretsAreRefusedUnlessAllowed(t *testing.T) {
	t.Parallel()
	causes := map[string]string{
		"GOPUSH_API_KEYS=9f86d081884c7d659a2feaa0c55ad015:production": "write NAME:SECRET",
		"GOPUSH_JWT_HMAC_SECRET=-----BEGIN PUBLIC KEY-----":           "jwt.public_key",
		"GOPUSH_HOOKS_SECRET={env.HOOK_SECRET}":                       "does not replace",
		"GOPUSH_JWT_HMAC_SECRET=${KEY}":                               "does not replace",
		"GOPUSH_JWT_HMAC_SECRET=$SECRET_OF_PRODUCTION":                "does not replace",
		"GOPUSH_JWT_HMAC_SECRET=Set JWT_SECRET in .env":               "placeholder",
		"GOPUSH_JWT_HMAC_SECRET=your-256-bit-secret":                  "placeholder",
		`GOPUSH_PUSHER={"id":"1","key":"k","secret":"0123456789a"}`:   "fewer than 12 bytes",
		"GOPUSH_API_KEYS=web:changeme":                                "placeholder",
	}
	for _, form := range secretForms {
		causes[fmt.Sprintf(form, "hunter2")] = "fewer than"
		causes[fmt.Sprintf(form, "${SOME_LONG_NAME_2}")] = "does not replace"
		causes[fmt.Sprintf(form, "create the secrets in .env")] = "placeholder"
	}
	for variable, cause := range causes {
		_, err := config.Load(nil, []string{variable})
		if got := fmt.Sprint(err); !strings.Contains(got, cause) || !strings.Contains(got, "allow_short_secrets = true") {
			t.Errorf("%s gives %v, want a refusal with %q and the setting that accepts it", variable, err, cause)
		} else if strings.Contains(got, "hunter2") || strings.Contains(got, "9f86d") {
			t.Errorf("the refusal %q has the secret", got)
		}
		c, err := config.Load([]string{"--allow-short-secrets"}, []string{variable})
		if warnings := c.AccessWarnings(); err != nil || len(warnings) != 1 || !strings.Contains(warnings[0].Text, cause) {
			t.Errorf("if allowed, %s gives %v and the warnings %v, want one with %q", variable, err, warnings, cause)
		}
	}
}

func TestOrdinarySecretsAreAccepted(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{"9f86d081884c7d659a2feaa0c55ad015", "setQ1-x_9$f86d081884c7==", "correct horse battery staple"} {
		c, err := config.Load(nil, []string{fmt.Sprintf(secretForms[0], secret), fmt.Sprintf(secretForms[3], secret), fmt.Sprintf(secretForms[5], secret)})
		if warnings := c.AccessWarnings(); err != nil || len(warnings) > 0 {
			t.Errorf("%q gives %v and the warnings %v, want neither", secret, err, warnings)
		}
	}
}

func TestChangedFileWithAGuessableSecretIsRefused(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "secret", "0123456789abcdef")
	c, err := config.Load([]string{"--jwt.hmac-secret-file", file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("${SOME_LONG_NAME_2}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.ReadJWTSettings(); !strings.Contains(fmt.Sprint(err), "the secret is public") {
		t.Errorf("reading the changed file gives %v, want a refusal", err)
	}
}

func TestSettingsThatProtectNothingAreRefused(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		`namespace = [{prefix = "private:*", subscribe = "nobody"}]`:           "leave the * out",
		`namespace = [{prefix = "private: ", subscribe = "nobody"}]`:           "ends with a space",
		`namespace = [{prefix = "a*b:", subscribe = "nobody"}]`:                "<nil>",
		`rules = ["private/*=subscribe:nobody"]`:                               "leave the * out",
		`rules = ["private/ =subscribe:nobody"]`:                               "ends with a space",
		"trusted_networks = ['10.0.0.0/8']\ntrusted_proxies = ['0.0.0.0/0']":   "needs no API key",
		"trusted_networks = ['10.0.0.0/8']\ntrusted_proxies = ['10.0.0.5/32']": "<nil>",
		"trusted_proxies = ['0.0.0.0/0']":                                      "<nil>",
	} {
		if _, err := loadNamespaces(t, file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q gives %v, want %s", file, err, want)
		}
	}
}
