package config

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"gopush/internal/access/jwtkey"
)

// jwtSection holds the settings of the section jwt or subscription_jwt.
type jwtSection struct {
	name                        string
	secrets                     [2]jwtSecret // the current secret, and the old one
	publicKey, jwksURL          string
	audience, issuer, userClaim string
}

// jwtSecret is a setting with a secret for JWTs, and the file that it may come from.
type jwtSecret struct {
	name       string
	secret     Secret
	file       string
	mayBeEmpty bool // whether an empty file means that there is no secret
}

// jwtSections returns the section for all JWTs, and the section for subscription tokens.
func (c *Config) jwtSections() [2]jwtSection {
	return [2]jwtSection{{
		name: "jwt", publicKey: c.JWTPublicKey, jwksURL: c.JWKSURL, audience: c.JWTAudience, issuer: c.JWTIssuer, userClaim: c.JWTUserClaim,
		secrets: [2]jwtSecret{
			{"jwt.hmac_secret", c.JWTSecret, c.JWTSecretFile, false},
			{"jwt.old_hmac_secret", c.JWTOldSecret, c.JWTOldSecretFile, true},
		},
	}, {
		name: "subscription_jwt", publicKey: c.SubJWTPublicKey, jwksURL: c.SubJWKSURL,
		audience: c.SubJWTAudience, issuer: c.SubJWTIssuer, userClaim: c.SubJWTUserClaim,
		secrets: [2]jwtSecret{
			{"subscription_jwt.hmac_secret", c.SubJWTSecret, c.SubJWTSecretFile, false},
			{"subscription_jwt.old_hmac_secret", c.SubJWTOldSecret, "", true},
		},
	}}
}

func (s jwtSection) hasKeys() bool {
	return s.secrets[0].secret+s.secrets[1].secret != "" || s.publicKey+s.jwksURL != ""
}

// HasJWT reports whether a secret, a public key or a key set for verifying JWTs is configured.
func (c *Config) HasJWT() bool {
	sections := c.jwtSections()
	return slices.ContainsFunc(sections[:], jwtSection.hasKeys)
}

// checkJWT validates the JWT settings.
func (c *Config) checkJWT(add func(name, text string)) {
	for _, s := range c.jwtSections() {
		if _, err := s.parsePublicKeys(); err != nil {
			add(s.name+".public_key", err.Error())
		}
		if u, err := url.Parse(s.jwksURL); s.jwksURL != "" && (err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http") {
			add(s.name+".jwks_url", "must be https://HOST/PATH, or http://HOST/PATH in a network that you trust; a file with a JWK Set belongs in "+s.name+".public_key")
		}
		// RFC 8725, section 3.9, requires checking the audience if an issuer serves several
		// applications.
		if s.jwksURL != "" && s.audience == "" {
			add(s.name+".audience", fmt.Sprintf(missingAudience, s.name))
		}
		const missing = "missing: %[1]s are for JWTs; set it, %[2]s.public_key or %[2]s.jwks_url, or leave them out"
		if s.audience+s.issuer != "" && !s.hasKeys() {
			add(s.name+".hmac_secret", fmt.Sprintf(missing, s.name+".audience and "+s.name+".issuer", s.name))
		}
		if s.userClaim != "" && !s.hasKeys() {
			add(s.name+".user_claim", "has no effect without a key for JWTs in the section "+s.name)
		}
	}
}

// anyAudience is the value of jwt.audience with which an operator accepts tokens for any audience.
const anyAudience = "*"

const missingAudience = `missing: with %[1]s.jwks_url alone, the node would accept the tokens that the identity provider signs for other applications; ` +
	`set %[1]s.audience to the claim aud of the tokens for this one, or %[1]s.audience = "*" if the provider signs tokens for no other`

// JWTSettings holds the settings of the section jwt or subscription_jwt, with the content of the
// files that they name. Fields that are not configured are empty.
type JWTSettings struct {
	Secret, OldSecret, PublicKey         []byte
	JWKSURL, Audience, Issuer, UserClaim string
}

// JWTFiles returns the names of the files that ReadJWTSettings reads, three for each section: the
// secret, the old secret and the public key. A name is "" if that value does not come from a file.
func (c *Config) JWTFiles() (files [2][3]string) {
	for i, s := range c.jwtSections() {
		files[i] = [3]string{s.secrets[0].file, s.secrets[1].file}
		if !isKeyText(s.publicKey) {
			files[i][2] = s.publicKey
		}
	}
	return files
}

// ReadJWTSettings returns the sections jwt and subscription_jwt, after reading their files again.
func (c *Config) ReadJWTSettings() (all, subscriptions JWTSettings, err error) {
	sections := c.jwtSections()
	all, err = sections[0].read(c.AllowShortSecrets)
	if err == nil {
		subscriptions, err = sections[1].read(c.AllowShortSecrets)
	}
	return all, subscriptions, err
}

func (s jwtSection) read(allowsShort bool) (JWTSettings, error) {
	for i := range s.secrets {
		if err := s.secrets[i].readFile(allowsShort); err != nil {
			return JWTSettings{}, err
		}
	}
	public, err := s.readPublicKey()
	if err != nil {
		return JWTSettings{}, fmt.Errorf("%s.public_key: %w", s.name, err)
	}
	if s.audience == anyAudience {
		s.audience = ""
	}
	return JWTSettings{[]byte(s.secrets[0].secret), []byte(s.secrets[1].secret), public, s.jwksURL, s.audience, s.issuer, s.userClaim}, nil
}

// readFile replaces the secret by the content of its file, if it has a file.
func (s *jwtSecret) readFile(allowsShort bool) (err error) {
	switch {
	case s.file == "":
		return nil
	// An operator empties the file of the old secret to stop accepting that secret.
	case s.mayBeEmpty && isBlank(s.file):
		s.secret = ""
		return nil
	}
	if _, s.secret, err = readSecretFile(s.file); err != nil {
		return fmt.Errorf("%s_file: %w", s.name, err)
	}
	if w, isWeak := findWeakness(s.name, string(s.secret)); isWeak && !allowsShort {
		return fmt.Errorf("%s_file: %s", s.name, w.refusal())
	}
	return nil
}

// readPublicKey returns the public keys that the setting public_key contains as text, or the
// content of the file that the setting names. An empty file is an error.
func (s jwtSection) readPublicKey() ([]byte, error) {
	if s.publicKey == "" || isKeyText(s.publicKey) {
		return []byte(s.publicKey), nil
	}
	content, err := ReadPEM(s.publicKey)
	if err == nil && len(content) == 0 {
		err = fmt.Errorf("%s is empty", s.publicKey)
	}
	return content, err
}

// parsePublicKeys returns the public keys of the setting public_key.
func (s jwtSection) parsePublicKeys() (jwtkey.Set, error) {
	content, err := s.readPublicKey()
	if err != nil || len(content) == 0 {
		return jwtkey.Set{}, err
	}
	return jwtkey.Parse(content)
}

// holdsPublicKey reports whether s is one of the settings with the public keys for JWTs.
func (s setting) holdsPublicKey() bool { return strings.HasSuffix(s.name, "jwt.public_key") }

// isKeyText reports whether a value of jwt.public_key is cryptographic key material instead of a
// file name.
func isKeyText(value string) bool {
	set, err := jwtkey.Parse([]byte(value))
	return err == nil || set.Private || strings.Contains(value, "-----BEGIN") || strings.Contains(value, `kty`) && strings.Contains(value, "{")
}

// mayContainPrivateKey reports whether a value of jwt.public_key may contain a private key.
func mayContainPrivateKey(value string) bool {
	set, err := jwtkey.Parse([]byte(value))
	return set.Private || err != nil && isKeyText(value)
}

// AccessWarnings returns those results of Warnings that concern JWTs, guessable secrets, or access
// rules that need JWTs. In each text, a semicolon separates the risk from the advice.
func (c Config) AccessWarnings() (found Mistakes) {
	add := func(setting, text string) { found = append(found, Mistake{Setting: setting, Text: text}) }
	for _, s := range c.jwtSections() {
		s.warn(c.AllowShortSecrets, add)
	}
	c.visitWeaknesses(func(name string, w weakness) {
		// jwtSection.warn has checked the secrets for JWTs, whose files may have changed.
		if !strings.HasSuffix(name, "hmac_secret") {
			add(name, w.warning())
		}
	})
	for _, r := range c.Rules {
		rights := []string{r.Subscribe, r.Publish, r.History}
		switch {
		case c.HasJWT():
		case slices.Contains(rights, "users") && c.HookConnect == "":
			add("rules", fmt.Sprintf("the rule for %q grants rights to users, but no client is a user without a key for JWTs; "+setJWTKeyAdvice, r.Prefix))
		case slices.Contains(rights, "token") && c.Auth == "none":
			add("rules", fmt.Sprintf("the rule for %q needs a token, but no token is valid with auth = none and without a key for JWTs; "+setJWTKeyAdvice, r.Prefix))
		}
	}
	return found
}

// warn adds the warnings about the section s.
func (s jwtSection) warn(allowsShort bool, add func(setting, text string)) {
	for _, secret := range s.secrets {
		if current := secret; current.readFile(allowsShort) == nil {
			secret = current // The file may have changed since the configuration was loaded.
		}
		if w, isWeak := findWeakness(secret.name, string(secret.secret)); isWeak {
			add(secret.name, w.warning())
		}
	}
	if set, err := s.parsePublicKeys(); err == nil {
		for _, risk := range set.Risks {
			add(s.name+".public_key", risk)
		}
		for _, skipped := range set.Skipped {
			add(s.name+".public_key", "the node ignores "+strings.ReplaceAll(skipped, ";", ",")+"; correct or remove that key")
		}
	}
}

const setJWTKeyAdvice = "set jwt.hmac_secret, jwt.public_key or jwt.jwks_url"
