package node

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/access/auth"
	"gopush/internal/admin/health"
	"gopush/internal/config/jwtkeys"
)

// jwtKeys holds the verifier of JWTs, and reports the state of its verification keys.
type jwtKeys struct {
	*jwtkeys.Loader
	verifier *auth.JWT
}

// risks returns the warnings about JWT settings as problems for GET /v1/status.
func (k *jwtKeys) risks() (problems []health.Problem) {
	warnings, since := k.Warnings()
	add := func(setting, warning string) {
		at := strings.LastIndex(warning, "; ")
		risk, advice := warning[:at], warning[at+len("; "):]
		problems = append(problems, health.RiskySetting(since, setting, risk, strings.ToUpper(advice[:1])+advice[1:]+"."))
	}
	for _, warning := range warnings {
		add(warning.Setting, warning.Text)
	}
	for _, warning := range k.verifier.KeySetRisks() {
		add("jwt.jwks_url", warning)
	}
	return problems
}

// register registers the metric that shows whether updating the JWT verification keys is failing.
func (k *jwtKeys) register(reg prometheus.Registerer) {
	registerFlag(reg, "gopush_jwt_keys_failing",
		"1 if the keys for verifying JWTs cannot be updated, otherwise 0. Either jwt.jwks_url is unreachable or has no usable key, or a changed key file is invalid.",
		func() bool { return k.Err() != nil })
}
