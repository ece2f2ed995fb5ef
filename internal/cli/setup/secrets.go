package setup

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"gopush/internal/base/charset"
)

// secretFiles returns the files that stay out of version control.
func (p *Plan) secretFiles() []file {
	return []file{
		{p.JWTSecretFile, p.jwtSecret + "\n", 0o600},
		{p.APIKeysFile, "backend:" + p.APIKey + "\n", 0o600},
		{p.VariablesFile, p.Variables(), 0o600},
	}
}

func (p *Plan) missingSecretFiles() []file {
	return slices.DeleteFunc(p.secretFiles(), func(f file) bool { return exists(f.path) })
}

// LacksOnlySecrets reports whether the configuration file exists and a secret file does not, as in
// a new clone of an app.
func (p *Plan) LacksOnlySecrets() bool {
	return exists(p.ConfigFile) && len(p.missingSecretFiles()) > 0
}

// WriteMissingSecrets creates the secret files that do not exist, and returns their paths. The
// arguments are the secrets that the node already has, or "". Each secret must be the same in the
// node's file and in backend.env, so a new secret is generated only if neither has one.
func (p *Plan) WriteMissingSecrets(jwtSecret, apiKey string) ([]string, error) {
	if jwtSecret == "" && exists(p.JWTSecretFile) {
		return nil, fmt.Errorf("%s has no usable secret; correct or delete that file", p.JWTSecretFile)
	}
	if apiKey == "" && exists(p.APIKeysFile) {
		return nil, fmt.Errorf("%s has no usable secret with full access; add a line NAME:SECRET, or delete that file", p.APIKeysFile)
	}
	if exists(p.VariablesFile) {
		variables, err := readVariables(p.VariablesFile)
		if err != nil {
			return nil, err
		}
		jwtSecret = cmp.Or(jwtSecret, variables["GOPUSH_JWT_HMAC_SECRET"])
		apiKey = cmp.Or(apiKey, variables["GOPUSH_API_KEY"])
		if jwtSecret == "" || apiKey == "" {
			return nil, fmt.Errorf("%s lacks GOPUSH_JWT_HMAC_SECRET or GOPUSH_API_KEY; correct or delete that file", p.VariablesFile)
		}
	}
	p.jwtSecret = cmp.Or(jwtSecret, p.jwtSecret)
	p.APIKey = cmp.Or(apiKey, p.APIKey)
	return createAll(p.missingSecretFiles(), func() error { return nil })
}

// readVariables reads a file of lines with the form NAME=VALUE.
func readVariables(path string) (map[string]string, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := charset.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	variables := map[string]string{}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, " #")
		name, value, _ := strings.Cut(strings.TrimPrefix(charset.Trim(line), "export "), "=")
		variables[charset.Trim(name)] = strings.Trim(charset.Trim(value), `"'`)
	}
	return variables, nil
}
