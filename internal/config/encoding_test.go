package config_test

import (
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

// encodings returns text with the various encodings and line ends that editors use.
func encodings(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	var little, big strings.Builder
	for _, unit := range utf16.Encode([]rune("\ufeff" + crlf)) {
		little.Write([]byte{byte(unit), byte(unit >> 8)})
		big.Write([]byte{byte(unit >> 8), byte(unit)})
	}
	return map[string]string{
		"unchanged": text, "CR LF": crlf, "with a mark": "\ufeff" + text, "with a mark and CR LF": "\ufeff" + crlf,
		"UTF-16": little.String(), "UTF-16, big endian": big.String(), "without a last line end": strings.TrimSuffix(text, "\n"),
	}
}

func TestFilesAreReadInEveryEncoding(t *testing.T) {
	t.Parallel()
	secrets, keys := encodings("büro-secret-0123456789\n"), encodings("web:secret-of-web\n# backends\n\nbilling:a-long-secret\n")
	for name, file := range encodings("node = \"büro\"\nmax_arguments = 10\n") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, err := config.Load([]string{
				"--config", writeFile(t, "gopush.toml", file), "--redis.password-file", writeFile(t, "secret", secrets[name]),
				"--api-keys-file", writeFile(t, "keys", keys[name]),
			}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if c.Node != "büro" || c.MaxArguments != 10 || c.RedisPassword != "büro-secret-0123456789" {
				t.Errorf("node %q, max_arguments %d, password %q", c.Node, c.MaxArguments, string(c.RedisPassword))
			}
			want := []config.APIKey{{Name: "web", Secret: "secret-of-web"}, {Name: "billing", Secret: "a-long-secret"}}
			if diff := cmp.Diff(want, c.APIKeys); diff != "" {
				t.Errorf("API keys (-want +got):\n%s", diff)
			}
		})
	}
}

// The error for an invisible or mistyped character in a file names the problem.
func TestInvisibleOrMistypedCharactersAreReported(t *testing.T) {
	t.Parallel()
	file := func(name, text string) []string { return []string{"--" + name, writeFile(t, "file", text)} }
	for name, tt := range map[string]struct {
		args, environ []string
		want          string
	}{
		"a file in Latin-1":              {file("config", "loops = 1\nnode = \"b\xfcro\""), nil, ": line 2, column 10: not UTF-8; save the text as UTF-8"},
		"a file with typographic quotes": {file("config", "node = “büro”"), nil, `line 1: “ is no quotation mark here; type "`},
		"API keys with CR alone":         {file("api-keys-file", "# backends\rweb:secret-of-web\r"), nil, ":1: lines must end with LF or CR LF"},
		"a file as YAML":                 {file("config", "node: a"), nil, "line 1: expected '.' or '=', but got ':' instead; a line is name = value"},
		"a file with a no-break space":   {file("config", "\tnode\u00a0= 'a'"), nil, "line 1: it has an invisible character, U+00A0 (no-break space)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := config.Load(tt.args, tt.environ)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Fatalf("Load = %v, want %q", err, tt.want)
			}
		})
	}
}

// A name with an invisible character is accepted with a warning, because a directory or Redis
// prefix with that name may already hold data.
func TestInvisibleCharactersInValuesCauseWarning(t *testing.T) {
	t.Parallel()
	for name, environ := range map[string]string{"redis.prefix": "GOPUSH_REDIS_PREFIX=gopush:\r", "data": "GOPUSH_DATA=/srv/go\u00a0push"} {
		c, err := config.Load(nil, []string{environ})
		if err != nil {
			t.Errorf("%q: %v", environ, err)
			continue
		}
		if warnings := c.Warnings().Error(); !strings.Contains(warnings, name) || !strings.Contains(warnings, "invisible character") {
			t.Errorf("%q: warnings %q", environ, warnings)
		}
	}
}

// Invisible characters and invalid UTF-8 may be part of a secret, so they are kept.
func TestSecretsAreNotNormalized(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{"a secret ", " a secret", "a secret\t", "a\u00a0secret", "a\u200bsecret", "a\rsecret", "s\xfcss secret"} {
		got, err := config.Load([]string{"--redis.password", secret}, nil)
		if utf8.ValidString(secret) && (err != nil || string(got.RedisPassword) != secret) {
			t.Errorf("%q as a flag: %q, %v", secret, string(got.RedisPassword), err)
		}
		if strings.Contains(secret, "\r") {
			continue // A secret file must not have several lines.
		}
		keys := writeFile(t, "keys", "# for the b\xfcro\nweb:0"+secret+"0\n")
		got, err = config.Load([]string{
			"--redis.password-file", writeFile(t, "redis", secret+"\n"), "--cluster.registry-password-file", writeFile(t, "registry", secret+"\r\n"), "--api-keys-file", keys,
		}, nil)
		if err != nil || string(got.RedisPassword) != secret || string(got.RegistryPassword) != secret || got.APIKeys[0].Secret != "0"+secret+"0" {
			t.Errorf("%q in a file: %q, %q, %q, %v", secret, string(got.RedisPassword), string(got.RegistryPassword), got.APIKeys, err)
		}
	}
}

// A cluster secret that earlier versions accepted still works, even if it has invisible characters
// inside, or would be shorter than 16 bytes after trimming.
func TestClusterSecretOfEarlierVersionsStillWorks(t *testing.T) {
	t.Parallel()
	for _, secret := range []string{"0123456789\t0123456789", "0123456789abcde ", "0123456789 b\xfcro", "0123456789\ufeff0123456789"} {
		got, err := config.Load([]string{"--cluster.secret-file", writeFile(t, "secret", secret+"\n")}, nil)
		if err != nil || string(got.ClusterSecret) != secret || got.ClusterOldSecret != "" {
			t.Errorf("%q: secret %q, old %q, %v", secret, string(got.ClusterSecret), string(got.ClusterOldSecret), err)
		}
	}
}

// Invisible characters around the cluster secret are removed, so that all nodes get the same
// secret. That also holds when the secret becomes cluster.old_secret.
func TestClusterSecretIsNormalized(t *testing.T) {
	t.Parallel()
	const secret = "ein Geheimnis für alle"
	for _, raw := range []string{strings.ReplaceAll(secret, "ü", "u\u0308"), secret + " ", "\ufeff" + secret, secret + "\t", "\u00a0" + secret} {
		for from, c := range map[string]func() (config.Config, error){
			"file": func() (config.Config, error) {
				return config.Load([]string{"--cluster.secret-file", writeFile(t, "secret", raw+"\r\n")}, nil)
			},
			"variable": func() (config.Config, error) { return config.Load(nil, []string{"GOPUSH_CLUSTER_SECRET=" + raw}) },
		} {
			got, err := c()
			if err != nil || got.ClusterSecret != secret || got.ClusterOldSecret != "" {
				t.Errorf("%s %+q: secret %+q, old %+q, %v", from, raw, string(got.ClusterSecret), string(got.ClusterOldSecret), err)
			}
		}
	}
	c, err := config.Load([]string{"--cluster.secret", secret + " ", "--cluster.old-secret", "the one before, with a space "}, nil)
	if err != nil || c.ClusterSecret != secret || c.ClusterOldSecret != "the one before, with a space" {
		t.Errorf("with an old secret: secret %+q, old %+q, %v", string(c.ClusterSecret), string(c.ClusterOldSecret), err)
	}
}

func TestFilesInUTF16WithoutAMarkGetTheirCause(t *testing.T) {
	t.Parallel()
	for flag, text := range map[string]string{
		"--config":               "node = 'a'\r\n",
		"--api-keys-file":        "web:0123456789abcdef\r\n",
		"--jwt.hmac-secret-file": "0123456789abcdef\r\n",
	} {
		file := writeFile(t, "file", strings.Join(strings.Split(text, ""), "\x00")+"\x00")
		if _, err := config.Load([]string{flag, file}, nil); err == nil || !strings.Contains(err.Error(), "UTF-16 without a byte-order mark") {
			t.Errorf("%s gives %v, want the cause", flag, err)
		}
	}
}
