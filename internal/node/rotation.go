package node

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"gopush/internal/admin/health"
	"gopush/internal/config"
)

// acceptedSecrets describes the secrets that a node accepts, so that the nodes of a cluster can
// notice if one of them has missed a rotation.
type acceptedSecrets struct {
	// jwt holds the keys for JWTs that are in use. They can change without a reload.
	jwt atomic.Pointer[[2]config.JWTSettings]
}

// useJWT records the keys of the sections jwt and subscription_jwt.
func (a *acceptedSecrets) useJWT(all, subscriptions config.JWTSettings) {
	a.jwt.Store(&[2]config.JWTSettings{all, subscriptions})
}

// describe returns the result of cluster.Config.Credentials. The texts leave out whatever does not
// change who is admitted: names, the order, and whether a secret comes from a file.
func (a *acceptedSecrets) describe(cfg *config.Config) map[string]string {
	var apiKeys, apps []string
	for _, key := range cfg.AllAPIKeys() {
		apiKeys = append(apiKeys, fmt.Sprintf("%q %q %s", key.Secret, key.Rights, describeSet(key.Prefixes...)))
	}
	for _, app := range cfg.Pusher {
		apps = append(apps, valueOrZero(app.ID)+describeSet(string(valueOrZero(app.Secret)), string(valueOrZero(app.OldSecret))))
	}

	texts := map[string]string{"api_keys": describeSet(apiKeys...), "pusher": describeSet(apps...)}
	if sections := a.jwt.Load(); sections != nil {
		texts["jwt"], texts["subscription_jwt"] = describeSigningKeys(&sections[0]), describeSigningKeys(&sections[1])
	}
	return texts
}

func describeSigningKeys(s *config.JWTSettings) string {
	publicKey := strings.Join(strings.Fields(string(s.PublicKey)), "")
	return fmt.Sprintf("%s %q %q", describeSet(string(s.Secret), string(s.OldSecret)), publicKey, s.JWKSURL)
}

// describeSet returns a text that ignores the order of the values, repeated values and empty ones.
func describeSet(values ...string) string {
	set := slices.Compact(slices.Sorted(slices.Values(values)))
	return fmt.Sprintf("%q", slices.DeleteFunc(set, func(value string) bool { return value == "" }))
}

// rotationRisks returns a problem for each secret setting that some nodes have not updated.
func (m *membership) rotationRisks() (problems []health.Problem) {
	for _, r := range m.cluster.MissedRotations() {
		risk := "its secrets or their permissions differ from those of " + strings.Join(r.Nodes, ", ") + ", so a node may still accept a secret that was replaced"
		const advice = "Give every node the same secrets, and reload every node. If a reload fails, the node's log has the cause."
		problems = append(problems, health.RiskySetting(r.Since, r.Setting, risk, advice))
	}
	return problems
}
