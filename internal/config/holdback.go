package config

import (
	"crypto/rand"
	"slices"
	"strings"
)

// HoldBack returns next, but with the running values of the reloadable settings that can open keys.
// The two may differ only in reloadable settings; see Reloaded.
//
// Use it while a restriction needs a restart, because those changes may rely on that restriction.
// Secrets and certificates come from next, so that leaked ones can be replaced or removed.
func HoldBack(running, next Config) Config {
	result := next
	for _, s := range settings() {
		if s.canOpenKeys(&running, &next) {
			s.value(&result).Set(s.value(&running))
		}
	}

	if running.HasJWT() && !next.HasJWT() {
		// Without any signing key, the marker "#" would no longer protect a key.
		result.JWTSecret = randomSecret()
	}
	result.Pusher = withCredentials(running.Pusher, next.Pusher)
	result.Public = keepClientCAs(running.Public, next.Public)
	result.Admin = keepClientCAs(running.Admin, next.Admin)
	result.Ops = keepClientCAs(running.Ops, next.Ops)
	return result
}

// canOpenKeys reports whether the setting's value in next can admit further clients, other than by
// replacing a secret.
func (s setting) canOpenKeys(running, next *Config) bool {
	switch s.Tag.Get("group") {
	case "namespaces":
		return true
	case "access":
		isAPIKeys := strings.HasPrefix(s.name, "api_keys") && s.name != "api_keys_on_loopback"
		return !isAPIKeys && s.name != "allow_short_secrets"
	case "hooks":
		return !strings.HasPrefix(s.name, "hooks.secret") && s.name != "hooks.static_headers"
	case "jwt":
		// The first signing key would admit its users under the old rules.
		if !running.HasJWT() {
			return true
		}
		// A new check must apply together with a new signing key, so only its removal waits.
		_, name, _ := strings.Cut(s.name, ".")
		isCheck := name == "audience" || name == "issuer" || name == "require_user"
		return isCheck && s.value(next).IsZero() || name == "audience" && s.value(next).String() == anyAudience
	}
	return false
}

// withCredentials returns the running apps, with the keys and secrets that they have in next. A
// removed app still protects its keys, but gets credentials that nobody knows.
func withCredentials(running, next PusherApps) PusherApps {
	apps := slices.Clone(running)
	for i := range apps {
		a := &apps[i]
		from := PusherApp{Key: new(rand.Text()), Secret: new(randomSecret())}
		for _, b := range next {
			if valueOrZero(a.ID) == valueOrZero(b.ID) {
				from = b
			}
		}
		a.Key, a.Secret, a.SecretFile = from.Key, from.Secret, from.SecretFile
		a.OldKey, a.OldSecret, a.OldSecretFile = from.OldKey, from.OldSecret, from.OldSecretFile
	}
	return apps
}

func randomSecret() Secret { return Secret(rand.Text()) }

// keepClientCAs returns next, except that no listener stops requiring client certificates. The two
// lists may differ only in their files.
func keepClientCAs(running, next []Address) []Address {
	addresses := slices.Clone(next)
	for i := range addresses {
		if addresses[i].ClientCA == "" {
			addresses[i].ClientCA = running[i].ClientCA
		}
	}
	return addresses
}
