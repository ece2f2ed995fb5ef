package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"gopush/internal/access/jwtkey"
	"gopush/internal/base/charset"
)

// A weakness is the reason why others can know or guess a secret. Such a secret is refused, unless
// allow_short_secrets is set. The status report then has a warning.
type weakness struct{ risk, remedy string }

func (w weakness) refusal() string {
	return w.risk + "; " + w.remedy + " (allow_short_secrets = true accepts the secret during a migration)"
}

func (w weakness) warning() string {
	return w.risk + "; " + w.remedy + ", and remove allow_short_secrets"
}

// checkSecrets refuses the secrets that others can know or guess.
func (c *Config) checkSecrets(add func(name, text string)) {
	if !c.AllowShortSecrets {
		c.visitWeaknesses(func(name string, w weakness) { add(name, w.refusal()) })
	}
}

// visitWeaknesses calls visit with the setting of each secret that others can know or guess.
func (c *Config) visitWeaknesses(visit func(name string, w weakness)) {
	c.visitTexts(func(name, text string, isSecret bool) {
		if !isSecret || strings.HasPrefix(name, "api_keys") {
			return
		}
		if w, isWeak := findWeakness(name, text); isWeak {
			visit(name, w)
		}
	})
	for _, list := range c.apiKeyLists() {
		for _, key := range *list.keys {
			if w, isWeak := key.findWeakness(); isWeak {
				visit(list.name, w)
			}
		}
	}
}

// findWeakness reports whether others can know or guess the secret of k, and why.
func (k APIKey) findWeakness() (_ weakness, isWeak bool) {
	if k.looksSwapped() && k.Rights == nil {
		return weakness{"an API key looks like SECRET:NAME, so its name has become the secret and can be guessed", "write NAME:SECRET"}, true
	}
	w, isWeak := findWeakness("api_keys", k.Secret)
	if k.looksSwapped() && !isWeak {
		w, isWeak = weakness{"its name and its secret seem to be swapped, so the secret can be guessed", "write " + ownRightsForm}, true
	}
	w.risk = "the API key " + k.PrintableName() + ": " + w.risk
	return w, isWeak
}

// findWeakness reports whether others can know or guess the secret of the named setting, and why.
func findWeakness(name, secret string) (_ weakness, isWeak bool) {
	const (
		isSample = "the secret is public, because it is the placeholder of a sample"
		replace  = "replace it with the output of openssl rand -hex 32"
	)
	switch {
	case secret == "":
		return weakness{}, false
	case isReference(secret):
		return weakness{"the secret is public, because it is the name of a variable or another reference, which the node does not replace", rotationAdvice(name)}, true
	case strings.HasSuffix(name, "hmac_secret") && strings.Contains(secret, "-----BEGIN"):
		section, _, _ := strings.Cut(name, ".")
		return weakness{"it contains a key in PEM, so anybody who knows that key can sign tokens", "put a public key into " + section + ".public_key instead"}, true
	case len(secret) < minSecretBytes(name):
		return weakness{fmt.Sprintf("the secret has fewer than %d bytes, so it can be guessed", minSecretBytes(name)), replace}, true
	case strings.HasPrefix(name, "cluster.") && isChosenHere(name) && isPlaceholder(secret):
		return weakness{isSample, rotationAdvice(name)}, true
	case isChosenHere(name) && isPlaceholder(secret):
		return weakness{isSample, replace}, true
	}
	return weakness{}, false
}

// minSecretBytes returns the length of the shortest safe value of the named secret. It returns 0
// for a secret that admits nobody to the node, and for one that has a stricter check of its own.
func minSecretBytes(name string) int {
	switch {
	case strings.HasSuffix(name, "hmac_secret"):
		return jwtkey.MinSecretBytes
	case strings.HasPrefix(name, "api_keys"):
		return minAPIKeySecret
	case strings.HasPrefix(name, pusherSetting+" ") && strings.HasSuffix(name, "secret"):
		return 12 // A client can try shorter secrets against a single signature.
	}
	return 0
}

// rotationAdvice returns the way to replace the secret of the named setting.
func rotationAdvice(name string) string {
	switch {
	case strings.Contains(name, "old_"):
		return "remove this setting as soon as all programs have the new secret"
	case name == "cluster.secret":
		return "move this text to cluster.old_secret and write a new random secret here on each node, and then remove cluster.old_secret"
	}
	return "write a new random secret itself, here and in each program that uses it"
}

// isChosenHere reports whether the operator chooses the named secret for gopush. Refusing the
// password of another server, such as Redis, would not protect that server.
func isChosenHere(name string) bool {
	return minSecretBytes(name) > 0 || slices.Contains([]string{"cluster.secret", "cluster.old_secret", "hooks.secret"}, name)
}

// isPlaceholder reports whether secret comes from a sample. Some platforms fill in a variable with
// such a text.
func isPlaceholder(secret string) bool {
	secret = unquote(charset.Trim(secret))
	asksForChange := changeMe.MatchString(otherWord.ReplaceAllString(secret, "*"))
	return asksForChange || instruction.MatchString(secret) || inBrackets.MatchString(secret) || knownSample.MatchString(secret)
}

// A random secret is very unlikely to match one of these patterns.
var (
	// "your-256-bit-secret", "Set JWT_SECRET in .env"
	instruction = regexp.MustCompile(`(?i)^(create|generate|set|put|enter|insert|your)([ _-][a-z\d.]+){2}`)
	// "dev-secret-change-me", "pleaseChangeThis", "changeit", "replace_in_production"
	changeMe = regexp.MustCompile(`(?i)(change|replace)[ _.-]*(me|this|it|(in|for|before)[ _.-]*prod)`)
	// These words ask for no change, but changeMe would match "exchange-messages" and
	// "replacement".
	otherWord = regexp.MustCompile(`(?i)(ex|inter)change|replacement`)
	// "<YOUR_JWT_SECRET_HERE>"
	inBrackets = regexp.MustCompile(`^<[\pL\d_ ,.:/'()-]+>$`)
	// These are the secrets in our manual and samples (see TestSecretsOfSamplesAreRefused), and the
	// sample secret of jwt.io.
	knownSample = regexp.MustCompile(`^((JWT_)?SECRET|a long secret|the previous secret|a-string-secret-at-least-256-bits-long)$`)
)

// These patterns match the references that shells, platforms, templates and secret managers
// replace. A random secret may contain any character, so the less distinct forms count only if they
// are the whole secret.
var (
	innerReference = regexp.MustCompile(`\{(env[.:]|file[.:]|\$)[\w./-]{2,}\}|\$\{\w{2,}(:?[-?][^}]*)?\}|\$\(\w{3,}\)|\$?\{\{ *[\w.]{3}[^{}]*\}\}|^%\w{3,}%`)
	secretIsName   = regexp.MustCompile(`^(\$\{.*\}|\$\(.*\)|\{\{.*\}\}|<%.*%>|` + "`.*`" + `|\$(?i:env):\w+|\$[A-Z_][A-Z\d_]*|\$[a-z_]+\d?|(op://|arn:aws:|@Microsoft\.KeyVault\().*)$`)
)

// isReference reports whether secret is a reference to the intended secret, or contains one.
func isReference(secret string) bool {
	secret = unquote(charset.Trim(secret))
	return secretIsName.MatchString(secret) || innerReference.MatchString(secret)
}
