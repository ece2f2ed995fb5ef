package config

import (
	"crypto/subtle"
	"fmt"
	"os"
	"strings"

	"golang.org/x/text/unicode/norm"

	"gopush/internal/charset"
)

// Secret is a text that is never printed: it prints as ***, or as nothing when it is empty.
type Secret string

// masked stands for a secret in what is printed.
const masked = "***"

// String returns the secret masked.
func (s Secret) String() string {
	if s == "" {
		return ""
	}
	return masked
}

// GoString masks the secret for %#v.
func (s Secret) GoString() string { return `"` + s.String() + `"` }

// MarshalText implements encoding.TextMarshaler; the secret is masked.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// readSecrets completes the secrets of f with those that are in files. Passwords of other programs are taken as they are: what nobody sees of one, such as
// a space at its end, may belong to it.
func (f *Flags) readSecrets(l *loader) {
	c := &f.Config
	_, c.SentinelPassword = l.readSecret("redis.sentinel_password", c.SentinelPassword, c.SentinelPassFile)
	_, c.RedisPassword = l.readSecret("redis.password", c.RedisPassword, c.RedisPasswordFile)
	_, c.JWTSecret = l.readSecret("jwt.hmac_secret", c.JWTSecret, c.JWTSecretFile)
	if !isBlank(c.JWTOldSecretFile) {
		_, c.JWTOldSecret = l.readSecret("jwt.old_hmac_secret", c.JWTOldSecret, c.JWTOldSecretFile)
	}
	_, c.RegistryPassword = l.readSecret("cluster.registry_password", c.RegistryPassword, c.RegistryPasswordFile)
	f.readClusterSecrets(l)
}

// readClusterSecrets leaves out what nobody sees at the ends of the secret, and composes letters that macOS writes in two parts (ü as u and ¨),
// since another node may have it otherwise. Nodes of earlier versions do not, so the secret as it was saved is accepted too, unless there is an
// old one. One that would be too short then stays as it is.
func (f *Flags) readClusterSecrets(l *loader) {
	c := &f.Config
	c.ClusterOldSecret, _ = l.readSecret("cluster.old_secret", c.ClusterOldSecret, c.ClusterOldSecretFile)
	saved, text := l.readSecret("cluster.secret", c.ClusterSecret, c.ClusterSecretFile)
	c.ClusterSecret = saved
	if visible := Secret(norm.NFC.String(charset.Trim(string(text)))); len(visible) >= minClusterSecret {
		c.ClusterSecret = visible
	}
	if subtle.ConstantTimeCompare([]byte(saved), []byte(c.ClusterSecret)) == 0 && c.ClusterOldSecret == "" {
		c.ClusterOldSecret = saved
	}
}

// readSecret returns what a setting is that may be given in a file in place of itself: as it was saved, and as text. The setting of the file
// is named as it is, with _file behind.
func (l *loader) readSecret(name string, given Secret, file string) (saved, text Secret) {
	if file == "" {
		return given, given
	}
	saved, text, err := readSecretFile(file)
	switch {
	case given != "":
		l.add(Mistake{Setting: name, Text: "is given, and so is " + name + "_file: leave one out"})
	case err != nil:
		l.add(Mistake{Setting: name, From: name + "_file", Text: err.Error()})
	}
	return saved, text
}

// readSecretFile reads a secret: the file without the end of its line, as it was saved and as text. An error does not repeat it.
func readSecretFile(file string) (saved, text Secret, err error) {
	b, decoded, err := readSaved(file)
	if err != nil {
		return "", "", err
	}
	line := strings.TrimRight(string(decoded), "\r\n")
	if line == "" || strings.ContainsAny(line, "\r\n") {
		return "", "", fmt.Errorf("%s must hold one line, the secret", file)
	}
	return Secret(strings.TrimRight(string(b), "\r\n")), Secret(line), nil
}

// isBlank reports whether file can be read and contains nothing but white space.
func isBlank(file string) bool {
	_, text, err := readSaved(file)
	return err == nil && strings.TrimSpace(string(text)) == ""
}

// readSaved returns what a file with secrets has, as it was saved and as UTF-8 without a byte-order mark. Where it is no text both are the same: secrets may be
// any bytes.
func readSaved(file string) (saved, text []byte, err error) {
	saved, err = os.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	if text, err = charset.Decode(saved); err != nil {
		text = saved
	}
	return saved, text, nil
}
