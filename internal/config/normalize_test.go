package config_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

// The white space and quotes that copying, YAML or environment files add around a value are
// ignored.
func TestSpaceAndQuotesAroundValueAreIgnored(t *testing.T) {
	t.Parallel()
	value := map[string]string{
		"MAX_ARGUMENTS": "100", "API_KEYS_ON_LOOPBACK": "true", "LOG_LEVEL": "debug", "LOG_FORMAT": "json", "MAX_MESSAGE_BYTES": "2MiB", "DEFAULT_EXPIRE": "12h",
		"API_KEYS_FILE": writeFile(t, "keys", "web:secret-of-web"), "HOOKS_CONNECT": "https://app.example.com/connect",
		"ALLOWED_ORIGINS": "https://a.example", "TRUSTED_PROXIES": "10.0.0.5/32", "ADVERTISE_TCP": "push.example.com:6969", "PUBLIC": "127.0.0.1:1",
	}
	load := func(around string) config.Config {
		var environ []string
		for name, v := range value {
			environ = append(environ, "GOPUSH_"+name+"="+fmt.Sprintf(around, v))
		}
		c, err := config.Load(nil, environ)
		if err != nil {
			t.Errorf("%q: %v", around, err)
		}
		return c
	}
	want := load("%s")
	for _, around := range []string{"%s\r", "%s\n", "%s ", " %s", "%s\t", "%s\u00a0", "\ufeff%s", "%s\u200b", "\"%s\"\r", "'%s' "} {
		if diff := cmp.Diff(formatWithSecrets(want), formatWithSecrets(load(around))); diff != "" {
			t.Errorf("%q around values (-want +got):\n%s", around, diff)
		}
	}
}

// Lists may have spaces after commas, one element per line as in YAML, or quotes around each
// element.
func TestListsAcceptCommonSeparatorsAndQuotes(t *testing.T) {
	t.Parallel()
	lists := map[string][]string{
		"GOPUSH_ALLOWED_HOSTS": {"a.example", "b.example"}, "GOPUSH_ALLOWED_ORIGINS": {"https://a.example", "https://b.example"},
		"GOPUSH_TRUSTED_PROXIES": {"10.0.0.5/32", "fd00::/8"}, "GOPUSH_REDIS_ADDRESS": {"a.example:1", "b.example:2"},
		"GOPUSH_API_KEYS": {"web:secret-of-web", "billing:a-long-secret"}, "GOPUSH_RULES": {"a/=subscribe:users", "b/=subscribe:token publish:users"},
	}
	load := func(separator, quote string) config.Config {
		environ := []string{"GOPUSH_STORE=redis"}
		for name, list := range lists {
			environ = append(environ, name+"="+quote+strings.Join(list, quote+separator+quote)+quote)
		}
		c, err := config.Load(nil, environ)
		if err != nil {
			t.Errorf("%q between elements: %v", separator, err)
		}
		return c
	}
	want := load(",", "")
	if len(want.AllowedHosts) != 2 || len(want.APIKeys) != 2 || want.Rules[1].Prefix != "b/" {
		t.Fatalf("with commas: %+v", want)
	}
	for _, separator := range []string{", ", " , ", "\n", "\r\n", ",\n", ",,"} {
		for _, quote := range []string{"", `"`, "'"} {
			if diff := cmp.Diff(formatWithSecrets(want), formatWithSecrets(load(separator, quote))); diff != "" {
				t.Errorf("%s%q%s between elements (-want +got):\n%s", quote, separator, quote, diff)
			}
		}
	}
}

// A number with a leading zero is decimal, not octal as in C.
func TestNumbersAreDecimal(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{"0100": 100, "007": 7, "1_000": 1000} {
		if c, err := config.Load([]string{"--max-arguments", text}, nil); err != nil || c.MaxArguments != want {
			t.Errorf("max_arguments = %s: %d, %v, want %d", text, c.MaxArguments, err, want)
		}
	}
}

// The name of the configuration file is unquoted and trimmed like other values.
func TestConfigFileNameIsNormalized(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "gopush.toml", "node = 'a'")
	for _, around := range []string{`"%s"`, "%s\r", "%s "} {
		// kong reads GOPUSH_CONFIG from the real environment, so this test uses the flag.
		if c, err := config.Load([]string{"--config", fmt.Sprintf(around, file)}, nil); err != nil || c.Node != "a" {
			t.Errorf("--config %q: node %q, %v", around, c.Node, err)
		}
	}
}

func TestUndialableAddressesAreReported(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"a:", "a:99999", "a:0", "a:1/0", "a:1;b:2", "<host>:1", "a b:1", "a:1 # main", "p@a:1", "${REDIS_HOST}:1"} {
		_, err := config.Load([]string{"--store", "redis", "--redis.address", address}, nil)
		if !strings.Contains(fmt.Sprint(err), "each must be HOST:PORT") {
			t.Errorf("redis.address = %s: %v, want the form of an address", address, err)
		}
		if _, _, bad := net.SplitHostPort(address); bad != nil {
			continue
		}
		c, err := config.Load([]string{"--store", "redis", "--redis.address", "a:1", "--redis.address", address}, nil)
		if err != nil || !strings.Contains(c.Warnings().Error(), "nobody can connect to it") {
			t.Errorf("redis.address = %s beside another one: %v, want a warning alone", address, err)
		}
	}
	for _, address := range []string{"a:6379", "a:redis", "[::1]:1", "[fe80::1%eth0]:1", "my_redis:1"} {
		if _, err := config.Load([]string{"--store", "redis", "--redis.address", address}, nil); err != nil {
			t.Errorf("redis.address = %s: %v", address, err)
		}
	}
	for _, address := range []string{"127.0.0.1 :1", "<host>:1", "a/b:1"} {
		if _, err := config.Load([]string{"--public", address}, nil); !strings.Contains(fmt.Sprint(err), "an address is HOST:PORT") {
			t.Errorf("public = %s: %v, want the form of an address", address, err)
		}
	}
	c, err := config.Load([]string{"--public", "*:1", "--auth", "token"}, nil)
	if err != nil || c.Public[0].HostPort != ":1" {
		t.Errorf("public = *:1: %v, %v, want :1", c.Public, err)
	}
}

// Values that are valid but probably unintended cause a warning, which does not contain the secret.
func TestSuspiciousSecretsAndHostsCauseWarning(t *testing.T) {
	t.Parallel()
	for environ, want := range map[string]string{
		`GOPUSH_JWT_HMAC_SECRET="0123456789abcdef"`:     "jwt.hmac_secret: it stands in quotation marks",
		"GOPUSH_JWT_HMAC_SECRET=0123456789abcdef\n":     "jwt.hmac_secret: it has an invisible character, U+000A (line feed)",
		"GOPUSH_JWT_HMAC_SECRET=0123456789abcdef ":      "jwt.hmac_secret: it begins or ends with a space",
		"GOPUSH_API_KEYS=web: 0123456789abcdef":         "api_keys: the secret of web: it begins or ends with a space",
		`GOPUSH_API_KEYS=web:"0123456789abcdef"`:        "api_keys: the secret of web: it stands in quotation marks",
		"GOPUSH_API_KEYS=web:0123456789abcdef\u200b":    "api_keys: the secret of web: it has an invisible character, U+200B",
		"GOPUSH_API_KEYS=web:0123456789abcdef b:012345": "api_keys: the secret of web: it has another NAME:SECRET",
		"GOPUSH_API_KEYS=web:0123456789abcdef # mine":   "api_keys: the secret of web: it has a # behind a space",
		"GOPUSH_JWT_HMAC_SECRET=0123456789$abcdef":      "",
		"GOPUSH_SLOW_CONSUMERS=ticker/*=latest":         `slow_consumers = "ticker/*": it is for keys that begin so, with a *`,
		"GOPUSH_SLOW_CONSUMERS=a/=drop, b/ =drop":       `slow_consumers = "b/ ": the prefix of keys: it begins or ends with a space`,
		"GOPUSH_SLOW_CONSUMERS==drop,a b/=drop":         "",
		"GOPUSH_DATA=~/gopush":                          `data = "~/gopush": nothing has replaced ~/`,
		"GOPUSH_NODE=${HOSTNAME}":                       `node = "${HOSTNAME}": nothing has replaced ${HOSTNAME`,
		"GOPUSH_DATA=/srv/a~b$/1":                       "",
		"GOPUSH_DATA=/srv/b\xfcro":                      "",
		"GOPUSH_DATA=/a\u00a0b/{env.NAME}":              "nothing has replaced {env.NAME}",
		"GOPUSH_ALLOWED_ORIGINS=*":                      "",
		"GOPUSH_ALLOWED_HOSTS=http://a.example":         "allowed_hosts = http://a.example: ",
		"GOPUSH_ALLOWED_HOSTS=*.example.com":            "allowed_hosts = *.example.com: ",
		"GOPUSH_ALLOWED_HOSTS=a.example;b.example":      "allowed_hosts = a.example;b.example: ",
		"GOPUSH_ALLOWED_HOSTS=push.example.com:6970":    "",
		"GOPUSH_API_KEYS=web:c2VjcmV0+of/d2Vi==":        "",
	} {
		c, err := config.Load(nil, []string{environ})
		if err != nil {
			t.Errorf("%q: %v", environ, err)
			continue
		}
		warnings := ""
		if found := c.Warnings(); len(found) > 0 {
			warnings = found.Error()
		}
		if !strings.Contains(warnings, want) || want == "" && warnings != "" || strings.Contains(warnings, "0123456789") {
			t.Errorf("%q: warnings %q, want %q", environ, warnings, want)
		}
	}
}

// formatWithSecrets returns a configuration as text, including the secrets of its API keys.
func formatWithSecrets(c config.Config) string {
	text := c.TOML()
	for _, key := range c.APIKeys {
		text += key.Name + ":" + key.Secret + "\n"
	}
	return text
}

// The output of gopush check-config is a configuration file, but its masked secrets must be
// refused.
func TestMaskedSecretsAreNotUsed(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "gopush.toml", load(t, []string{"--store=redis", "--redis.address=a:1", "--redis.password=pw"}).TOML())
	if _, err := config.Load([]string{"--config", file}, nil); !strings.Contains(fmt.Sprint(err), "check-config masks secrets") {
		t.Errorf("a printed configuration: %v, want that its secrets are masked", err)
	}
}

// An empty API key file causes a warning, because the script that writes the file may have failed.
func TestEmptyAPIKeyFileCausesWarning(t *testing.T) {
	t.Parallel()
	c := load(t, []string{"--api-keys-push-file", writeFile(t, "keys", "# none\n")})
	if warnings := c.Warnings().Error(); !strings.Contains(warnings, "api_keys_push_file") || !strings.Contains(warnings, "no API key") {
		t.Errorf("warnings %q, want that there is no API key", warnings)
	}
}

func TestRegistryListMayContainSpaces(t *testing.T) {
	t.Parallel()
	for written, want := range map[string]string{
		"static:a=10.0.0.1:1, b=10.0.0.2:1": "static:a=10.0.0.1:1,b=10.0.0.2:1", "zookeeper://10.0.0.1:1 ,10.0.0.2:1/x ": "zookeeper://10.0.0.1:1,10.0.0.2:1/x",
	} {
		c, err := config.Load([]string{
			"--store=redis", "--redis.address=a:1", "--cluster.secret=0123456789abcdef", "--node=b", "--cluster.registry", written,
		}, nil)
		if err != nil || c.ClusterRegistry != want {
			t.Errorf("cluster.registry = %q: %q, %v, want %q", written, c.ClusterRegistry, err, want)
		}
	}
}
