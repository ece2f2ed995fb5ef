package config

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

// checkPlaces reports the URLs and file names that can never be used, whatever they are for.
func (c *Config) checkPlaces(add func(name, text string)) {
	for _, s := range settings() {
		text, _ := s.value(c).Interface().(string)
		switch {
		case s.hasPEMForFile(c):
			add(s.name, "must be the name of a file, not its content; write the text to a file")
		case strings.HasPrefix(text, DirPlaceholder):
			add(s.name, DirPlaceholder+" works only in a path, and needs a configuration file")
		case s.Tag.Get("placeholder") != "URL" || !strings.HasPrefix(text, "http"):
		case strings.Contains(text, "{{"):
			add(s.name, "the node replaces no placeholder such as {{name}}; write the complete URL")
		case hasInvalidPort(text):
			add(s.name, "the port must be a number from 1 to 65535")
		}
	}
	if file := fileInPath(c.Data); c.Store == "pebble" && file != "" {
		add("data", file+" is not a directory")
	}
}

// hasPEMForFile reports whether s needs the name of a file, but has a certificate or a private key.
func (s setting) hasPEMForFile(c *Config) bool {
	return s.Tag.Get("placeholder") == "FILE" && !s.holdsPublicKey() && strings.Contains(s.value(c).String(), "-----BEGIN")
}

func hasInvalidPort(address string) bool {
	u, err := url.Parse(address)
	return err == nil && u.Port() != "" && !isNumber(u.Port(), 65535)
}

// fileInPath returns dir or the parent of dir that exists and is not a directory, or "".
func fileInPath(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && !info.IsDir() {
			return dir
		}
	}
	return ""
}
