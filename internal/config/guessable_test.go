package config_test

import (
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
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
	causes["GOPUSH_JWT_HMAC_SECRET=a-string-secret-at-least-256-bits-long"] = "placeholder"
	causes["GOPUSH_API_KEYS=9f86d081884c7d659a2feaa0c55ad015:Production-EU"] = "write NAME:SECRET"
	causes["GOPUSH_API_KEYS=9f86d081884c7d65:CRM"] = "write NAME:SECRET"
	causes["GOPUSH_JWT_OLD_HMAC_SECRET=${OLD_KEY}"] = "remove this setting"
	causes["GOPUSH_HOOKS_SECRET=changeme"] = "placeholder"
	causes["GOPUSH_HOOKS_SECRET=your-secret-here"] = "openssl rand -hex 32"
	causes["GOPUSH_CLUSTER_SECRET=<the secret of the cluster>"] = "move this text to cluster.old_secret"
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
	for _, secret := range []string{
		"9f86d081884c7d659a2feaa0c55ad015", "setQ1-x_9$f86d081884c7==", "correct horse battery staple",
		"exchange-messages-9f86d081884c7d65", "Interchange_IT_9f86d081884c7d65", "gravel replacement orbit lantern",
	} {
		c, err := config.Load(nil, []string{fmt.Sprintf(secretForms[0], secret), fmt.Sprintf(secretForms[3], secret), fmt.Sprintf(secretForms[5], secret)})
		if warnings := c.AccessWarnings(); err != nil || len(warnings) > 0 {
			t.Errorf("%q gives %v and the warnings %v, want neither", secret, err, warnings)
		}
	}
}

func TestRandomSecretsAreAcceptedInEveryEncoding(t *testing.T) {
	t.Parallel()
	random := rand.NewChaCha8([32]byte{1})
	var keys []string
	for i := range 500 {
		secret := make([]byte, 24)
		_, _ = random.Read(secret)
		for j, text := range []string{
			hex.EncodeToString(secret), base32.StdEncoding.EncodeToString(secret),
			base64.StdEncoding.EncodeToString(secret), base64.URLEncoding.EncodeToString(secret),
		} {
			keys = append(keys, fmt.Sprintf("key-%d-%d:%s", i, j, text))
		}
	}
	if _, err := config.Load([]string{"--api-keys", strings.Join(keys, ",")}, nil); err != nil {
		t.Error(err)
	}
}

func TestPasswordsOfOtherServersMayBePlaceholders(t *testing.T) {
	t.Parallel()
	if _, err := config.Load([]string{"--store=redis", "--redis.address=127.0.0.1:6379", "--redis.password=changeme"}, nil); err != nil {
		t.Error(err)
	}
	registryLogin := []string{"--cluster.secret=0123456789abcdef", "--cluster.registry-username=a", "--cluster.registry-password=changeme"}
	if _, err := config.Load(slices.Concat(clusterArgs, registryLogin), nil); err != nil {
		t.Error(err)
	}
}

// printedSecret matches a secret that a sample gives in TOML, JSON, a variable, a flag, or
// an API key with its own rights.
var printedSecret = regexp.MustCompile(
	`(?:\b(?:hmac_|old_)?secret"? *[=:] *"([^"…\n]+)"|(?:_SECRET=| read secret=|--[\w.-]*secret[ =]|(?:API_KEYS\w*=|--api-keys[\w-]* |api_keys\w* *= *\[?")\w+:)([\w<>-]+))`)

func TestSecretsOfSamplesAreRefused(t *testing.T) {
	t.Parallel()
	found := map[string]string{}
	collect := func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "node_modules":
			return fs.SkipDir
		case entry.IsDir() || slices.Contains([]string{".go", ".js", ".png"}, filepath.Ext(path)):
			return nil // The programs of the examples generate their secrets.
		}
		text, err := os.ReadFile(path)
		for _, match := range printedSecret.FindAllSubmatch(text, -1) {
			found[string(match[1])+string(match[2])] = path
		}
		return err
	}
	for _, root := range []string{"README.md", "docs", "examples", "packaging"} {
		if err := filepath.WalkDir("../../"+root, collect); err != nil {
			t.Fatal(err)
		}
	}
	if found["the previous secret"] == "" || found["SECRET"] == "" {
		t.Fatalf("the test has found only %v", found)
	}

	for _, usual := range []string{
		"<YOUR_JWT_SECRET_HERE>", "<a long, random secret>", "dev-secret-change-me", "pleaseChangeThisSecret",
		"SECRET_KEY_CHANGE_ME", "super.secret.changeit", "dev-secret-change-in-production", "exchange-secret-change-me",
	} {
		found[usual] = "many a sample"
	}

	c := config.Default()
	for secret, path := range found {
		c.JWTSecret, c.HookSecret = config.Secret(secret), config.Secret(secret)
		c.APIKeys = []config.APIKey{{Name: "web", Secret: secret}}
		if mistakes := c.Validate(); len(mistakes) != 3 {
			t.Errorf("%s has the secret %q, which three settings must refuse, but got %v", path, secret, mistakes)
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
		"proxy_protocol = 'required'":                                          "needs trusted_proxies",
		"proxy_protocol = 'required'\ntrusted_proxies = ['10.0.0.5/32']":       "<nil>",
		"trusted_proxies = ['0.0.0.0/0']":                                      "<nil>",
	} {
		if _, err := loadNamespaces(t, file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q gives %v, want %s", file, err, want)
		}
	}
}
