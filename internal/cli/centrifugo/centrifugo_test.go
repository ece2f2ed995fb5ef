package centrifugo_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/BurntSushi/toml"

	"gopush/internal/cli/centrifugo"
	"gopush/internal/config"
)

// importText imports a file whose format follows from its content.
func importText(t *testing.T, text string, environ ...string) centrifugo.Result {
	t.Helper()
	result, err := centrifugo.Import(centrifugo.Source{FileName: "config", Content: []byte(text), Environ: environ})
	if err != nil {
		t.Fatalf("Import(%s): %v", text, err)
	}
	return result
}

// names returns the options that the notes are about.
func names(notes []centrifugo.Note) (all []string) {
	for _, note := range notes {
		all = append(all, note.Options...)
	}
	return all
}

// settingsOf returns the printed settings, without the spaces that align them.
func settingsOf(result centrifugo.Result) string {
	return regexp.MustCompile(` +=`).ReplaceAllString(result.TOML(), " =")
}

func readSample(t testing.TB, name string) string {
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

var samples = []string{"config.json", "config.yaml", "config.toml", "version5.json"}

func TestEveryFormGivesTheSameSettings(t *testing.T) {
	t.Parallel()
	reference := importText(t, readSample(t, "config.json"))
	if want := `jwt.hmac_secret = "a secret with // and # and /* in it"`; !strings.Contains(settingsOf(reference), want) {
		t.Fatalf("the result lacks %s:\n%s", want, reference.TOML())
	}
	for _, sample := range samples {
		text, inUTF16 := readSample(t, sample), "\xff\xfe"
		for _, unit := range utf16.Encode([]rune(text)) {
			inUTF16 += string([]byte{byte(unit), byte(unit >> 8)})
		}
		for form, content := range map[string]string{"plain": text, "Windows": "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), "UTF-16": inUTF16} {
			for _, name := range []string{sample, "standard input"} {
				got, err := centrifugo.Import(centrifugo.Source{FileName: name, Content: []byte(content)})
				if err != nil || got.TOML() != reference.TOML() {
					t.Errorf("%s in the form %s, named %s: error %v, failures %v, and the settings\n%s", sample, form, name, err, got.Failures, got.TOML())
				}
			}
		}
	}
}

// The command checks the flags, so they must mean the same as the file that it prints.
func TestFlagsEqualTheFile(t *testing.T) {
	t.Parallel()
	result := importText(t, readSample(t, "config.json"), `CENTRIFUGO_HTTP_API_KEY=a "key", with \ and ü`, "CENTRIFUGO_ENGINE_TYPE=redis")
	file := filepath.Join(t.TempDir(), "gopush.toml")
	if err := os.WriteFile(file, []byte(result.TOML()), 0o600); err != nil {
		t.Fatal(err)
	}
	fromFile, err := config.Load([]string{"--config", file}, nil)
	if err != nil || fromFile.APIKeys[0].Secret != `a "key", with \ and ü` {
		t.Fatalf("the file gives the error %v, or another API key:\n%s", err, result.TOML())
	}
	if fromFlags, err := config.Load(result.Flags(), nil); err != nil || !reflect.DeepEqual(fromFlags, fromFile) {
		t.Errorf("the flags %q give the error %v, or other settings than the file", result.Flags(), err)
	}
}

// insecureUserChannels holds options with which only the subscribe proxy refuses clients.
const insecureUserChannels = "client.insecure: true\nchannel.proxy.subscribe.endpoint: http://b/s\n" +
	"channel.without_namespace: {allow_user_limited_channels: true, subscribe_proxy_enabled: true}"

func TestOptionsAreTranslated(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, variables, want, unwanted string }{
		{`{"client.insecure": "1"}`, "", `subscribe = "everybody"`, ""},
		{`{"Client": {"INSECURE": true}}`, "CENTRIFUGO_CLIENT_INSECURE=", `publish = "everybody"`, ""},
		{`{"client": {"insecure": true}}`, "CENTRIFUGO_CLIENT_INSECURE=false", `client_tokens = "required"`, "everybody"},
		{`{"client_insecure": true}`, "CENTRIFUGO_CLIENT_INSECURE=0", `client_tokens = "required"`, "everybody"},
		{`{"client_insecure": true, "log": {"level": "trace"}, "node": {"name": "n"}}`, "", `log_level = "debug"`, "everybody"},
		{"", "CENTRIFUGO_CHANNEL_NAMESPACES=a-b;CENTRIFUGO_CHANNEL_NAMESPACES_A_B_PRESENCE=1", `presence = "nobody"`, ""},
		{"", `CENTRIFUGO_CHANNEL_NAMESPACES=[{"name": "chat", "allow_recovery": true}]`, `resume = "requested"`, ""},
		{"", `CENTRIFUGO_NAMESPACES=[{"name": "chat"}];CENTRIFUGO_PORT=tcp://10.0.0.1:80`, `prefix = "chat:"`, ":80\""},
		{`{"port": "9000", "internal_port": 9001, "api_key": "a long API key"}`, "", `admin = [":9001"]`, "allow_short_secrets"},
		{`{"port": "9000", "internal_port": 9001}`, "", `public = [":9000"]`, "admin ="},
		{"", "CENTRIFUGO_ENGINE_TYPE=redis;CENTRIFUGO_ENGINE_REDIS_ADDRESS=tcp://r.example:6380", `["r.example:6380"]`, ""},
		{`{"token_hmac_secret_key": 12345}`, "", "allow_short_secrets = true", ""},
		{`{"token_hmac_secret_key": "old", "token_jwks_public_endpoint": "https://login.example/keys", "token_audience": "a"}`, "", "jwt.jwks_url", "hmac"},
		{`{"client": {"ping_interval": "300s"}}`, "", `centrifuge_ping_interval = "5m0s"`, ""},
		{`{"ping_interval": "2h"}`, "", `centrifuge_ping_interval = "1h0m0s"`, ""},
		{"", "CENTRIFUGO_CLIENT_PING_INTERVAL=10s", `centrifuge_ping_interval = "25s"`, ""},
		{`{"client_user_connection_limit": 3}`, "", "max_connections_per_user = 3", ""},
		{"", "CENTRIFUGO_CLIENT_USER_CONNECTION_LIMIT=2", "max_connections_per_user = 2", ""},
		{`{"health": true}`, "", `allowed_origins = ["https://none.invalid"]`, ""},
		{`{"allowed_origins": ["file://"]}`, "", `allowed_origins = ["file://"]`, ""},
		{`{"allowed_origins": ["*.a.example", "http://localhost:*", "https://b.example/"]}`, "", `["https://*.a.example", "http://*.a.example"]`, ""},
		{`{"channel": {"namespace_boundary": ".", "namespaces": [{"name": "a.b"}, {"name": "cd"}]}}`, "", `prefix = "cd."`, "a.b"},
		{`{"channel": {"namespaces": [{"name": "ab", "subscription_type": "map", "allow_subscribe_for_client": true}]}}`, "", `subscribe = "nobody"`, "users"},
		{`{"proxy_sub_refresh": true, "proxy_sub_refresh_endpoint": "http://b/r"}`, "", `sub_refresh_hook = "http://b/r"`, ""},
		{`{"proxy_connect_endpoint": "http://b/c"}`, "", "hooks.headers = []", ""},
		{
			`{"client": {"proxy": {"connect": {"enabled": true, "endpoint": "http://b/c", "http": {"static_headers": {"x-key": "${CENTRIFUGO_VAR_K}"}}}}}}`,
			"CENTRIFUGO_VAR_K=a,b", `hooks.static_headers = ["X-Key:a,b"]`, "",
		},
		{`{"engine": "redis", "redis_address": "rediss://u:p@r.example"}`, "", "[\"r.example:6379\"]\nredis.username = \"u\"\nredis.password = \"p\"\nredis.tls = true", ""},
		{
			`{"engine": {"type": "redis", "redis": {"address": "redis+sentinel://a:1?sentinel_master_name=m&addr=b:2"}}}`, "",
			"[\"a:1\", \"b:2\"]\nredis.sentinel_master = \"m\"", "",
		},
		{`{"broker": {"enabled": true, "type": "postgres", "postgres": {"dsn": "postgres://db/app"}}}`, "", `postgres.url = "postgres://db/app"`, ""},
		{"client.connection_limit: 7", "", "max_connections = 7", ""},
		{"channel.max_length: 300", "", "max_key_bytes = 255", ""},
		{"client.queue_max_size: 2097152", "", "max_pending_bytes = 2097152", ""},
		{"shutdown.timeout: 2m", "", `drain_timeout = "2m"`, ""},
		{"client.insecure: true\nwebsocket.message_size_limit: 2000\nemulation.max_request_body_size: 1000", "", "max_message_bytes = 1000", ""},
		{"client.insecure: true\nwebsocket.message_size_limit: 99000\nemulation.max_request_body_size: 65536", "", "max_message_bytes = 99000", ""},
		{"client.disallow_anonymous_connection_tokens: true", "", `auth = "token"`, "require_user"},
		{"user_subscribe_to_personal: true\nuser_personal_channel_namespace: ab\nnamespaces: [{name: ab}]", "", `personal_key_prefix = "ab:#"`, ""},
		{"user_subscribe_to_personal: true", "", `personal_key_prefix = "#"`, ""},
		{"channel.namespace_boundary: ''", "", `namespace_separator = ":"`, ""},
		{"channel_namespace_boundary: /", "", `namespace_separator = "/"`, ""},
		{"client.connection_limit: ''", "", `auth = "token"`, "max_connections ="},
		{"allow_publish_for_client: true\nnamespaces: [{name: ab}]", "", "client_publish_rate = 0", ""},
		{"join_leave: true", "", "presence = \"nobody\"\nlist_members = false\njoin_leave = \"requested\"", ""},
		{"join_leave: true\npresence: true\nforce_push_join_leave: true", "", `join_leave = "all"`, "list_members"},
		{"allowed_delta_types: [fossil]", "", "deltas = true", ""},
		{insecureUserChannels, "", `subscribe_markers = "$#"`, ""},
		{"proxy_connect_endpoint: https://b/c\nallow_anonymous_connect_without_token: true", "", `hooks.connect_default = "anonymous"`, ""},
		{"proxy_connect_endpoint: http://b/c\nproxy_include_connection_meta: true", "", "hooks.include_meta = true", "hooks.binary"},
		{"proxy_connect_endpoint: http://b/c\nproxy_binary_encoding: true", "", "hooks.binary = true", "hooks.include_meta"},
		{"proxy_connect_endpoint: http://b/c\nproxy_http_headers: [host, cookie]", "", `hooks.headers = ["Cookie"]`, ""},
		{"proxy_connect_endpoint: http://b/c\nproxy_refresh_endpoint: http://b/r\nproxy_static_http_headers: [{key: a, value: b}]", "", `hooks.static_headers = ["A:b"]`, ""},
		{"subscribe_proxy_name: ab\nproxy_subscribe_endpoint: http://b/s", "", `subscribe_hook = "http://b/s"`, ""},
		{
			"channel.without_namespace: {subscribe_proxy_enabled: true, subscribe_proxy_name: ab}\nproxies: [{name: ab, endpoint: 'http://b/s'}]", "",
			`subscribe_hook = "http://b/s"`, "",
		},
	} {
		result := importText(t, tt.text, strings.Split(tt.variables, ";")...)
		if got := settingsOf(result); !strings.Contains(got, tt.want) || tt.unwanted != "" && strings.Contains(got, tt.unwanted) {
			t.Errorf("%s %s: want %s without %q, got the failures %v and\n%s", tt.text, tt.variables, tt.want, tt.unwanted, result.Failures, got)
		}
		if _, err := config.Load(result.Flags(), nil); err != nil {
			t.Errorf("%s %s: a node refuses the result: %v", tt.text, tt.variables, err)
		}
	}
}

func TestEd25519KeysAreTranslated(t *testing.T) {
	t.Parallel()
	der, err := x509.MarshalPKIXPublicKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public())
	if err != nil {
		t.Fatal(err)
	}
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	const client = "CENTRIFUGO_CLIENT_"
	result := importText(t, "", client+"TOKEN_ED25519_PUBLIC_KEY="+key, client+"SUBSCRIPTION_TOKEN_ENABLED=true", client+"SUBSCRIPTION_TOKEN_ED25519_PUBLIC_KEY="+key)
	if got := settingsOf(result); !strings.Contains(got, "\njwt.public_key") || !strings.Contains(got, "subscription_jwt.public_key") {
		t.Errorf("want both public keys, got the failures %v and\n%s", result.Failures, got)
	}
	if _, err := config.Load(result.Flags(), nil); err != nil {
		t.Errorf("a node refuses the result: %v", err)
	}
}

func TestCertificatesBecomeFiles(t *testing.T) {
	t.Parallel()
	result := importText(t, `{"tls": true, "tls_cert": "", "tls_cert_pem": "-----BEGIN CERTIFICATE-----", "tls_key": "/a b/key", "tls_client_ca": "ca"}`)
	want := `":8000?tls_cert=public-cert.pem&tls_key=/a%20b/key&tls_client_ca=ca"`
	if !strings.Contains(result.TOML(), want) || !slices.Contains(names(result.Notes), "tls_cert_pem") {
		t.Errorf("want %s and a note about the certificate, got %v and\n%s", want, result.Notes, result.TOML())
	}
}

func TestOtherOptionsAreListed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, variable, option, advice string }{
		{`{"client": {"insecur": false}}`, "", "client.insecur", "Unknown"},
		{`{"channel": {"namespaces": [{"name": "ab", "protected": true}]}}`, "", "channel.namespaces[ab].protected", "Unknown"},
		{`{"namespaces": [{"name": "ab", "subscribe_proxy_enabled": true}]}`, "", "namespaces[ab].subscribe_proxy_enabled", "Unknown"},
		{`{}`, "CENTRIFUGO_CHANNEL_NAMESPACES_NONE_PRESENCE=1", "CENTRIFUGO_CHANNEL_NAMESPACES_NONE_PRESENCE", "Unknown"},
		{`{"log": {"level": "warn"}, "node": {"name": "n"}, "api_key": "k"}`, "", "api_key", "ignores the options of version 5"},
		{`{"websocket": {"compression": true}}`, "", "websocket.compression", "gopush compresses"},
		{`{"grpc_api": {"enabled": true}}`, "", "grpc_api.enabled", "no gRPC"},
		{`{"client_expired_sub_close_delay": "5s"}`, "", "client_expired_sub_close_delay", "as soon as its token expires"},
		{`{"client.expired_sub_close_delay": "25s"}`, "", "client.expired_sub_close_delay", "as soon as its token expires"},
		{`{"api_key": "{{ .Values.key }}"}`, "", "api_key", "placeholder"},
		{`{"allowed_origins": ["https://${HOST}"]}`, "", "allowed_origins", "placeholder"},
		{
			`{"proxy_connect_endpoint": "http://b", "proxy_http_headers": ["X-A"], "proxy_static_http_headers": {"x-a": "1"}}`, "",
			"proxy_static_http_headers", "prefers a client's header X-A",
		},
		{
			`{"client.proxy.connect": {"enabled": true, "endpoint": "http://b", "http_headers": ["x-a"], "http.static_headers": {"X-A": "1"}}}`, "",
			"client.proxy.connect.http.static_headers", "prefers a client's header X-A",
		},
		{`{"engine": "redis", "redis_sentinel_address": "s:1", "redis_sentinel_master_name": "m", "redis_tls": true}`, "", "redis_tls", "Sentinels"},
		{`{"engine": "redis", "redis_sentinel_address": "s:1", "redis_sentinel_master_name": "m", "redis_sentinel_tls": true}`, "", "redis_sentinel_tls", "Sentinels"},
		{`{"engine": {"type": "redis", "redis.address": "redis+sentinel://s?sentinel_master_name=m&tls_enabled=1"}}`, "", "engine.redis.address", "Sentinels"},
		{`{"engine": "redis", "redis_tls": true, "redis_tls_insecure_skip_verify": true}`, "", "redis_tls_insecure_skip_verify", "redis.tls_verify"},
		{`{"user_subscribe_to_personal": true}`, "", "user_subscribe_to_personal", "only its user"},
		{`{"grpc_api": true}`, "", "grpc_api", "no gRPC"},
		{`{}`, "CENTRIFUGO_UNI_SSE_ENABLED=1", "CENTRIFUGO_UNI_SSE_ENABLED", "unidirectional"},
		{`{"channel": {"without_namespace": {"subscription_type": "shared_poll"}}}`, "", "channel.without_namespace.subscription_type", "no shared poll"},
		{`{"map_broker": {"type": "redis"}}`, "", "map_broker.type", "no maps"},
		{`{"consumers": [{"name": "kafka"}]}`, "", "consumers", "no consumers"},
		{`{"rpc": {"proxy": {"endpoint": "http://b"}}}`, "", "rpc.proxy.endpoint", "No event uses"},
		{`{"websocket": {"handler_prefix": "/ws"}}`, "", "websocket.handler_prefix", "/connection/websocket"},
		{`{"allowed_origins": ["http://localhost:*"]}`, "", "allowed_origins", "left out"},
		{"channel.max_length: 300", "", "channel.max_length", "the result has 255"},
		{"client.insecure: false", "", "client.token.hmac_secret_key", "every token is refused"},
		{"client.expired_close_delay: 1m", "", "client.expired_close_delay", "get a new token within this time"},
		{"websocket.message_size_limit: 1000", "", "websocket.message_size_limit", "Clients cannot publish"},
		{insecureUserChannels, "", "channel.without_namespace.allow_user_limited_channels", "Despite client.insecure"},
		{"channel.without_namespace: {history_size: 301, history_ttl: 1m, allow_recovery: true}", "", "channel.without_namespace.history_size", "at most 300"},
		{"channel.without_namespace: {history_size: 301, history_ttl: 1m, allow_history_for_client: true}", "", "channel.without_namespace.history_size", "at most 300"},
		{"channel.without_namespace.publish_proxy_name: ab", "", "channel.without_namespace.publish_proxy_name", "No event uses"},
		{
			"client.proxy.connect: {enabled: true, endpoint: 'http://b', timeout: 5s}\nclient.proxy.refresh: {enabled: true, endpoint: 'http://b'}", "",
			"client.proxy.connect.timeout", "longest timeout",
		},
	} {
		result := importText(t, tt.text, tt.variable, "CENTRIFUGO_LOG_LEVEL=info")
		isListed := slices.ContainsFunc(result.Notes, func(n centrifugo.Note) bool {
			return slices.Contains(n.Options, tt.option) && strings.Contains(n.Text, tt.advice)
		})
		if !isListed || len(result.Failures) > 0 {
			t.Errorf("%s %s: want a note %q about %s, got %v and the failures %v", tt.text, tt.variable, tt.advice, tt.option, result.Notes, result.Failures)
		}
	}
}

func TestTranslatedOptionsAreNotCalledUnused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`{"granular_proxy_mode": true, "connect_proxy_name": "ab", "rpc_proxy_name": "ab", "proxies": [{"name": "ab", "endpoint": "http://b"}]}`,
		`{"engine": {"type": "redis", "redis": {"address": "r:6379"}}, "http_api": {"external": true}}`,
		`{"engine": {"type": "redis", "redis": {"address": "rediss+sentinel://s:1?sentinel_master_name=m"}}}`,
	} {
		if notes := fmt.Sprint(importText(t, text).Notes); regexp.MustCompile("left out|does not use|Unknown|Sentinels").MatchString(notes) {
			t.Errorf("%s has the notes %s", text, notes)
		}
	}
}

// recoverable holds the options of channels whose clients recover five publications.
const recoverable = "channel.without_namespace: {force_recovery: true, history_size: 5, history_ttl: 1m}"

func TestNotesAreLeftOutWhereTheyDoNotApply(t *testing.T) {
	t.Parallel()
	for text, unwanted := range map[string]string{
		recoverable:                "at most 300",
		"client.insecure: true":    "every token is refused",
		"token_hmac_secret_key: s": "every token is refused",
		"channel.max_length: 255":  "outside the range",
	} {
		if notes := fmt.Sprint(importText(t, text).Notes); strings.Contains(notes, unwanted) {
			t.Errorf("%q has the notes %s, want none with %q", text, notes, unwanted)
		}
	}
}

func TestReadLimitsOfANamespaceAreKnown(t *testing.T) {
	t.Parallel()
	const recovery, history = "channel.without_namespace.recovery_max_publication_limit", "channel.without_namespace.history_max_publication_limit"
	result := importText(t, "client.recovery_max_publication_limit: 1\n"+recovery+": 5\n"+history+": 5\n"+recoverable)
	noted := names(result.Notes)
	if len(result.Failures) > 0 || !slices.Contains(noted, history) || strings.Contains(fmt.Sprint(result.Notes), "Unknown") {
		t.Errorf("got the failures %v and the notes %v, want only notes about the limits", result.Failures, result.Notes)
	}
}

func TestRestrictionsWithoutEffectAreAccepted(t *testing.T) {
	t.Parallel()
	const limited = "client_recovery_max_publication_limit: 1\nhistory_size: 5\nhistory_ttl: 1m\n"
	const recovered = limited + "force_recovery: true\n"
	for _, text := range []string{
		limited,
		recovered + "force_recovery_mode: cache",
		recovered + "allow_history_for_anonymous: true\nallow_history_for_client: true",
		recovered + "allow_history_for_anonymous: true\nallow_history_for_subscriber: true",
		"client.recovery_max_publication_limit: -1\n" + recoverable,
		"client.token.hmac_previous_secret_key_valid_until: 1",
	} {
		if failures := importText(t, text).Failures; len(failures) > 0 {
			t.Errorf("%q: got the failures %v, want none", text, failures)
		}
	}
}

func TestLostRestrictionsAndInvalidValuesFail(t *testing.T) {
	t.Parallel()
	// The first option of each case is the one that the failure must name.
	for _, text := range []string{
		"client.token.audience_regex: ^app",
		"subscription_token_issuer_regex: ^app\nseparate_subscription_token_config: true",
		"client.subscription_token.enabled: true",
		"client.token.hmac_previous_secret_key_valid_until: 1\nclient.token.hmac_previous_secret_key: hunter2",
		"api_key\u00a0: hunter2",
		"\u00a0\u00a0api_key: hunter2",
		"client\u200b:\n  channel_limit: 1",
		"redis_password\u00a0: hunter2\nengine: redis",
		"client.token:\n  hmac_secret_key:\u00a0hunter2\nlog.level: info",
		"client.token:\n  audience:hunter2\nlog.level: info",
		"client.token:\n  - audience: hunter2\nlog.level: info",
		"engine:\n  type:\u00a0redis\nclient.insecure: true\nnode.name: n",
		"client_connection_rate_limit: 100",
		"client.expired_close_delay: 5s",
		"user_personal_single_connection: true\nuser_subscribe_to_personal: true",
		"channel.private_prefix: '!'",
		"channel_private_prefix: ''",
		"channel_user_boundary: '@'\nallow_user_limited_channels: true",
		"channel_user_boundary: '@'\nuser_subscribe_to_personal: true",
		"channel_user_separator: ;\nallow_user_limited_channels: true",
		"channel.publication_data_format: json_object\nclient.insecure: true",
		"client_recovery_max_publication_limit: 1\nforce_recovery: true\nhistory_size: 5\nhistory_ttl: 1m",
		"channel.without_namespace.recovery_max_publication_limit: 1\n" + recoverable,
		"client.recovery_max_publication_limit: 1\nchannel.without_namespace.recovery_max_publication_limit: 0\n" + recoverable,
		"proxy_subscribe_endpoint: grpc://backend:10000\nproxy_subscribe: true",
		"proxy_publish: true",
		"connect_proxy_name: missing\ngranular_proxy_mode: true",
		"rpc.namespace_boundary: .\nrpc.without_namespace.proxy_enabled: true\nrpc.proxy.endpoint: http://b",
		"websocket.disabled: true",
		"subscribe_cel: user == '1'",
		"client.rate_limit.client_command.enabled: true",
		"client.insecure: hunter2",
		"client.insecure: true\nclient: {insecure: false}",
		"history_ttl: 300\nhistory_size: 1",
		"history_size: 1",
		"channel_regex: (",
		"namespaces: [{name: ab}, {name: ab}]",
		"namespaces: [{presence: true}]",
		"api_key: [hunter2]",
		"api_key: true",
		"api_key: false",
		"allowed_origins: [[hunter2]]",
		"allowed_delta_types: [fossil, xdelta]",
		"history_ttl: 1m",
		"namespaces: 5",
		"client_recovery_max_publication_limit: 1\nallow_recovery: true\nhistory_size: 5\nhistory_ttl: 1m",
		"proxy_static_http_headers: {a: [hunter2]}\nproxy_connect_endpoint: http://b",
		"proxy_static_http_headers: {a: [hunter2], b: 1, c: 1, d: 1, e: 1, f: 1, g: 1, h: 1}\nproxy_connect_endpoint: http://b",
	} {
		result := importText(t, text)
		option, _, _ := strings.Cut(text, ":")
		if !slices.Contains(names(result.Failures), option) || result.TOML() != "" {
			t.Errorf("%q: got the failures %v, want one about %s, and no settings", text, result.Failures, option)
		}
		if messages := fmt.Sprint(result.Failures, result.Notes); strings.Contains(messages, "hunter2") {
			t.Errorf("%q: a message quotes a value: %s", text, messages)
		}
	}
}

// Each value of the sample in turn becomes a reference to a variable with the same text.
func TestEveryValueMayReferToAVariable(t *testing.T) {
	t.Parallel()
	sample := readSample(t, "config.toml")
	want := importText(t, sample)
	for _, value := range []string{
		`"the key of the API"`, `"https://app.example.com"`, `"a secret with // and # and /* in it"`,
		`"http://127.0.0.1:3000/publish"`, `"2s"`, `"5m"`, "true", "100",
	} {
		changed := strings.ReplaceAll(sample, value, `"${CENTRIFUGO_VAR_K}"`)
		if changed == sample {
			t.Fatalf("the sample lacks the value %s", value)
		}
		got := importText(t, changed, "CENTRIFUGO_VAR_K="+strings.Trim(value, `"`))
		if got.TOML() != want.TOML() || !reflect.DeepEqual(got.Notes, want.Notes) {
			t.Errorf("with a variable for %s, the failures are %v, the notes are %v, and the settings are\n%s", value, got.Failures, got.Notes, got.TOML())
		}
	}
}

func TestVariablesThatDoNotFitTheFileFail(t *testing.T) {
	t.Parallel()
	const header = "proxy_connect_endpoint: http://b\nproxy_static_http_headers: {a: '${CENTRIFUGO_VAR_K}'}"
	for _, tt := range []struct{ text, variable, want string }{
		{header, "", "refers to CENTRIFUGO_VAR_K"},
		{header, "CENTRIFUGO_VAR_K=\xff", "refers to CENTRIFUGO_VAR_K"},
		{"client.token.hmac_secret_key: ${CENTRIFUGO_VAR_K}", "", "refers to CENTRIFUGO_VAR_K"},
		{"client.allowed_origins: ['https://${CENTRIFUGO_VAR_K}']", "", "refers to CENTRIFUGO_VAR_K"},
		{"health.enabled: true", "CENTRIFUGO_HTTP_API_KEY=${CENTRIFUGO_VAR_K}", "refers to CENTRIFUGO_VAR_K"},
		{"channel.namespaces: [{name: ab}]", `CENTRIFUGO_CHANNEL_NAMESPACES=[{"name": "cd"}]`, "mixes the two lists"},
	} {
		if failures := importText(t, tt.text, tt.variable).Failures; !strings.Contains(fmt.Sprint(failures), tt.want) {
			t.Errorf("%q with %q: got the failures %v, want %q", tt.text, tt.variable, failures, tt.want)
		}
	}
}

func TestUnknownProxyNameIsExplained(t *testing.T) {
	t.Parallel()
	failures := importText(t, "connect_proxy_name: missing\ngranular_proxy_mode: true").Failures
	if want := "no proxy with this name"; !strings.Contains(fmt.Sprint(failures), want) {
		t.Errorf("got the failures %v, want %q", failures, want)
	}
}

func TestMistypedNamesFail(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"api_key ": "hunter2"}`:                          "api_key ",
		"http_api: {key:hunter2}":                          "http_api.key",
		"http_api: {key:\u00a0hunter2}":                    "http_api.key",
		"namespaces: [{name: ab, channel_regex\u00a0: a}]": "namespaces[ab].channel_regex\u00a0",
	} {
		if got := names(importText(t, text).Failures); !slices.Equal(got, []string{want}) {
			t.Errorf("%q: got failures about %q, want one about %q", text, got, want)
		}
	}
}

func TestInvalidValueIsReportedOnce(t *testing.T) {
	t.Parallel()
	for option, text := range map[string]string{
		"history_ttl":  `{"history_size": 10, "history_ttl": 300}`,
		"history_size": `{"history_size": "ten", "history_ttl": "300s"}`,
	} {
		result := importText(t, text)
		if len(result.Failures) != 1 || slices.Contains(names(result.Notes), option) {
			t.Errorf("%s: got the failures %v and the notes %v, want one failure", text, result.Failures, result.Notes)
		}
	}
}

func TestUnreadableFilesAreRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"{\n\"port\": 1\n\"api_key\": \"hunter2\"}":      "line 3 is not valid JSON",
		"{\"port\": 1,\n\"port\": 2}":                    `line 2 is not valid JSON: "port" is given twice`,
		"{\"port\": 1 /* no end":                         "line 1 is not valid JSON",
		"{\"port\": 1,\n# a comment\n\"debug\": true}":   "line 2 is not valid JSON",
		"port = 1\napi_key = hunter2":                    "line 2 is not valid TOML",
		"port: 1\n---\napi_key: hunter2":                 "several YAML documents",
		"port: 1\napi_key: *hunter2":                     "line 2: unknown anchor",
		"port: 1\napi_key: !!int hunter2":                "not valid YAML",
		"port: 1\napi_key: {{ hunter2 }}":                "line 2: cannot use … as a map key",
		"port: 1\napi_key: [hunter2":                     "did not find expected ',' or ']'",
		"client:\n\tinsecure: true":                      "indent with spaces",
		"hunter2":                                        "not a configuration",
		`{"kind": "ConfigMap"}`:                          "has an option of Centrifugo 5 or 6",
		`{"api_key": "k", "client": {"insecure": true}}`: "--from 5 or --from 6",
	} {
		_, err := centrifugo.Import(centrifugo.Source{FileName: "config", Content: []byte(text)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Import(%q) = %v, want an error with %q and without the secret", text, err, want)
		}
	}
}

func TestVersionCanBeGiven(t *testing.T) {
	t.Parallel()
	for version, isOpen := range map[int]bool{5: false, 6: true} {
		result, err := centrifugo.Import(centrifugo.Source{Content: []byte(`{"api_key": "k", "client": {"insecure": true}}`), Version: version})
		if err != nil || result.Version != version || strings.Contains(result.TOML(), "everybody") != isOpen {
			t.Errorf("version %d: got the error %v and\n%s", version, err, result.TOML())
		}
	}
}

// FuzzImport checks that no input causes a panic, that the result is valid TOML, and that no value
// can add a setting or remove one of those that close the node.
func FuzzImport(f *testing.F) {
	for _, sample := range samples {
		f.Add(readSample(f, sample), "CENTRIFUGO_CHANNEL_NAMESPACES=ab cd")
		f.Add(readSample(f, sample), "CENTRIFUGO_CLIENT_TOKEN_ISSUER=\"\nauth = \"none")
	}
	f.Fuzz(func(t *testing.T, text, variable string) {
		result, err := centrifugo.Import(centrifugo.Source{Content: []byte(text), Environ: []string{variable}})
		if err != nil || len(result.Failures) > 0 {
			return
		}
		var got struct {
			Auth      string
			Origins   []string `toml:"allowed_origins"`
			Namespace []struct{ Subscribe, Publish, History string }
		}
		if _, err := toml.Decode(result.TOML(), &got); err != nil || got.Auth != "token" || len(got.Origins) == 0 || len(got.Namespace) == 0 {
			t.Fatalf("error %v, or the node is not closed:\n%s", err, result.TOML())
		}
		for _, ns := range got.Namespace {
			if ns.Subscribe == "" || ns.Publish == "" || ns.History == "" {
				t.Fatalf("a namespace leaves a right to the defaults:\n%s", result.TOML())
			}
		}
	})
}
