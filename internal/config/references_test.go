package config_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"gopush/internal/config"
)

const databaseURL = "postgres://app:a$PORT@db.example.com/app"

func loadOnPlatform(variables ...string) (config.Config, error) {
	return config.Load(nil, append([]string{"PORT=8080", "DATABASE_URL=" + databaseURL, "REDIS_URL=redis://:a,$PORT@cache:1"}, variables...))
}

func TestSettingsReferToVariables(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"$%s", "${%s}", "{env.%s}"} {
		to := func(name string) string { return fmt.Sprintf(form, name) }
		c, err := loadOnPlatform("GOPUSH_PUBLIC=[::1]:"+to("PORT")+", 127.0.0.1:"+to("PORT"),
			"GOPUSH_STORE=redis", "GOPUSH_REDIS_ADDRESS="+to("REDIS_URL"),
			"GOPUSH_POSTGRES_OUTBOX=true", "GOPUSH_POSTGRES_URL='"+to("DATABASE_URL")+"'\r")
		if err != nil {
			t.Fatalf("with the form %s: %v", form, err)
		}
		expectSetting(t, form+": public", c.Public, "[[::1]:8080 127.0.0.1:8080]")
		expectSetting(t, form+": redis.address", c.RedisAddress, "[cache:1]")
		expectSetting(t, form+": redis.password", string(c.RedisPassword), "a,$PORT")
		expectSetting(t, form+": postgres.url", string(c.PostgresURL), databaseURL)
	}
}

func TestVariablesOfPlatformsNeedAReference(t *testing.T) {
	t.Parallel()
	without, _ := config.Load(nil, nil)
	if c, err := loadOnPlatform(); err != nil || !reflect.DeepEqual(c, without) {
		t.Errorf("PORT and DATABASE_URL alone change the settings: %v", err)
	}
	c, err := loadOnPlatform("GOPUSH_STORE=postgres", "GOPUSH_POSTGRES_URL="+databaseURL, "GOPUSH_POSTGRES_PASSWORD=$PORT", "GOPUSH_ALLOW_SHORT_SECRETS=true")
	if c.PostgresURL != databaseURL || c.PostgresPassword != "$PORT" {
		t.Errorf("a $ in a password was replaced: %v", err)
	}
}

func TestBadReferencesNameTheirCause(t *testing.T) {
	t.Parallel()
	for variables, want := range map[string]string{
		"GOPUSH_PUBLIC=:$PORT PORT=":     "the variable PORT, which is not set",
		"GOPUSH_PUBLIC=:$PORT PORT=1,:2": "the variable PORT to be a port number",
		"GOPUSH_STORE=postgres GOPUSH_POSTGRES_URL={env.DATABASE_URL} DATABASE_URL=": "the variable DATABASE_URL, which is not set",
		"GOPUSH_PUBLIC=[::1]:1?tls_cert=c:$PORT&tls_key=k":                           "c:$PORT",
		"GOPUSH_STORE=postgres GOPUSH_POSTGRES_URL=$DB DB=mysql://h/d":               "comes from the variable DB",
		"GOPUSH_STORE=postgres GOPUSH_POSTGRES_URL=$DB DB=${{a.b}}":                  "has not replaced",
		"GOPUSH_STORE=postgres":         "gopush init --env",
		"GOPUSH_DATA={config_dir}/data": "needs a configuration file",
	} {
		if _, err := loadOnPlatform(strings.Fields(variables)...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %s, the error is %v, want %q", variables, err, want)
		}
	}
}

// FuzzReferences checks that no address makes an error reveal the value of another variable.
func FuzzReferences(f *testing.F) {
	for _, text := range []string{":$S", "a:${S},:{env.PORT}?acme=$S", "$S", ":${", ":{env.}"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, err := loadOnPlatform("GOPUSH_PUBLIC="+text, "S=hunter2")
		if strings.Contains(fmt.Sprint(err), "hunter2") && !strings.Contains(text, "hunter") {
			t.Errorf("%q: the error reveals a variable: %v", text, err)
		}
	})
}
