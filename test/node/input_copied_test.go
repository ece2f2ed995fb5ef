package node

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Text that is copied from a web page, a chat or an environment file often contains unintended
// quotation marks and spaces. Keys may contain these characters, so the commands use the text as
// given and print a warning.
func TestInputWithCopiedQuotesAndSpaces(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token", "--api-keys", "web:secret-of-web", "--api-keys-on-loopback")
	const apiKey = "GOPUSH_API_KEY=secret-of-web"
	for _, tt := range []struct {
		env, want string
		args      []string
	}{
		{apiKey, "“ is no quotation mark here", []string{"push", "“k”", "hi"}},
		{apiKey, `key "k\u00a0": it has an invisible character, U+00A0 (no-break space)`, []string{"token", "k\u00a0"}},
		{apiKey, "begins or ends with a space", []string{"push", "k ", "hi"}},
		{apiKey, "", []string{"push", "user 17/büro", "“hi”"}},
		{apiKey, "", []string{"push", "k", `{"text":"hello"}`}},
		// PowerShell removes the inner quotes.
		{apiKey, "the message is not JSON", []string{"push", "k", `{text:hello}`}},
		// cmd.exe also keeps the single quotes.
		{apiKey, "the message is not JSON", []string{"push", "k", `'{text:hello}'`}},
		{apiKey, "the message is not JSON", []string{"push", "k", `{“text”:“hello”}`}},
		{`GOPUSH_API_KEY="secret-of-web"`, "api_key_wrong", []string{"push", "k", "hi"}},
		{`GOPUSH_API_KEY="secret-of-web"`, "without quotation marks", []string{"push", "k", "hi"}},
	} {
		i := testkit.StartCommand(t, []string{tt.env}, "", append(tt.args, "--addr", n.Admin[0]+",")...)
		code, output := i.Wait(), i.Stderr.String()
		if refused := tt.env != apiKey; (code != 0) != refused || !strings.Contains(output, tt.want) || tt.want == "" && output != "" {
			t.Errorf("%s gopush %q: %d %s, want %q", tt.env, tt.args, code, output, tt.want)
		}
	}
}
