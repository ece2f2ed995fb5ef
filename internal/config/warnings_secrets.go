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
			if key.Rights == nil && wordsInSecret.MatchString(key.Secret) {
				text = "it has rights or prefixes in it, which limit nothing there; write " + ownRightsForm + ", with no colon after the name"
			}
			add(list.name, "the secret of "+key.PrintableName()+": ", text)
		}
	}
	return found
}

// textAfterSecret matches the start of a comment or of another API key that follows a secret.
var textAfterSecret = regexp.MustCompile(`\s#|[,;\s]\s*[\w-]+:`)

// wordsInSecret matches the words that belong to an API key with its own rights.
var wordsInSecret = regexp.MustCompile(`(^|[\s\pZ])(prefix=|secret=|(push|read)$)`)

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
