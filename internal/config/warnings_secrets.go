package config

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"gopush/internal/base/charset"
)

// secretWarnings warns about secrets that are probably mistyped. The node still uses such secrets
// unchanged, because other programs may be configured with exactly the same values.
func (c Config) secretWarnings() (found Mistakes) {
	add := func(setting, subject, text string) {
		if text != "" {
			found = append(found, Mistake{Setting: setting, Text: subject + text + ", unless it belongs to the secret"})
		}
	}
	for _, s := range settings() {
		secret, ok := s.value(&c).Interface().(Secret)
		if !ok {
			continue
		}
		if s.name == "cluster.secret" || s.name == "cluster.old_secret" {
			// Do not warn about the characters that readClusterSecrets trims anyway.
			secret = Secret(charset.Trim(string(secret)))
		}
		add(s.name, "", diagnoseSecret(string(secret)))
	}
	for _, list := range c.apiKeyLists() {
		if list.file != "" && len(*list.keys) == 0 {
			found = append(found, Mistake{Setting: list.name + "_file", Value: list.file, Text: "there is no API key in this file"})
		}
		for _, key := range *list.keys {
			text := diagnoseSecret(key.Secret)
			if suffix := textAfterSecret.FindString(key.Secret); strings.HasSuffix(suffix, "#") {
				text = "it has a # behind a space; in a file, a comment has a line of its own"
			} else if suffix != "" {
				text = "it has another NAME:SECRET in it; write a comma between API keys, or in a file a line for each"
			}
			add(list.name, "the secret of "+key.printableName()+": ", text)
		}
	}
	return found
}

// textAfterSecret matches the start of a comment or of another API key that follows a secret.
var textAfterSecret = regexp.MustCompile(`\s#|[,;\s]\s*[\w-]+:`)

// warnOfPublicSecrets adds a warning for each secret that is an unreplaced reference, and for each
// API key that is prose. The node keeps such a secret, because other nodes and programs may have the
// same text.
func (c Config) warnOfPublicSecrets(add func(setting, text string)) {
	c.visitTexts(func(name, text string, isSecret bool) {
		// jwtSection.warn checks the secrets for JWTs, whose files may have changed.
		if isSecret && isReference(text) && !strings.HasSuffix(name, "hmac_secret") {
			add(name, publicSecretWarning(name))
		}
		if isSecret && strings.HasPrefix(name, "api_keys") && prose.MatchString(text) {
			add(name, proseWarning)
		}
	})
}

// prose matches a text that begins with three words. Some platforms fill in a variable with the hint
// that a sample has for it.
var prose = regexp.MustCompile(`^\pL+[,:]? [\pL_.]+,? [\pL.]`)

const proseWarning = "the secret looks like a sentence, so it may be a hint from a public sample; replace it with the output of openssl rand -hex 32"

// nameReferencesInSecrets adds the probable cause to each mistake in a secret that is an unreplaced
// reference. Otherwise, a short reference would get only the advice to allow short secrets.
func (c Config) nameReferencesInSecrets(found Mistakes) {
	const cause = "the node does not replace references in secrets, so write the secret itself; as it is: "
	hasReference := map[string]bool{}
	c.visitTexts(func(name, text string, isSecret bool) {
		if strings.HasPrefix(name, "api_keys") {
			name, _, _ = strings.Cut(name, " ") // A mistake names only the list of an API key.
		}
		hasReference[name] = hasReference[name] || isSecret && isReference(text)
	})
	for i, m := range found {
		if hasReference[m.Setting] {
			found[i].Text = cause + strings.TrimSuffix(m.Text, allowShortAdvice)
		}
	}
}

// publicSecretWarning returns the warning for a secret that is a reference, with the way to replace
// the secret of the named setting.
func publicSecretWarning(name string) string {
	advice := "write a new random secret itself, here and in each program that uses it"
	switch {
	case strings.Contains(name, "old_"):
		advice = "remove this setting as soon as all programs have the new secret"
	case name == "cluster.secret":
		advice = "move this text to cluster.old_secret and write a new random secret here on each node, and then remove cluster.old_secret"
	}
	return "the secret is public, because it is the name of a variable or another reference, which the node does not replace; to rotate it, " + advice
}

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

// diagnoseSecret describes a probably unintended part of secret, such as quotation marks or
// invisible characters, or returns "" if there is none. The result does not contain the secret.
// Binary secrets are assumed to be intentional.
func diagnoseSecret(secret string) string {
	if !utf8.ValidString(secret) {
		return ""
	}
	if unquote(secret) != secret {
		return "it stands in quotation marks, which a shell takes away, and docker run --env-file does not; leave them out"
	}
	if err := charset.CheckSecret(secret); err != nil {
		return err.Error()
	}
	return ""
}
