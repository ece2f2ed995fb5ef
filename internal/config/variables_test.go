package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

// docker compose turns unset variables into empty variables, so an empty variable counts as unset.
func TestEmptyVariablesAreUnset(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "gopush.toml", "data = '/data'\nauth = 'token'\nmax_arguments = 10\nallowed_hosts = ['a']\napi_keys = ['web:secret-of-web']\n[redis]\npassword = 'secret'")
	fromFile := load(t, []string{"--config", file})
	var all []string
	for name := range config.Default().Map() {
		all = append(all, "GOPUSH_"+strings.ToUpper(strings.ReplaceAll(name, ".", "_"))+"=")
	}
	if c, err := config.Load(nil, all); err != nil || !cmp.Equal(config.Default(), c) {
		t.Errorf("empty variables are not as if they were unset: %v\n%s", err, cmp.Diff(config.Default(), c))
	}
	if c, err := config.Load([]string{"--config", file}, append(all, "GOPUSH_LOOOPS=")); err != nil || !cmp.Equal(fromFile, c) {
		t.Errorf("with all variables empty, the file's values are not used: %v\n%s", err, cmp.Diff(fromFile, c))
	}
}

// Unlike a shell, docker run --env-file leaves quotation marks in values.
func TestVariablesInQuotationMarks(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "gopush.toml", "data = '/data'\nlog_level = 'debug'\napi_keys = ['web:secret-of-web']\nallowed_hosts = ['a', 'b']")
	want := load(t, []string{"--config", file})
	for _, quote := range []string{"", `"`, "'"} {
		var environ []string
		for name, value := range map[string]string{"DATA": "/data", "LOG_LEVEL": "debug", "API_KEYS": "web:secret-of-web", "ALLOWED_HOSTS": "a,b", "AUTH": ""} {
			environ = append(environ, "GOPUSH_"+name+"="+quote+value+quote)
		}
		if c, err := config.Load(nil, environ); err != nil || !cmp.Equal(want, c) {
			t.Errorf("with %s around values: %v\n%s", quote, err, cmp.Diff(want, c))
		}
	}
	if c, err := config.Load(nil, []string{"GOPUSH_STORE=redis", "GOPUSH_REDIS_ADDRESS=127.0.0.1:1", `GOPUSH_REDIS_PASSWORD="p"`}); err != nil || string(c.RedisPassword) != `"p"` {
		t.Errorf("a password in quotation marks: %v; want it as it is", err)
	}
	keys := writeFile(t, "keys", "\"web:secret-of-web\"\r\n")
	if _, err := config.Load([]string{"--api-keys-file", keys}, nil); !strings.Contains(fmt.Sprint(err), "keys:1: ") {
		t.Errorf("an API key that a spreadsheet has put in quotation marks: %v, want the line as a mistake", err)
	}
}

// Kubernetes sets variables for each service in a namespace, and Docker for each linked container.
// For a service named gopush, these variables have the prefix GOPUSH_.
func TestKubernetesServiceVariablesAreIgnored(t *testing.T) {
	t.Parallel()
	others := []string{
		"GOPUSH_SERVICE_HOST=10.0.0.11", "GOPUSH_SERVICE_PORT=6969", "GOPUSH_SERVICE_PORT_ADMIN_API=6970", "GOPUSH_PORT=tcp://10.0.0.11:6969",
		"GOPUSH_PORT_6969_TCP=tcp://10.0.0.11:6969", "GOPUSH_PORT_6969_TCP_PROTO=tcp", "GOPUSH_PORT_6969_TCP_PORT=6969", "GOPUSH_PORT_6969_TCP_ADDR=10.0.0.11",
		"GOPUSH_ADMIN_SERVICE_HOST=10.0.0.12", "GOPUSH_ADMIN_PORT=tcp://10.0.0.12:6970", "GOPUSH_ADMIN_PORT_6970_UDP_ADDR=10.0.0.12",
	}
	if c, err := config.Load(nil, others); err != nil || !cmp.Equal(config.Default(), c) {
		t.Errorf("with the variables of a service called gopush: %v\n%s", err, cmp.Diff(config.Default(), c))
	}
	for _, mistake := range []string{"GOPUSH_PORT=7000", "GOPUSH_ADMIN_PORT=7000", "GOPUSH_SERVICE=1", "GOPUSH_LOG_LEVL=debug"} {
		name, _, _ := strings.Cut(mistake, "=")
		if _, err := config.Load(nil, append(others, mistake)); !strings.Contains(fmt.Sprint(err), name+" (the environment): no such setting") {
			t.Errorf("%s is not reported as a mistake: %v", mistake, err)
		}
	}
}
