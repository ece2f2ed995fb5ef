package config

import "slices"

// AccessSecrets returns the secrets that grant access to the node's data: the API keys, and the
// secrets with which backends sign JWTs and Pusher's requests. It reads the files with secrets for
// JWTs again, as a running node does. The cluster's secret is left out, because it can come from
// the store.
func (c *Config) AccessSecrets() (all []string) {
	for _, key := range c.AllAPIKeys() {
		all = append(all, key.Secret)
	}
	for _, section := range c.jwtSections() {
		for _, s := range section.secrets {
			if s.readFile(c.AllowShortSecrets) == nil { // The node does not use an invalid file either.
				all = append(all, string(s.secret))
			}
		}
	}
	for _, app := range c.Pusher {
		all = append(all, string(valueOrZero(app.Secret)), string(valueOrZero(app.OldSecret)))
	}
	return slices.DeleteFunc(all, func(secret string) bool { return secret == "" })
}
