package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// sampleValues has a value for each setting for which sample cannot derive one.
var sampleValues = map[string]string{
	"public": "127.0.0.1:1", "admin": "127.0.0.1:2", "ops": "127.0.0.1:3", "log_level": "warn",
	"rules": "sample/=subscribe:nobody", "slow_consumers": "sample/=drop", "personal_key_prefix": "sample:#",
	"hooks.rpc_by_prefix": "sample=https://a.example", "hooks.static_headers": "X-Key:sample",
	"postgres.url": "postgres://a.example/app", "webpush.private_key": strings.Repeat("Q", 43),
	"webhook.secret": "whsec_" + strings.Repeat("a", 32), "webhook.old_secret": "whsec_" + strings.Repeat("b", 32),
	"namespace": `[{"prefix":"sample:"}]`, "phone_app": `[{"name":"expo","service":"expo","key":"sample"}]`,
	"pusher": `[{"id":"1","key":"k","secret":"the new secret of the app","old_secret":"sample"}]`,
}

// sample returns a value of s that is not its default. The word "sample" marks free text.
func (s setting) sample() string {
	if value, ok := sampleValues[s.name]; ok {
		return value
	}
	for _, value := range append(strings.Split(s.Tag.Get("oneof"), ","), s.Tag.Get("max"), s.Tag.Get("min")) {
		if value != "" && value != s.Tag.Get("default") {
			return value
		}
	}
	switch placeholder := s.Tag.Get("placeholder"); {
	case s.Type.Kind() == reflect.Bool:
		return "true"
	case s.Type.Kind() == reflect.Int:
		return "77"
	case placeholder == "CIDR":
		return "10.0.0.0/8"
	case placeholder == "URL":
		return "https://a.example/sample"
	case placeholder == "ORIGIN":
		return "https://sample.example"
	case placeholder == "HOST:PORT":
		return "sample:1"
	case placeholder == "NAME:SECRET":
		return "web:sample-0123456789"
	case s.isSecret():
		return "sample-0123456789"
	}
	return "sample"
}

// reading is the result of parsing some settings. Many settings are invalid without other settings,
// so the tests compare the mistakes with those of the plain value.
type reading struct {
	Config
	refused []string // the settings with mistakes
}

func read(args []string, environ ...string) reading {
	c, err := parse(args, environ)
	r := reading{Config: c}
	mistakes, _ := errors.AsType[Mistakes](err)
	for _, m := range mistakes {
		r.refused = append(r.refused, m.Setting)
	}
	return r
}

func readWindowsFile(t *testing.T, batch []setting, value func(setting) string) reading {
	t.Helper()
	text := []byte("\ufeff")
	for _, s := range batch {
		text = fmt.Appendf(text, "%s = '%s'\r\n", s.name, value(s))
	}
	file := filepath.Join(t.TempDir(), "gopush.toml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return read([]string{"--config", file})
}

func hasWarning(warnings Mistakes, s setting, text string) bool {
	return slices.ContainsFunc(warnings, func(m Mistake) bool {
		return strings.HasPrefix(m.Setting+" ", s.name+" ") && strings.Contains(m.Text, text)
	})
}

// batches divides the settings into groups that are parsed together, because parsing is slow. A
// secret and its file are in different groups, because they exclude each other.
func batches() map[bool][]setting {
	byIsFile := map[bool][]setting{}
	for _, s := range settings() {
		isFile := s.Tag.Get("placeholder") == "FILE"
		byIsFile[isFile] = append(byIsFile[isFile], s)
	}
	return byIsFile
}

// readVariables reads the settings from variables, in which form surrounds each value.
func readVariables(batch []setting, form string, value func(setting) string) reading {
	var environ []string
	for _, s := range batch {
		environ = append(environ, s.variable()+"="+fmt.Sprintf(form, value(s)))
	}
	return read(nil, environ...)
}

func TestEverySettingSurvivesEditors(t *testing.T) {
	t.Parallel()
	for _, batch := range batches() {
		want := readVariables(batch, "%s", setting.sample)
		if got := readWindowsFile(t, batch, setting.sample); !reflect.DeepEqual(got, want) {
			t.Errorf("a file from Windows gives\n%+v, want\n%+v", got, want)
		}
		for _, form := range []string{"'%s'", "%s\r", "%s\r\n", "'%s'\r"} {
			got := readVariables(batch, form, setting.sample)
			if !slices.Equal(got.refused, want.refused) {
				t.Errorf("the form %q causes mistakes in %q, want %q", form, got.refused, want.refused)
			}
			warnings := got.Warnings()
			for _, s := range batch {
				value, kept := s.value(&got.Config), s.keptSample(form)
				switch {
				case kept == s.sample():
					if !reflect.DeepEqual(value.Interface(), s.value(&want.Config).Interface()) {
						t.Errorf("the form %q changes %s to %q", form, s.name, value)
					}
				case value.String() != kept:
					t.Errorf("the form %q gives %s = %q, want %q", form, s.name, value.String(), kept)
				case !hasWarning(warnings, s, "unless"):
					t.Errorf("the form %q causes no warning about %s", form, s.name)
				}
			}
		}
	}
}

// keptSample returns the value that s must have if a variable has its sample in the given form.
func (s setting) keptSample(form string) string {
	written := fmt.Sprintf(form, s.sample())
	switch {
	case s.name == "hooks.secret", s.name == "cluster.secret", s.name == "cluster.old_secret":
		return strings.TrimSpace(written)
	case s.Type == reflect.TypeFor[Secret]() && sampleValues[s.name] == "":
		return written
	case (s.name == "data" || s.name == "redis.prefix") && !strings.Contains(form, "'"):
		return written
	}
	return s.sample()
}

func TestEveryChangedSettingIsAppliedOrNamed(t *testing.T) {
	t.Parallel()
	defaults := Default()
	for _, batch := range batches() {
		next := readVariables(batch, "%s", setting.sample).Config
		running := Reloaded(defaults, next)
		reloadable, fixed := Changes(defaults, next)
		for _, s := range batch {
			isApplied := reflect.DeepEqual(s.value(&running).Interface(), s.value(&next).Interface())
			if isApplied != slices.Contains(reloadable, s.name) || isApplied == slices.Contains(fixed, s.name) {
				t.Errorf("%s is applied: %v, but the reload reports otherwise", s.name, isApplied)
			}
		}
	}
}

func TestEveryEmptyVariableFromWindowsIsUnset(t *testing.T) {
	t.Parallel()
	environ := []string{"GOPUSH_UNKNOWN=\r"}
	for _, s := range settings() {
		if s.name != "data" && s.name != "redis.prefix" {
			environ = append(environ, s.variable()+"=\r")
		}
	}
	got := read(nil, environ...)
	if reloadable, fixed := Changes(Default(), got.Config); len(reloadable)+len(fixed)+len(got.refused) > 0 {
		t.Errorf("empty variables change %q and %q, and cause mistakes in %q", reloadable, fixed, got.refused)
	}
}

func TestVariableAfterByteOrderMarkIsRead(t *testing.T) {
	t.Parallel()
	if got := read(nil, "\ufeffGOPUSH_AUTH=token", "\ufeffGOPUSH_DATA=other"); got.Auth != "token" || got.Data != "other" {
		t.Errorf("auth = %s and data = %s, want token and other", got.Auth, got.Data)
	}
}

func TestEveryUnreplacedReferenceIsReported(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	isText := func(s setting) bool { return strings.Contains(s.sample(), "sample") }
	for _, reference := range []string{"{env.SOME_LONG_NAME}", "${SOME_LONG_NAME}", "${{shared.SOME_NAME}}"} {
		value := func(s setting) string {
			if isText(s) {
				return strings.Replace(s.sample(), "sample", reference, 1)
			}
			return reference
		}
		for _, batch := range batches() {
			for _, got := range []reading{readVariables(batch, "%s", value), readWindowsFile(t, batch, value)} {
				warnings, inStatus := got.Warnings(), got.AccessWarnings()
				for _, s := range batch {
					switch isSecret := s.isSecret() || slices.Contains([]string{"pusher", "phone_app", "hooks.static_headers"}, s.name); {
					case isSecret && isText(s):
						if !hasWarning(inStatus, s, "the secret is public") {
							t.Errorf("%s = %s is not called public", s.name, value(s))
						}
					case !slices.Contains(got.refused, s.name) && !hasWarning(warnings, s, "nothing has replaced"):
						t.Errorf("%s = %s causes neither a mistake nor a warning", s.name, value(s))
					}
				}
			}
		}
	}
}

func TestFormsOfReferencesInSecrets(t *testing.T) {
	t.Parallel()
	for want, secrets := range map[bool][]string{
		true: {
			"{env.NAME}", "{$NAME}", "{file./run/secret}", "$NAME_2", "$jwt_secret", "${NAME}", "${NAME:-x}", "${{shared.NAME}}", "${{ secrets.NAME }}",
			"$(NAME)", "$(cat file)", "`cat file`", "%NAME%", "$env:NAME", "{{ .Values.name }}", `<%= ENV["NAME"] %>`, "op://app/push/secret",
		},
		false: {"0123456789$abcdef", "$2b$12$R9h/cIPz0gi", "$kT9xQ2mZ", "a{b}c%d%e$(f", "c2VjcmV0+of/d2Vi=="},
	} {
		for _, secret := range secrets {
			for _, form := range []string{"%s", "'%s'", "%s\r"} {
				c := Config{ClusterSecret: Secret(fmt.Sprintf(form, secret))}
				if got := strings.Contains(c.AccessWarnings().Error(), "cluster.old_secret"); got != want {
					t.Errorf("%q is called public: %v, want %v", string(c.ClusterSecret), got, want)
				}
			}
		}
	}
}

// A new setting of the group "access" must be reloadable, or be known to Restrictions.
func TestEveryPendingRestrictionIsNamed(t *testing.T) {
	t.Parallel()
	// The samples of these settings allow less than their defaults, and those of the others more.
	stricter := []string{"tls_min_version", "auth", "public_protocols", "console"}
	// These samples replace an element of a list, or a default that has exceptions.
	both := []string{"public", "admin", "ops", "webpush.services", "allowed_origins"}
	var environ, wantThere, wantBack []string
	for _, s := range settings() {
		environ = append(environ, s.variable()+"="+s.sample())
		switch {
		case slices.Contains(both, s.name):
			wantThere, wantBack = append(wantThere, s.name), append(wantBack, s.name)
		case slices.Contains(stricter, s.name):
			wantThere = append(wantThere, s.name)
		case s.Tag.Get("group") == "access" && s.Tag.Get("reload") == "", s.name == "legacy_rpc":
			wantBack = append(wantBack, s.name)
		}
	}
	samples := read(nil, environ...).Config
	if got := Restrictions(Default(), samples); !slices.Equal(got, wantThere) {
		t.Errorf("the samples restrict %q, want %q", got, wantThere)
	}
	if got := Restrictions(samples, Default()); !slices.Equal(got, wantBack) {
		t.Errorf("the defaults restrict %q, want %q", got, wantBack)
	}
	if got := Restrictions(Default(), read(nil, "GOPUSH_PUBLIC=127.0.0.1:6969?keepalive=on,127.0.0.1:1").Config); len(got) > 0 {
		t.Errorf("a socket option and a further address restrict %q", got)
	}
}

func TestMisplacedSecretIsReportedButNotPrinted(t *testing.T) {
	t.Parallel()
	const secret = "9f86d081884c7d65"
	for _, variable := range []string{
		"API_KEYS=%s:web", "API_KEYS_READ=%s:production", "API_KEYS_PUSH=%[1]s:production,%[1]s:development", "HOOKS_STATIC_HEADERS=X-Key=%s",
	} {
		c, err := parse(nil, []string{"GOPUSH_" + fmt.Sprintf(variable, secret)})
		if output := fmt.Sprint(err, c.Warnings()); strings.Contains(output+c.TOML(), secret) || !strings.Contains(output, "NAME:") {
			t.Errorf("%s gives %s, want the right form and not the secret", variable, output)
		}
	}
}

func TestFilesOfGopushClusterAreRecognized(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "comet.conf")
	for text, want := range map[string]bool{
		"[base]\nuser nobody\ntcp.bind 127.0.0.1:6969\n":                true,
		"\ufeff# web\r\n[base]\r\n# note\r\nhttp.bind localhost:80\r\n": true,
		"[redis]\naddress localhost:6379\n":                             false,
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Inspect(file); strings.Contains(fmt.Sprint(err), `docs/migrate/gopush-cluster.md, "Settings"`) != want {
			t.Errorf("%q gives %v, want the guide for migration: %v", text, err, want)
		}
	}
}
