package config_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

var update = flag.Bool("update", false, "rewrite the example file and the page of settings")

func TestFilesThatListAllSettingsAreUpToDate(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"../../packaging/gopush.example.toml": config.Example(),
		"../../docs/reference/settings.md":    config.Reference(),
	} {
		if *update {
			if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, string(got)); diff != "" {
			t.Errorf("%s is not what the struct says; run go test ./internal/config -update:\n%s", file, diff)
		}
	}
}

func TestHelpTextsAreSentences(t *testing.T) {
	t.Parallel()
	for name, text := range config.HelpTexts() {
		if !strings.HasSuffix(text, ".") {
			t.Errorf("the help text of %s is no sentence: %q", name, text)
		}
	}
}

// TestExampleShowsTheDefaults reads the example with every setting uncommented.
func TestExampleShowsTheDefaults(t *testing.T) {
	t.Parallel()
	defaults := config.Default().Map()
	var lines []string
	for line := range strings.Lines(config.Example()) {
		if name, _, ok := strings.Cut(strings.TrimPrefix(line, "# "), " = "); ok && defaults[name] != nil {
			lines = append(lines, strings.TrimPrefix(line, "# "))
		}
	}
	if len(lines) != len(defaults)-3 { // The default of namespace, phone_app and pusher is to have no table.
		t.Fatalf("the example shows %d settings, there are %d", len(lines), len(defaults))
	}
	c, err := config.Load([]string{"--config", writeFile(t, "gopush.toml", strings.Join(lines, ""))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(defaults, c.Map()); diff != "" {
		t.Errorf("the example uncommented is not the default:\n%s", diff)
	}
}

func TestPrintedConfigurationLoadsAgain(t *testing.T) {
	t.Parallel()
	want, err := config.Load([]string{
		`--data=a "quoted" \directory`, "--public=127.0.0.1:1,[::1]:2", "--max-pending-bytes=1000000", "--log-level=debug",
		"--default-expire=36h", "--trusted-networks=10.0.0.0/8", "--allowed-origins=https://a.example", "--admin-origins=https://b.example", "--public-without-auth",
		"--store=redis", "--redis.address=a:1,b:2", "--redis.tls", "--cluster.weight=7", "--advertise-admin=a:1",
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := config.Load([]string{"--config", writeFile(t, "gopush.toml", want.TOML())}, nil)
	if err != nil {
		t.Fatalf("%v\n%s", err, want.TOML())
	}
	if diff := cmp.Diff(want.Map(), got.Map()); diff != "" {
		t.Errorf("printed and read again (-want +got):\n%s", diff)
	}
}

// TestEverySettingIsAFlagAndAVariable sets each setting to its default, once as a flag and once as
// a variable.
func TestEverySettingIsAFlagAndAVariable(t *testing.T) {
	t.Parallel()
	var flags, variables []string
	for name, value := range config.Default().Map() {
		text := fmt.Sprint(value)
		if list, ok := value.([]any); ok {
			text = strings.Trim(fmt.Sprint(list...), "[]")
		}
		flags = append(flags, "--"+strings.ReplaceAll(name, "_", "-")+"="+text)
		variables = append(variables, "GOPUSH_"+strings.ToUpper(strings.ReplaceAll(name, ".", "_"))+"="+text)
	}
	if _, err := config.Load(flags, nil); err != nil {
		t.Errorf("%q: %v", flags, err)
	}
	if _, err := config.Load(nil, variables); err != nil {
		t.Errorf("%q: %v", variables, err)
	}
}

func TestClusterPortsExampleLoads(t *testing.T) {
	t.Parallel()
	c, err := config.Load([]string{"--config", "../../packaging/gopush-cluster-ports.toml"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var ports []string
	for _, kind := range [][]config.Address{c.Public, c.Admin, c.Ops} {
		for _, a := range kind {
			ports = append(ports, a.HostPort[strings.LastIndex(a.HostPort, ":"):])
		}
	}
	want := []string{":6968", ":6969", ":8090", ":6970", ":8091", ":6971", ":6972"}
	if diff := cmp.Diff(want, ports); diff != "" {
		t.Errorf("ports of public, admin, ops (-want +got):\n%s", diff)
	}
}
