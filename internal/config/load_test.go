package config_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

// writeFile creates a temporary file that contains text, and returns its path.
func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestLaterSourcesOverrideEarlierOnes(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, file, variable, flag string
		want                       int
	}{
		{"default", "", "", "", 16384},
		{"file over default", "max_arguments = 10", "", "", 10},
		{"environment over file", "max_arguments = 10", "GOPUSH_MAX_ARGUMENTS=11", "", 11},
		{"flag over environment", "max_arguments = 10", "GOPUSH_MAX_ARGUMENTS=11", "--max-arguments=12", 12},
		{"flag over file", "max_arguments = 10", "", "--max-arguments=12", 12},
		{"flag over default", "", "", "--max-arguments=12", 12},
		{"the default again over a file", "max_arguments = 10", "", "--max-arguments=16384", 16384},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			args := []string{"--config", writeFile(t, "gopush.toml", row.file)}
			if row.flag != "" {
				args = append(args, row.flag)
			}
			c, err := config.Load(args, []string{"PATH=/bin", row.variable})
			if err != nil || c.MaxArguments != row.want {
				t.Errorf("file %q, variable %q, flag %q: max_arguments = %d, %v; want %d",
					row.file, row.variable, row.flag, c.MaxArguments, err, row.want)
			}
		})
	}
}

func TestMissingFileIsNamedOnce(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "missing.toml")
	_, err := config.Load([]string{"--config", file}, nil)
	if got := fmt.Sprint(err); strings.Count(got, file) != 1 || !strings.Contains(got, "no such file") {
		t.Errorf("got %v, want the cause, and the name of the file once", err)
	}
}

func TestListsAreReplacedNotExtended(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "gopush.toml", `public = ["127.0.0.1:1", "127.0.0.1:2"]
admin = "127.0.0.1:3,127.0.0.1:4"
ops = []`)
	c, err := config.Load([]string{"--config", file, "--public", "127.0.0.1:5", "--public", "127.0.0.1:6"},
		[]string{"GOPUSH_ALLOWED_HOSTS=a.example,b.example"})
	if err != nil {
		t.Fatal(err)
	}
	expectSetting(t, "public", c.Public, "[127.0.0.1:5 127.0.0.1:6]")
	expectSetting(t, "admin", c.Admin, "[127.0.0.1:3 127.0.0.1:4]")
	expectSetting(t, "ops", c.Ops, "[]")
	expectSetting(t, "allowed_hosts", c.AllowedHosts, "[a.example b.example]")
}

func TestPortZeroMayBeListenedOnTwice(t *testing.T) {
	t.Parallel()
	if _, err := config.Load([]string{"--public=127.0.0.1:0", "--admin=127.0.0.1:0", "--ops=127.0.0.1:0"}, nil); err != nil {
		t.Error(err)
	}
}

func TestLoadWithoutSourcesEqualsDefault(t *testing.T) {
	t.Parallel()
	c, err := config.Load(nil, nil)
	if err != nil {
		t.Fatalf("defaults do not load: %v", err)
	}
	if diff := cmp.Diff(config.Default(), c); diff != "" {
		t.Errorf("Load differs from Default:\n%s", diff)
	}
}

// TestEachMistakeNamesItsSetting has a row for each validation rule. Each error must name the
// setting and its source, and say what to do.
func TestEachMistakeNamesItsSetting(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, file string
		environ    []string
		args       []string
		want       string
	}{
		{"unknown line", "max_mesage_bytes = 1", nil, nil, "max_mesage_bytes (FILE:1): no such setting; did you mean max_message_bytes?"},
		{"swapped letters", "auht = 'token'", nil, nil, "auht (FILE:1): no such setting; did you mean auth?"},
		{"unknown section", "[limits]\nloops = 1", nil, nil, "limits (FILE:1): no such setting; the only sections are " + sections + "\n"},
		{"setting below a section", "[redis]\nauth = 'token'", nil, nil, "redis.auth (FILE:2): no such setting; did you mean auth? Put it above the first [section]\n"},
		{"unknown variable", "", []string{"GOPUSH_LOOOPS=1"}, nil, "GOPUSH_LOOOPS (the environment): no such setting; did you mean GOPUSH_LOOPS?"},
		{"unknown flag", "", nil, []string{"--looops=1"}, `unknown flag --looops, did you mean "--loops"?`},
		{"line of a wrong kind", "loops = { a = 1 }", nil, nil, "loops (FILE:1): must be a string"},
		{"section named like a setting", "[store]\nstore = 'redis'", nil, nil, "or a list of strings; the only sections are " + sections + "\n"},
		{"line of wrong syntax", "loops = ", nil, nil, "FILE: line 1:"},
		{"setting twice", "auth = 'none'\nauth = 'none'", nil, nil, "FILE: line 2: Key 'auth' has already been defined\n"},
		{"path of Windows", `data = "C:\gopush"`, nil, nil, `FILE: line 1: invalid escape in string '\g'; write \\ for \, or put the text in single quotes` + "\n"},
		{"secret without quotes", "redis.password = hunter", nil, nil, "FILE: line 1: expected value but found … instead; text stands in quotes"},
		{"size", "max_head_bytes = '9 miles'", nil, nil, `max_head_bytes = "9 miles" (FILE:1): a size is`},
		{"duration", "", []string{"GOPUSH_STORE_TIMEOUT=2"}, nil, `store_timeout = "2" (GOPUSH_STORE_TIMEOUT): a duration is`},
		{"number", "", nil, []string{"--loops=two"}, `loops = "two" (--loops): must be a whole number`},
		{"bool", "public_without_auth = 'maybe'", nil, nil, `public_without_auth = "maybe" (FILE:1): must be true or false`},
		{"level", "", []string{"GOPUSH_LOG_LEVEL=loud"}, nil, `log_level = "loud" (GOPUSH_LOG_LEVEL): must be debug, info, warn or error`},
		{"policy", "slow_consumers = ['a=keep']", nil, nil, `slow_consumers = "a=keep" (FILE:1): a policy is PREFIX=close`},
		{"rule", "rules = ['chat/=subscribe:friends']", nil, nil, `rules = "chat/=subscribe:friends" (FILE:1): a rule is PREFIX=subscribe:WHO`},
		{"two rules for a prefix", "", nil, []string{"--rules=a=publish:users", "--rules=a=publish:nobody"}, `(--rules): the prefix "a" is given twice`},
		{"short secret for JWTs", "", []string{"GOPUSH_JWT_HMAC_SECRET=0123456789abcde"}, nil, "jwt.hmac_secret = \"***\" (GOPUSH_JWT_HMAC_SECRET): the secret has fewer than 16 bytes"},
		{"no file with the secret for JWTs", "[jwt]\nhmac_secret_file = '/no/secret'", nil, nil, "jwt.hmac_secret (jwt.hmac_secret_file): open /no/secret"},
		{"no public key", "[jwt]\npublic_key = '/no/key'", nil, nil, `jwt.public_key = "/no/key" (FILE:2): open /no/key`},
		{"invalid public key", "", nil, []string{"--jwt.public-key=load_test.go"}, `jwt.public_key = "load_test.go" (--jwt.public-key): it contains no public key or certificate`},
		{"JWKS URL without a scheme", "", nil, []string{"--jwt.jwks-url=example.com/keys", "--jwt.audience=shop"}, `jwt.jwks_url = "example.com/keys" (--jwt.jwks-url): must be https://HOST/PATH`},
		{"audience without keys", "jwt.audience = 'push'", nil, nil, "jwt.hmac_secret: missing"},
		{"network", "trusted_networks = ['10.0.0.1']", nil, nil, `trusted_networks = "10.0.0.1" (FILE:1): a network is ADDRESS/BITS`},
		{"PROXY header required without trusted proxies", "", nil, []string{"--proxy-protocol=required"}, "proxy_protocol = \"required\" (--proxy-protocol): needs trusted_proxies"},
		{"no cache", "", nil, []string{"--cache-bytes=0"}, "cache_bytes (--cache-bytes): must be 1 or more"},
		{"address", "", nil, []string{"--public=6969"}, `public = "6969" (--public): an address is HOST:PORT`},
		{"word", "", nil, []string{"--store=sqlite"}, `store = "sqlite" (--store): must be one of pebble, memory, redis`},
		{"below the range", "min_heartbeat = '10ms'", nil, nil, `min_heartbeat = "10ms" (FILE:1): must be 1s or more`},
		{"above the range", "", []string{"GOPUSH_MAX_KEY_BYTES=256"}, nil, "max_key_bytes = 256 (GOPUSH_MAX_KEY_BYTES): must be 255 or less"},
		{"negative number", "max_connections = -1", nil, nil, "max_connections = -1 (FILE:1): must be 0 or more"},
		{"TLS certificate without key", "", nil, []string{"--public=:1?tls_cert=c.pem"}, "tls_cert and tls_key are given together"},
		{"unknown parameter of an address", "", nil, []string{"--public=:1?cert=c.pem"}, `"cert" is not an option of an address`},
		{"missing TLS files", "", nil, []string{"--admin=127.0.0.1:1?tls_cert=/no/c.pem&tls_key=/no/k.pem"}, "certificate of 127.0.0.1:1: open /no/c.pem"},
		{"client CA without TLS", "", nil, []string{"--admin=127.0.0.1:1?tls_client_ca=ca.pem"}, "tls_client_ca is for TLS"},
		{"missing client CA file", "", nil, []string{"--ops=127.0.0.1:1" + newCertificateQuery(t) + "&tls_client_ca=/no/ca.pem"}, "open /no/ca.pem"},
		{"client CA file without a certificate", "", nil, []string{"--ops=127.0.0.1:1" + newCertificateQuery(t) + "&tls_client_ca=load_test.go"}, "no certificate (PEM) is in load_test.go"},
		{"version of TLS", "", nil, []string{"--tls-min-version=1.1"}, "must be one of 1.2, 1.3"},
		{"one address twice", "", nil, []string{"--public=127.0.0.1:6970"}, `admin = ["127.0.0.1:6970"]: 127.0.0.1:6970 is an address of public already`},
		{"admin beyond loopback", "", nil, []string{"--admin=0.0.0.0:6970"}, "api_keys: missing: admin = 0.0.0.0:6970 is beyond loopback"},
		{"ops beyond loopback", "", []string{"GOPUSH_OPS=:6971"}, nil, "api_keys: missing: ops = :6971 is beyond loopback"},
		{"public beyond loopback", "public = ['[::]:6969']", nil, nil, "public_without_auth: missing: public = [::]:6969 is beyond loopback"},
		{"key that is too short", "", []string{"GOPUSH_API_KEYS=web:short"}, nil, "(GOPUSH_API_KEYS): the API key web: the secret has fewer than 8 bytes"},
		{"key name twice", "", nil, []string{"--api-keys=a:12345678,a:12345679"}, `api_keys = ["a:***", "a:***"] (--api-keys): the name a is given twice`},
		{"key name in two lists", "", []string{"GOPUSH_API_KEYS=a:12345678"}, []string{"--api-keys-read=a:12345679"}, `api_keys_read = ["a:***"] (--api-keys-read): the name a is in api_keys, too`},
		{"secret in two lists", "api_keys_read = ['a:12345678']", nil, []string{"--api-keys-push=b:12345678"}, `api_keys_push = ["b:***"] (--api-keys-push): the secret of b is in api_keys_read, too`},
		{"no file with keys that may only read", "", nil, []string{"--api-keys-read-file=/no/keys"}, "api_keys_read (api_keys_read_file): open /no/keys"},
		{"no key file", "", nil, []string{"--api-keys-file=/no/keys"}, "api_keys (api_keys_file): open /no/keys"},
		{"origin with a path", "", nil, []string{"--allowed-origins=https://example.com/app"}, `allowed_origins = ["https://example.com/app"] (--allowed-origins): https://example.com/app: an origin has no path: write https://example.com`},
		{"any origin for admins", "", nil, []string{"--admin-origins=*"}, `admin_origins = ["*"] (--admin-origins): * would let every web page`},
		{"admin origin without a scheme", "", nil, []string{"--admin-origins=example.com"}, `admin_origins = ["example.com"] (--admin-origins): example.com: an origin is`},
		{"advertised without a port", "", nil, []string{"--advertise-tcp=example.com"}, `advertise_tcp = ["example.com"] (--advertise-tcp): each must be HOST:PORT`},
		{"advertised without a host", "", nil, []string{"--advertise-tcp=:6969"}, `(--advertise-tcp): each must be HOST:PORT`},
		{"URL with a space", "", nil, []string{"--hooks.connect=http://a b/"}, "(--hooks.connect): must be"},
		{"secret of spaces", "", nil, []string{"--jwt.hmac-secret-file", writeFile(t, "secret", " \n \n")}, "must hold one line, the secret"},
		{"namespace in a variable that overrides the file", "[[namespace]]\nprefix = 'a'\nexpire = '1h'", []string{`GOPUSH_NAMESPACE={"prefix":"b","expire":1}`}, nil, "expire = 1 (GOPUSH_NAMESPACE)"},
		{"no file", "", []string{}, []string{"--config=/no/gopush.toml"}, "/no/gopush.toml: no such file"},
		{"no directory", "data = ''", nil, nil, "data (FILE:1): missing"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			file := writeFile(t, "gopush.toml", row.file)
			_, err := config.Load(append([]string{"--config", file}, row.args...), row.environ)
			got := strings.ReplaceAll(fmt.Sprintln(err), file, "FILE")
			if !strings.Contains(got, row.want) {
				t.Errorf("file %q, environment %q, flags %q:\n%s\nwant a line with\n  %s", row.file, row.environ, row.args, got, row.want)
			}
			if strings.Count(got, "\n") > 2 {
				t.Errorf("one mistake is reported as several:\n%s", got)
			}
		})
	}
}

func TestAllMistakesAreReportedTogether(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "gopush.toml", "nonsense = 1\nmax_key_bytes = 0\nloops = 'x'")
	_, err := config.Load([]string{"--config", file, "--engine=warp", "--max-head-bytes=?", "--ops=1.2.3.4:5"},
		[]string{"GOPUSH_NONSENSE=1", "GOPUSH_MIN_HEARTBEAT=soon"})
	mistakes, ok := errors.AsType[config.Mistakes](err)
	if !ok {
		t.Fatalf("Load = %v, want mistakes", err)
	}
	var reported []string
	for _, m := range mistakes {
		reported = append(reported, m.Setting)
	}
	slices.Sort(reported)
	want := []string{"GOPUSH_NONSENSE", "api_keys", "engine", "loops", "max_head_bytes", "max_key_bytes", "min_heartbeat", "nonsense"}
	if diff := cmp.Diff(want, reported); diff != "" {
		t.Errorf("settings with mistakes (-want +got):\n%s\n%v", diff, err)
	}
}

func TestAPIKeysComeFromFlagsAndFile(t *testing.T) {
	t.Parallel()
	keys := writeFile(t, "keys", "# backends\n\nbilling:a-long-secret\n  chat:another-secret \n")
	c, err := config.Load([]string{"--api-keys=web:secret-of-web", "--api-keys-file", keys, "--admin=0.0.0.0:6970"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := []config.APIKey{
		{Name: "web", Secret: "secret-of-web"},
		{Name: "billing", Secret: "a-long-secret"},
		{Name: "chat", Secret: "another-secret"},
	}
	if diff := cmp.Diff(want, c.APIKeys); diff != "" {
		t.Errorf("API keys (-want +got):\n%s", diff)
	}
}

// API keys with limited rights are read from flags and files too. They are sufficient for a
// listener beyond loopback.
func TestAPIKeysWithFewerRightsComeFromFlagsAndFile(t *testing.T) {
	t.Parallel()
	c, err := config.Load([]string{
		"--api-keys-read=a:secret-of-a", "--api-keys-read-file", writeFile(t, "readers", "b:secret-of-b"),
		"--api-keys-push=c:secret-of-c", "--api-keys-push-file", writeFile(t, "pushers", "d:secret-of-d"), "--admin=0.0.0.0:6970",
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := [][]config.APIKey{nil, {{Name: "a", Secret: "secret-of-a"}, {Name: "b", Secret: "secret-of-b"}}, {{Name: "c", Secret: "secret-of-c"}, {Name: "d", Secret: "secret-of-d"}}}
	if diff := cmp.Diff(want, [][]config.APIKey{c.APIKeys, c.APIKeysRead, c.APIKeysPush}); diff != "" {
		t.Errorf("API keys (-want +got):\n%s", diff)
	}
}

func TestAPIKeySecretsAreNeverPrinted(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "keys", "web:hush-hush-1\nbroken hush-hush-2\n")
	c, err := config.Load([]string{"--api-keys=a:hush-hush-3"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, badFile := config.Load([]string{"--api-keys-file", file}, nil)
	_, badKey := config.Load([]string{"--api-keys=hush-hush-4"}, nil)
	for what, output := range map[string]string{
		"TOML": c.TOML(), "Map": fmt.Sprint(c.Map()), "%v": fmt.Sprintf("%v", c), "%#v": fmt.Sprintf("%#v", c),
		"a broken file of keys": badFile.Error(), "a broken key": badKey.Error(),
	} {
		if strings.Contains(output, "hush") {
			t.Errorf("%s reveals a secret: %s", what, output)
		}
	}
	if want := "a:***"; !strings.Contains(c.TOML(), want) {
		t.Errorf("TOML does not name the key as %s:\n%s", want, c.TOML())
	}
}

func TestLongNameOfAnAPIKeyIsNotTakenForItsSecret(t *testing.T) {
	t.Parallel()
	expectSetting(t, "the API key", config.APIKey{Name: "notification-service", Secret: "qzvkwhtrbn"}, "notification-service:***")
}

// sections lists the sections of the file, as mistakes name them.
const sections = "[cluster], [hooks], [jwt], [postgres], [redis], [subscription_jwt], [webhook], [webpush], [[phone_app]], [[pusher]] and [[namespace]]"

// expectSetting compares the text of a setting with the wanted one.
func expectSetting(t *testing.T, name string, value any, want string) {
	t.Helper()
	if got := fmt.Sprint(value); got != want {
		t.Errorf("%s = %s, want %s", name, got, want)
	}
}
