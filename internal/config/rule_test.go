package config_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

func TestRulesAreRead(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]config.Rule{
		"chat/=subscribe:users publish:users history:users": {Prefix: "chat/", Subscribe: "users", Publish: "users", History: "users"},
		"news/=subscribe:everybody":                         {Prefix: "news/", Subscribe: "everybody", Publish: "nobody", History: "everybody"},
		"=publish:token":                                    {Subscribe: "token", Publish: "token", History: "token"},
		"a=b=history:nobody":                                {Prefix: "a=b", Subscribe: "token", Publish: "nobody", History: "nobody"},
	} {
		var got, again config.Rule
		if err := got.UnmarshalText([]byte(text)); err != nil || got != want {
			t.Errorf("%q is read as %+v, %v, want %+v", text, got, err, want)
		}
		if err := again.UnmarshalText([]byte(got.String())); err != nil || again != want {
			t.Errorf("%q is read as %+v, %v, want %+v", got, again, err, want)
		}
	}
	for _, text := range []string{"", "chat/", "chat/=", "a=subscribe", "a=subscribe:", "a=subscribe:all", "a=read:users", "a=publish:users publish:users", "a=Publish:users"} {
		if err := new(config.Rule).UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q is accepted, want an error", text)
		}
	}
}

func TestRulesComeFromEverySource(t *testing.T) {
	t.Parallel()
	want := []config.Rule{
		{Prefix: "chat/", Subscribe: "users", Publish: "users", History: "users"},
		{Prefix: "news/", Subscribe: "everybody", Publish: "nobody", History: "everybody"},
	}
	file := writeFile(t, "gopush.toml", `rules = ["chat/=subscribe:users publish:users", "news/=subscribe:everybody"]`)
	for name, sources := range map[string]struct{ args, environ []string }{
		"file":     {args: []string{"--config", file}},
		"variable": {environ: []string{"GOPUSH_RULES=chat/=subscribe:users publish:users,news/=subscribe:everybody"}},
		"flags":    {args: []string{"--rules", "chat/=subscribe:users publish:users", "--rules=news/=subscribe:everybody"}},
	} {
		c, err := config.Load(sources.args, sources.environ)
		if diff := cmp.Diff(want, c.Rules); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}
