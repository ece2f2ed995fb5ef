package config_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"gopush/internal/config"
)

func TestRelativeFilesAreAlsoFoundBesideTheConfiguration(t *testing.T) {
	file := writeFile(t, "gopush.toml", `public = ["127.0.0.1:1?tls_cert=tls.pem&tls_key=tls.pem"]
jwt.hmac_secret_file = "both"
[[phone_app]]
name = "app"
service = "expo"
key_file = "token"
`)
	t.Chdir(t.TempDir())
	beside := func(name string) string { return filepath.Join(filepath.Dir(file), name) }
	const secret = "0123456789abcdef0123456789abcdef"
	for name, text := range map[string]string{beside("tls.pem"): certificateAndKey(t), beside("token"): secret, beside("both"): secret, "both": secret} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := config.Load([]string{"--config", file}, nil)
	if want := []string{beside("tls.pem"), beside("tls.pem"), "both", beside("token")}; err != nil || !slices.Equal(c.Files(), want) {
		t.Errorf("the files are %q (%v), want %q", c.Files(), err, want)
	}
}

func TestFilesOfThePostgresURLAreFoundBesideTheConfiguration(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "Jo's a&b")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	file, pem := filepath.Join(dir, "gopush.toml"), filepath.Join(dir, "db.pem")
	for name, text := range map[string]string{file: `store = "postgres"`, pem: certificateAndKey(t)} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, address := range []string{
		"postgres://db/app?sslrootcert=db.pem&sslmode=verify-full&sslcert=db.pem&sslkey=.%2Fdb.pem",
		"host=db sslrootcert=db.pem sslmode=verify-full sslcert = 'db.pem' sslkey=db.pem password='a sslkey=db.pem b'",
	} {
		c, err := config.Load([]string{"--config", file, "--postgres.url", address}, nil)
		if want := []string{pem, pem, pem}; err != nil || !slices.Equal(c.Files(), want) {
			t.Errorf("the files of %s are %q (%v), want %q", address, c.Files(), err, want)
		}
	}
}
