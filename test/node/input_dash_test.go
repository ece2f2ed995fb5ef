package node

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Messages, keys and tokens may begin with a dash. An argument that looks like a flag is rejected,
// and the error shows how to write it.
func TestInputWithLeadingDash(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	at := []string{"--addr", n.Admin[0]}
	for message, typed := range map[string][]string{
		"-5": {"-5"}, "-17.5": {"-17.5"}, "- milk": {"- milk"}, "-----BEGIN": {"-----BEGIN"}, "-hello, world": {"-hello, world"}, "--> here": {"--> here"},
		"-hello": {"--", "-hello"}, "--addr": {"--", "--addr"}, "--": {"--", "--"},
	} {
		key := "said" + strings.Trim(message, "- >,.")
		args := append(append([]string{"push"}, at...), append([]string{key}, typed...)...)
		if typed[0] != "--" {
			args = append(append([]string{"push", key}, typed...), at...)
		}
		if out, output, code := testkit.RunCommand(t, "", args...); code != 0 {
			t.Errorf("gopush %q: %d %s %s", args, code, out, output)
		}
		if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+strings.ReplaceAll(key, " ", "%20")+"/messages"), "").Body; !strings.Contains(got, `"payload":`+message+`,`) && !strings.Contains(got, `"text":"`+message+`"`) {
			t.Errorf("gopush %q pushed %s", args, got)
		}
	}
	for _, typed := range []string{"-hello", "-addr", "-expire=5"} {
		if out, output, code := testkit.RunCommand(t, "", "push", "k", typed); code != 2 || !strings.Contains(output, " -- "+typed) {
			t.Errorf("gopush push k %s: %d %s %s, want how to write it", typed, code, out, output)
		}
	}
	// Tokens are random: one in 64 begins with a dash.
	const token = "-3sXq0yVbQzK"
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/keys/k/tokens"), `{"token":"`+token+`"}`); a.Status != 200 {
		t.Fatal(a.Body)
	}
	if out, output, code := testkit.RunCommand(t, "", append([]string{"token", "k", "--revoke", token}, at...)...); code != 0 || !strings.Contains(out, "revoked 1 token") {
		t.Errorf("gopush token k --revoke %s: %d %s %s", token, code, out, output)
	}
}
