package centrifugo

import (
	"fmt"
	"strings"

	"gopush/internal/base/trust"
)

const personalChannel = "client.subscribe_to_user_personal_channel."

// noOrigin is an origin that no page has (RFC 2606, section 2). In gopush, an empty list of origins
// would allow every page.
const noOrigin = "https://none.invalid"

// translateClients translates who may connect.
func (t *translation) translateClients() {
	b := t.newBlock("Who may connect")
	b.set("auth", "token")
	if t.admitsAnonymous() {
		b.set("client_tokens", "checked")
	} else {
		b.set("client_tokens", "required")
	}
	b.set("allowed_origins", t.origins())
	if t.isInsecure {
		t.advise("As in Centrifugo, everybody may connect, subscribe and publish, so use this only for development. "+
			"Unlike in Centrifugo, a connection still ends when its token expires.", "client.insecure")
	}
	t.advise("gopush always verifies the signatures of tokens. Sign them with a key that is set in jwt.hmac_secret or jwt.public_key.",
		"client.insecure_skip_token_signature_verify")
	t.advise("gopush does not take the user from a header. Add the header to hooks.headers, and set hooks.connect to a URL that answers with the user.",
		"client.user_id_http_header")
}

// admitsAnonymous reports whether a client may connect although neither a token nor the connect
// proxy identifies it.
func (t *translation) admitsAnonymous() bool {
	return t.isOn("client.allow_anonymous_connect_without_token") || t.isInsecure
}

// origins returns the value of allowed_origins.
func (t *translation) origins() (origins []string) {
	const path = "client.allowed_origins"
	for _, pattern := range t.texts(path) {
		exact := []string{pattern}
		if strings.HasPrefix(pattern, "*.") {
			exact = []string{"https://" + pattern, "http://" + pattern}
		}
		switch {
		case !canMatch(pattern):
			t.advise(fmt.Sprintf("%q is left out, because it matches no origin in Centrifugo. If you need it, add it to allowed_origins.", pattern), path)
		case strings.ContainsAny(pattern, `?[]{}\,`) || strings.Count(pattern, "*") > 1 || trust.CheckOrigin(exact[0]) != nil:
			t.advise(fmt.Sprintf("%q is left out, because gopush allows only origins such as https://example.com:8443 and https://*.example.com. "+
				"Add each origin that you need to allowed_origins.", pattern), path)
		default:
			origins = append(origins, exact...)
		}
	}
	if len(origins) == 0 {
		return []string{noOrigin}
	}
	return origins
}

// canMatch reports whether a pattern is written as browsers write origins. Centrifugo compares the
// text, but gopush would correct capitals, a final slash and a default port.
func canMatch(pattern string) bool {
	hasDefaultPort := strings.HasPrefix(pattern, "http://") && strings.HasSuffix(pattern, ":80") ||
		strings.HasPrefix(pattern, "https://") && strings.HasSuffix(pattern, ":443")
	hasFinalSlash := strings.HasSuffix(pattern, "/") && pattern != "file://"
	return pattern == strings.TrimSpace(strings.ToLower(pattern)) && !hasFinalSlash && !hasDefaultPort
}
