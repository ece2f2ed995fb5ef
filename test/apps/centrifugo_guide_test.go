package apps

import (
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestCentrifugoGuideShowsTheResult(t *testing.T) {
	t.Parallel()
	const guide = "docs/migrate/centrifugo.md"
	stdout, stderr, code := testkit.RunCommand(t, testkit.DocsBlock(t, guide, "json"), "import", "centrifugo", "-")
	if want := testkit.DocsBlock(t, guide, "toml"); code != 0 || !strings.HasSuffix(stdout, want) {
		t.Errorf("the import exits with %d and prints\n%s%s\nwant it to end with\n%s", code, stderr, stdout, want)
	}
}

func TestCheckConfigShowsTheResultingRights(t *testing.T) {
	t.Parallel()
	stdout, stderr, code := testkit.RunCommand(t, "", "check-config", "--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret,
		"--namespace", `[{"prefix":"","publish":"users","presence":"users"},{"prefix":"secret:","expire":"0s"}]`, "--rules", "news/=subscribe:everybody")
	if code != 0 {
		t.Fatalf("check-config exits with %d: %s", code, stderr)
	}
	got := regexp.MustCompile(` +`).ReplaceAllString(stdout, " ")
	for _, want := range []string{
		`# "" token users token users 7d`,
		`# "secret:" token users (from "") token users (from "") 0s`,
		`# "news/" token users (from "") token users (from "") 7d`,
		`# "news/" for Centrifuge clients everybody nobody everybody users (from "") 7d`,
	} {
		if !strings.Contains(got, "\n"+want+"\n") {
			t.Errorf("the output lacks the line %q. It ends with:\n%s", want, stdout[len(stdout)-900:])
		}
	}
}
