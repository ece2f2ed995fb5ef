package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/config"
)

func TestPostgresMistakes(t *testing.T) {
	t.Parallel()
	const store, url = "--store=postgres", "--postgres.url=postgres://u:hunter2@db/app"
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{store}, "store = postgres needs"},
		{[]string{"--postgres.outbox"}, "postgres.outbox needs"},
		{[]string{url}, "nothing uses it"},
		{[]string{store, url, "--redis.address=redis:6379", "--cluster.registry=store"}, "nothing would be kept"},
		{[]string{store, url, "--postgres.schema=My-Schema"}, "lowercase letters"},
		{[]string{store, url, "--postgres.schema=public"}, "a schema of its own"},
		{[]string{store, url, "--postgres.max-connections=1"}, "2 or more"},
		{[]string{store, url, "--postgres.password-file=missing"}, "postgres.password"},
		{[]string{store, url + "?sslmode=always"}, "sslmode is invalid"},
		{[]string{store, url + "?sslmode=verify-full&sslrootcert=missing.pem"}, "missing.pem"},
		{[]string{store, "--postgres.url=postgres://u:1/hunter2@db/app"}, "percent-encode"},
		{[]string{store, "--postgres.url=postgres://u:a@hunter2@db/app"}, "percent-encode"},
		{[]string{store, "--postgres.url=postgres://u:hunter2%zz@db/app"}, "not a valid"},
		{[]string{store, "--postgres.url=postgres://u:hunter2"}, "not a valid"},
		{[]string{store, "--postgres.url=mysql://u:hunter2@db/app"}, "not a valid"},
		{[]string{store, "--postgres.url=mysql://u:hunter2@db/app?a=b"}, "not a valid"},
		{[]string{store, "--postgres.url=host=db password = 'hunter2"}, "not a valid"},
		{[]string{store, "--postgres.url=password=my hunter2 host=db"}, "not a valid"},
	} {
		_, err := config.Load(tt.args, nil)
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("Load(%q) = %v, want an error with %q and without the password", tt.args, err, tt.want)
		}
	}
}

func TestPostgresPasswordFileIsReadAgain(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "password")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	load := func() config.Config {
		c, err := config.Load([]string{"--store=postgres", "--postgres.url=host=db", "--postgres.password-file", file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	write("first\n")
	old := load()
	password := old.Postgres().Password
	for _, step := range []struct{ content, want string }{{"first\n", "first"}, {"", "first"}, {"second", "second"}} {
		write(step.content)
		if got := password(); got != step.want {
			t.Errorf("with %q in the file, the password is %q, want %q", step.content, got, step.want)
		}
	}
	if _, fixed := config.Changes(old, load()); fixed != nil {
		t.Errorf("a new password needs a restart because of %q", fixed)
	}
}

func TestPasswordFileMayEndWithLineOfSpaces(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("hunter2\n  \n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load([]string{"--store=postgres", "--postgres.url=host=db", "--postgres.password-file", file}, nil)
	if got := c.Postgres().Password(); err != nil || got != "hunter2" {
		t.Errorf("the password is %q (%v), want the first line", got, err)
	}
}

func TestQuotesAroundPostgresURLAreRemoved(t *testing.T) {
	t.Parallel()
	const url = "postgres://u@db/app?sslmode=disable"
	for _, quote := range []string{`"`, "'"} {
		c, err := config.Load([]string{"--store=postgres", "--postgres.url=" + quote + url + quote}, nil)
		if err != nil || c.Postgres().URL != url {
			t.Errorf("with the quotes %s, the URL is %q, %v, want %q", quote, c.Postgres().URL, err, url)
		}
	}
}
