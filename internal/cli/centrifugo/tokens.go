package centrifugo

import (
	"fmt"
	"strings"
)

// minSecretBytes is the length below which gopush refuses a secret for JWTs by default.
const minSecretBytes = 16

// translateTokens translates the verification of connection tokens and subscription tokens.
func (t *translation) translateTokens() {
	b := t.newBlock("Tokens")
	hasKey := t.translateVerifier(b, "client.token.", "jwt.")
	if !hasKey && !t.isInsecure {
		t.note("No key for connection tokens is set, so every token is refused. If a variable has the key, set it and run the command again.",
			t.nameForVersion("token_hmac_secret_key", "client.token.hmac_secret_key"))
	}
	if t.isOn("client.disallow_anonymous_connection_tokens") && hasKey {
		b.set("jwt.require_user", true)
	}
	const section = "client.subscription_token."
	if !t.isOn(section + "enabled") {
		t.advise("A separate key for subscription tokens is not enabled, so this had no effect. Nothing to do.", section+"*")
	} else if !t.translateVerifier(b, section, "subscription_jwt.") {
		t.refuse("No key for subscription tokens is set, so Centrifugo refuses them all, but gopush would accept those "+
			"that are signed like connection tokens. Set a key, or remove the option.", section+"enabled")
	}
	if t.hasShortSecret {
		b.set("allow_short_secrets", true)
	}
}

// translateVerifier translates the options of a section to the settings that begin with prefix. It
// reports whether there is a key with which to verify tokens.
func (t *translation) translateVerifier(b *block, section, prefix string) (hasKey bool) {
	before := len(b.settings)
	if url := t.text(section + "jwks_public_endpoint"); url != "" {
		b.set(prefix+"jwks_url", url)
		t.advise("Centrifugo ignores other keys while it has a JWKS endpoint, so they are left out. Nothing to do.",
			section+"hmac_*", section+"rsa_public_key", section+"ecdsa_public_key", section+"ed25519_public_key")
	} else {
		t.translateKeys(b, section, prefix)
	}
	t.refuse("gopush cannot match a claim with a regular expression, and would accept more tokens. Replace the option "+
		"with audience or issuer, which take one exact value.", section+"audience_regex", section+"issuer_regex")
	if len(b.settings) == before {
		t.advise("There is no key for these tokens, so this had no effect. If a variable has the key, set it and run the command again.",
			section+"audience", section+"issuer", section+"user_id_claim")
		return false
	}
	b.setText(prefix+"audience", t.text(section+"audience"))
	b.setText(prefix+"issuer", t.text(section+"issuer"))
	b.setText(prefix+"user_claim", t.text(section+"user_id_claim"))
	return true
}

func (t *translation) translateKeys(b *block, section, prefix string) {
	b.setText(prefix+"hmac_secret", t.text(section+"hmac_secret_key"))
	t.checkSecretLength(section+"hmac_secret_key", minSecretBytes)
	old := t.text(section + "hmac_previous_secret_key")
	b.setText(prefix+"old_hmac_secret", old)
	t.checkSecretLength(section+"hmac_previous_secret_key", minSecretBytes)
	if end := section + "hmac_previous_secret_key_valid_until"; t.number(end) > 0 && old != "" {
		t.refuse("gopush would accept the previous secret after this time. If the time has passed, remove the previous secret. "+
			"Otherwise remove this option, and remove "+prefix+"old_hmac_secret from the result at that time.", end)
	}

	var keys []string
	for _, name := range []string{"rsa_public_key", "ecdsa_public_key", "ed25519_public_key"} {
		if key := t.text(section + name); key != "" {
			keys = append(keys, key)
		}
	}
	b.setText(prefix+"public_key", strings.TrimSpace(strings.Join(keys, "\n")))
}

// checkSecretLength lets the result allow short secrets if the secret at path is one.
func (t *translation) checkSecretLength(path string, minBytes int) {
	if secret := t.text(path); secret != "" && len(secret) < minBytes {
		t.hasShortSecret = true
		t.note(fmt.Sprintf("The secret has fewer than %d bytes and can be guessed, so the result sets allow_short_secrets. "+
			"Replace the secret with the output of openssl rand -hex 32, and then remove that setting.", minBytes), t.nameOf(path))
	}
}
