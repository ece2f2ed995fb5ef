package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"gopush/internal/auth"
	"gopush/internal/config"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/records"
	"gopush/internal/redis"
)

// apiKeysOf returns the API keys of cfg with their rights.
func apiKeysOf(cfg *config.Config) *auth.APIKeys {
	return auth.NewAPIKeys(secretsOf(cfg.APIKeys)).With(secretsOf(cfg.APIKeysRead), auth.Read).With(secretsOf(cfg.APIKeysPush), auth.Push)
}

func secretsOf(keys []config.APIKey) map[string]string {
	secrets := make(map[string]string, len(keys))
	for _, k := range keys {
		secrets[k.Name] = k.Secret
	}
	return secrets
}

// apiKey returns the API key whose secret has the given SHA-256 hash, or nil if there is none.
func (n *Node) apiKey(hash [sha256.Size]byte) redis.APIKey {
	if key := n.settings.Load().APIKeys.FindHash(hash); key != nil {
		return key
	}
	return nil // a nil *auth.APIKey would be a non-nil interface value
}

// admitRedis checks the token of a Redis client. The gateway does not see these checks, so
// admitRedis logs and records their failures. It does not know the address of the client.
func (n *Node) admitRedis(ctx context.Context, key, token string) (message.Pass, error) {
	pass, err := n.tokens.Admit(ctx, key, token)
	if err == nil {
		return pass, nil
	}
	why := gateway.AuthFailed
	switch {
	case errors.Is(err, message.ErrUnknownKey):
		why = gateway.KeyUnknown
	case errors.Is(err, message.ErrToken):
		why = gateway.TokenRefused
	}
	n.log.Debug("token refused", "part", "redis", "reason", why.String(), "key", key, "err", err)
	if n.recorded != nil {
		n.recorded.Refuse(&records.Refusal{Key: key, Speaks: "redis", Token: token, Reason: why.String(), Err: err})
	}
	if errors.Is(err, auth.ErrKeySet) {
		// The client must not see the provider's address.
		err = fmt.Errorf("%w, try again later", auth.ErrKeySet)
	}
	return pass, err
}

// rules returns the current access rules for clients of the Centrifuge protocol.
func (n *Node) rules() auth.Rules { return *n.rights.Load() }

// rulesOf returns the rules of cfg, and the defaults for all other keys.
func rulesOf(cfg *config.Config) *auth.Rules {
	holders := map[string]auth.Who{"nobody": auth.Nobody, "token": auth.Invited, "users": auth.Users, "everybody": auth.Everybody}
	var rules auth.Rules
	for _, r := range cfg.Rules {
		rules = append(rules, auth.Rule{Prefix: r.Prefix, Subscribe: holders[r.Subscribe], Publish: holders[r.Publish], History: holders[r.History]})
	}
	defaults := auth.DefaultRules(cfg.Auth)
	for i := range defaults {
		defaults[i].IgnoreMarkers = !cfg.HasJWT() // without users, no client could read "room#1"
	}
	rules = rules.Else(defaults)
	for i := range rules {
		rules[i].IgnoreMarkers = rules[i].IgnoreMarkers || cfg.RulesIgnoreMarkers
	}
	return &rules
}
