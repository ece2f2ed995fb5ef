package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"gopush/internal/config"
)

func TestACommandPreparesOnlyItsOwnFlags(t *testing.T) {
	t.Parallel()
	prepared := func(line ...string) (names []string) {
		parser, err := commandLine(line).newParser(new(cli))
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range parser.Model.Children {
			names = append(names, command.Name)
		}
		return names
	}
	all := prepared("--help")
	without := func(name string) []string {
		return slices.DeleteFunc(slices.Clone(all), func(other string) bool { return other == name })
	}

	exceptions := map[string][]string{"help": all, "serve": without("check-config"), "check-config": without("serve")}
	for _, name := range all {
		want, ok := exceptions[name]
		if !ok {
			want = []string{name}
		}
		if got := prepared(name); !slices.Equal(got, want) {
			t.Errorf("gopush %s prepares %v, want %v", name, got, want)
		}
	}
}

func TestACommandReadsTheLocalConfigOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile(localConfig, []byte(`admin = ["127.0.0.1:7001"]`), 0o600); err != nil {
		t.Fatal(err)
	}
	line, local, _, _ := commandLine{"push", "k", "1"}.withLocalConfig()
	if err := os.Remove(localConfig); err != nil {
		t.Fatal(err)
	}

	c, _, err := line.parse(kong.Bind(local))
	if err != nil {
		t.Fatal(err)
	}
	if want := "http://127.0.0.1:7001"; c.Push.Addr != want {
		t.Errorf("the command calls %s, want %s", c.Push.Addr, want)
	}
}

func TestCommandsKnowTheDefaultAdminListener(t *testing.T) {
	t.Parallel()
	if want := config.Default().Admin[0].HostPort; defaultAdminAddr != want {
		t.Errorf("defaultAdminAddr = %s, want %s", defaultAdminAddr, want)
	}
}

func TestMisspelledCommandsAndFlagsGetSuggestions(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"pusj k 1":            `"push"`,
		"copystore":           `"copy-store"`,
		"push --expirr=1 k 1": `"--expire"`,
		"serve --looops=1":    `"--loops"`,
	} {
		if _, _, err := commandLine(strings.Fields(line)).parse(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("gopush %s: %v, want the suggestion %s", line, err, want)
		}
	}
}
