package setup

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/BurntSushi/toml"
)

// privateNetworks are the networks from which the proxies of container platforms connect. No client
// on the internet has such an address.
const privateNetworks = "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,169.254.0.0/16,127.0.0.0/8,fd00::/8,::1/128"

// Environment returns the variables of a single node on a container platform, and those of its
// backend, with one NAME=VALUE per line. It uses only the options Domain, Listen and Origins.
func Environment(o Options) (node, backend string, err error) {
	p := &Plan{APIKey: newSecret(), jwtSecret: newSecret(), BackendURL: "https://" + cmp.Or(o.Domain, "HOST") + "/backend"}
	prefix, namespaces, err := inboxSettings()
	if err != nil {
		return "", "", err
	}
	var lines strings.Builder
	for _, v := range []struct{ name, value string }{
		{"PUBLIC", cmp.Or(o.Listen, ":{env.PORT}")},
		{"PUBLIC_API", "true"},
		{"PUBLIC_CONSOLE", "true"},
		{"TRUSTED_PROXIES", privateNetworks},
		{"STORE", "postgres"},
		{"POSTGRES_URL", "{env.DATABASE_URL}"},
		{"RECORDS_MAX_BYTES", "32MiB"}, // On some platforms, the files of a container use its memory.
		{"AUTH", "token"},
		{"JWT_HMAC_SECRET", p.jwtSecret},
		{"API_KEYS", "backend:" + p.APIKey},
		{"API_KEYS_ON_LOOPBACK", "true"},
		{"ALLOWED_ORIGINS", strings.Join(o.Origins, ",")},
		{"PERSONAL_KEY_PREFIX", prefix},
		{"NAMESPACE", namespaces},
	} {
		if v.value != "" {
			lines.WriteString("GOPUSH_" + v.name + "=" + quoteVariable(v.value) + "\n")
		}
	}
	return lines.String(), p.Variables(), nil
}

// inboxSettings returns the prefix of personal keys, and the namespaces as JSON. It takes them from
// the template, so that an app meets the same settings in development and on a platform.
func inboxSettings() (prefix, namespaces string, err error) {
	text, err := new(Plan).formatConfig()
	if err != nil {
		return "", "", err
	}
	var settings struct {
		Prefix    string `toml:"personal_key_prefix"`
		Namespace []map[string]any
	}
	if _, err := toml.Decode(text, &settings); err != nil {
		return "", "", err
	}
	list, err := json.Marshal(settings.Namespace)
	return settings.Prefix, string(list), err
}

// quoteVariable protects a value from shells and from the readers of .env files. If a platform
// keeps the quotation marks, the node removes them.
func quoteVariable(value string) string {
	switch {
	case strings.ContainsAny(value, `"$`):
		return "'" + value + "'"
	case strings.ContainsAny(value, "#& "):
		return `"` + value + `"`
	}
	return value
}
