package gopushtest

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"

	"gopush/internal/config"
	"gopush/internal/config/stores"
)

// defaults suit a small node that shares its process, and that stops without waiting for clients.
const defaults = `
engine = "net"
loops = 1
min_free_bytes = 0
store_timeout = "1m"
first_packet_timeout = "1m"
drain_timeout = "0s"
shutdown_timeout = "1s"`

// values holds the values of settings by their full names, such as "jwt.audience".
type values map[string]any

// loadConfig merges the settings into a file in dir, and reads that file as a node does.
func loadConfig(dir, apiKey string, settings []string) (config.Config, error) {
	all := values{}
	for i, text := range append([]string{defaults}, settings...) {
		var table map[string]any
		// The settings come from a string, not from a file, so the placeholder for the file's
		// directory stands for the test's working directory.
		text = strings.ReplaceAll(text, config.DirPlaceholder, ".")
		if _, err := toml.Decode(text, &table); err != nil {
			return config.Config{}, fmt.Errorf("setting number %d: %w", i, err)
		}
		all.merge("", table)
	}
	// The test node's own API key must not make it stricter than a node with the same settings.
	if all["api_keys"] == nil && all["api_keys_file"] == nil && all["api_keys_on_loopback"] == nil {
		all["api_keys_on_loopback"] = false
	}
	// The test node's own JWT secret must not make it stricter either.
	if all["auth"] == nil && !all.hasKeyForJWTs() {
		all["auth"] = "none"
	}
	// Ignore the secret files of "gopush init" if they are not in the test's working directory. The
	// test node has its own secrets.
	for setting, file := range map[string]string{"jwt.hmac_secret_file": "./jwt-secret", "api_keys_file": "./api-keys"} {
		if _, err := os.Stat(file); err != nil && all[setting] == file {
			delete(all, setting)
		}
	}
	all["public"], all["admin"], all["ops"], all["data"] = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", filepath.Join(dir, "data")
	switch ours := stores.TestKeyName + ":" + apiKey; theirs := all["api_keys"].(type) {
	case nil:
		all["api_keys"] = ours
	case string:
		all["api_keys"] = ours + "," + theirs
	case []any:
		all["api_keys"] = append(theirs, ours)
	}
	if file := all["jwt.hmac_secret_file"]; all["jwt.hmac_secret"] == nil && (file == nil || file == "") {
		all["jwt.hmac_secret"] = rand.Text() + rand.Text()
	}
	all.separateData(apiKey)
	file := filepath.Join(dir, "gopush.toml")
	text, err := toml.Marshal(all)
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		return config.Config{}, err
	}
	return config.Load([]string{"--config", file}, nil)
}

// keyForJWTs matches the names of the settings that make "token" the default of auth.
var keyForJWTs = regexp.MustCompile(`jwt\.(.*hmac_secret|public_key|jwks_url)`)

// hasKeyForJWTs reports whether v has a setting for a key that verifies JWTs. An empty value counts
// too, because a test uses one to replace the app's secret.
func (v values) hasKeyForJWTs() bool {
	for name := range v {
		if keyForJWTs.MatchString(name) {
			return true
		}
	}
	return false
}

// separateData gives the node its own data in Redis or PostgreSQL, unless the settings choose a
// prefix or a schema. The node removes that data when it stops.
func (v values) separateData(apiKey string) {
	prefix, schema := stores.TestNames(apiKey)
	hasDefaultSchema := v["store"] == "postgres" && v["postgres.schema"] == nil
	switch {
	case v["store"] == "redis" && v["redis.prefix"] == nil:
		v["redis.prefix"] = prefix
	case hasDefaultSchema && v["postgres.outbox"] != true:
		v["postgres.schema"] = schema
	case hasDefaultSchema && v["cluster.registry"] == nil:
		// The app's SQL names the schema of the outbox, so only the messages can move.
		v["store"] = "pebble"
	}
}

// merge adds the values of a TOML table, whose names get the given prefix.
func (v values) merge(prefix string, table map[string]any) {
	for name, value := range table {
		name = prefix + name
		switch value := value.(type) {
		case map[string]any:
			v.merge(name+".", value)
		case []map[string]any:
			earlier, _ := v[name].([]map[string]any)
			v[name] = append(earlier, value...)
		default:
			v[name] = value
		}
	}
}
