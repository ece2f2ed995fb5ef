package why

import (
	"fmt"
	"strings"
	"time"

	"gopush/internal/gateway/records"
)

// cause holds the texts that explain why a connection ended or was refused.
type cause struct {
	event    string // short text for the list of events, such as "no heartbeat came"
	sentence string // clause for the explanation, such as "the client had lost its network"
	advice   string // advice for the operator; may be empty
}

const (
	adviceSlowClient  = "List slow clients with: gopush connections --slow"
	adviceNewToken    = "Give the client a new token."
	adviceRequestAll  = "To receive the messages that are already stored, a new client must send 0 as its last message ID."
	adviceReadHistory = "Make the app call history({limit: N}) after it subscribes, for example after a page reload."
	adviceSetPath     = "With the option wsPath, a page gets the events that it has missed when it reconnects. A new page must load its state from the backend."
	adviceSendLastID  = "Make the client send the ID of its last message when it reconnects. It then receives the messages that it missed."
)

// whyDraining lists the cases in which a node tells its clients to reconnect. Their records have the
// same reason.
const whyDraining = "was stopped, drained or replaced, or had lost its store"

var causes = map[string]cause{
	"peer_closed":              {"the client closed it", "the client closed its connection before it had acknowledged the message", ""},
	"unsubscribed":             {"the client unsubscribed", "the client unsubscribed before it had acknowledged the message", ""},
	"failed":                   {"the network broke", "the client had lost its network", ""},
	"lingered":                 {"the client did not read the last bytes", "the client had lost its network", ""},
	"heartbeat_timeout":        {"no heartbeat came", "the client had lost its network", ""},
	"slow":                     {"the client did not read fast enough", "the client did not read fast enough", adviceSlowClient},
	"max_memory":               {"the client did not read fast enough, and the node was short of memory", "the client did not read fast enough", adviceSlowClient},
	"kicked":                   {"disconnected by the backend or an administrator, or its token was revoked", "its connection was closed by the backend or an administrator, or its token was revoked", ""},
	records.Disconnected:       {"the backend disconnected its user, or revoked the user's tokens", "the backend had disconnected its user, or revoked the user's tokens", ""},
	"draining":                 {"the node " + whyDraining, "its node " + whyDraining, ""},
	"shutdown":                 {"the node was stopped", "its node was stopped", ""},
	"killed":                   {"the node was killed", "its node was killed", ""},
	"token_refused":            {"its token was wrong, expired or revoked", "its token was wrong, expired or revoked", adviceNewToken},
	records.TokenMissing:       {"it sent no token", "it sent no token", "Make the client send its token."},
	records.TokenExpired:       {"its token had expired", "its token had expired", adviceNewToken},
	records.NotAllowed:         {"the rules setting does not allow the subscription", "the rules setting does not allow the subscription", "Correct the rules setting, which says which clients may subscribe to which keys."},
	records.TokenMalformed:     refusalCause("its token was not a valid JWT", `Correct the code that creates or sends the token. The log says which part is wrong.`),
	records.TokenNoKey:         refusalCause("the node had no key for the algorithm or the key ID of its token", "Add the key that signs the tokens to jwt.hmac_secret, jwt.public_key or jwt.jwks_url."),
	records.TokenSignature:     refusalCause("its token was signed with another key or secret", "Give the backend and the node the same secret, or the two halves of one key pair."),
	records.TokenAudience:      refusalCause("its token had another audience", "Make the claim aud of the tokens match jwt.audience."),
	records.TokenIssuer:        refusalCause("its token had another issuer", "Make the claim iss of the tokens match jwt.issuer."),
	records.TokenTooEarly:      refusalCause("its token was not valid yet", "Check the claim nbf, which is in seconds, and the clocks of the backend and the node."),
	records.TokenWrongKind:     refusalCause("its token was of the wrong kind", "Use a token with the claim channel to subscribe, and a token without that claim to connect."),
	records.TokenOtherKey:      refusalCause("its token was for another key", "Put this key into the claim channel of the token."),
	records.TokenOtherUser:     refusalCause("its token was for another user", "Give the tokens of one connection the same claim sub."),
	records.TokenNoUser:        refusalCause("its token had no user", "Put the user's ID into the claim sub, or set jwt.user_claim to the claim that has it."),
	records.TokenWithdrawn:     refusalCause("its token was signed with a key that has been withdrawn", adviceNewToken),
	records.KeySetUnavailable:  refusalCause("the keys of the identity provider were not available", `Run "gopush top" to see the cause, and check jwt.jwks_url.`),
	records.NamespaceRefused:   refusalCause("the key's namespace did not allow the subscription", "Check the setting subscribe of the key's namespace, and whether the client has the user or token that it requires."),
	records.OtherKeyRefused:    refusalCause("another key of its request was refused", "Ask about the other keys of the client. The log names the refused one."),
	records.UserRevoked:        refusalCause("the tokens of its user had been revoked", "To let the user in again, issue a new token. A JWT needs the claim iat, with a time after the revocation."),
	records.BackendRefused:     refusalCause("the backend refused it in a hook", "Look for the reason in the backend's handler for the hook."),
	records.BackendFailed:      refusalCause("the backend did not answer a hook correctly", "Check that the backend is running and reachable. The node's log names the cause."),
	"bad_command":              refusalCause("it sent an invalid command", `Look for "mistake of a client" in the node's log. A heartbeat below min_heartbeat is a common cause.`),
	"key_unknown":              {"the key has no tokens", "the key has no tokens", adviceNewToken},
	"max_connections_per_user": refusalCause("its user had too many connections", "Raise max_connections_per_user."),
	"max_subscribers_per_key":  {"the key had reached max_subscribers_per_key", "the key had too many subscribers", "Raise max_subscribers_per_key."},
	"busy":                     {"the node was busy", "the node was busy", ""},
	"auth_failed":              {"its token could not be checked", "its token could not be checked", "The store could not be read. Check /readyz for the cause."},
	"missed_message":           {"the node could not deliver a stored message in order", "the node had asked it to resume", ""},
	"resume_failed":            {"the store could not be read", "the store could not be read", "The store could not be read. Check /readyz for the cause."},
}

// refusalCause returns the cause for a client that was refused.
func refusalCause(text, refusalAdvice string) cause { return cause{text, text, refusalAdvice} }

func findCause(r *records.Record) cause {
	if r.ClosedBy != nil {
		return disconnectCause(r.ClosedBy)
	}
	if r.Reason == records.OtherOwner {
		return refusalCause(fmt.Sprintf("it came from user %q, and the key belongs to another user", r.User),
			"Spell the user's ID in the same way in the token and in the key.")
	}
	reason := r.Reason
	if wasKilled(r) {
		reason = "killed"
	}
	if c, ok := causes[reason]; ok {
		if programStopped(r) {
			c.sentence = "the client's program had stopped"
		}
		return c
	}
	text := strings.ReplaceAll(reason, "_", " ")
	if text == "" {
		text = "for an unknown reason"
	}
	return cause{text, "its connection ended: " + text, ""}
}

func disconnectCause(c *records.AdminClose) cause {
	by := fmt.Sprintf(" by %q", c.By)
	if c.Reason != "" {
		by += fmt.Sprintf(", reason: %q", c.Reason)
	}
	if c.IsRevoked {
		return cause{"its token was revoked" + by, "its token was revoked" + by, adviceNewToken}
	}
	return cause{"disconnected" + by, "it was disconnected" + by, ""}
}

// programStopped reports whether the client's machine was reachable when the connection ended, but
// its program was not responding. The program either hung, or exited with unread data.
func programStopped(r *records.Record) bool {
	return r.Unacknowledged == 0 && !r.Proxied && (r.Reason == "heartbeat_timeout" || r.Reason == "failed")
}

// protocolName returns the display name of a protocol, such as "WebSocket".
func protocolName(protocol string) string {
	switch protocol {
	case "websocket":
		return "WebSocket"
	case "tcp":
		return "TCP"
	case "redis":
		return "Redis"
	case "centrifuge":
		return "Centrifuge"
	case "pusher":
		return "Pusher"
	case "stream":
		return "HTTP stream"
	case "live":
		return "live page"
	case "http":
		return "HTTP"
	}
	return protocol
}

// formatAddress names the client of a connection by its address, and by its user if it has one.
func formatAddress(r *records.Record) string {
	address := r.Address.String()
	if r.Address.Port() == 0 { // A proxy has forwarded only the IP address.
		address = r.Address.Addr().String()
	}

	switch isKnown := r.Address.IsValid(); {
	case r.User != "" && isKnown:
		return fmt.Sprintf("user %q at %s", r.User, address)
	case r.User != "":
		return fmt.Sprintf("user %q", r.User)
	case isKnown:
		return address
	}
	return "a client with an unknown address"
}

// maxStoredSetting names the setting that limits the number of the key's stored messages.
func (p *Policy) maxStoredSetting() string {
	if p.MaxStoredFrom == "" {
		return "max_stored_per_key"
	}
	return "max_stored of " + p.MaxStoredFrom
}

// expireSetting names the setting that says how long the key's messages are stored by default.
func (p *Policy) expireSetting() string {
	switch {
	case p.ResumeOf != "":
		return fmt.Sprintf("the setting resume of the Pusher app %q", p.ResumeOf)
	case p.ExpireFrom == "":
		return "default_expire"
	}
	return "the setting expire of " + p.ExpireFrom
}

func (p *Policy) adviceStore() string {
	if p.IsUnstored {
		return "To store messages for clients that are offline, raise " + p.expireSetting() + "."
	}
	return "To store a message for clients that are offline, push it with expire above 0."
}

// Note returns a sentence that explains why the key has no stored messages by design, or "".
func (p *Policy) Note() string {
	if !p.IsUnstored {
		return ""
	}
	return "The messages of this key are not stored, because of " + p.expireSetting() + ". They go only to connected clients."
}

// formatDuration formats a duration for people, such as "4 min 11 s".
func formatDuration(d time.Duration) string {
	d = max(d, 0) // d can be negative, because the clocks of nodes differ
	seconds, minutes, hours := int(d.Seconds()), int(d.Minutes()), int(d.Hours())
	switch {
	case seconds == 0:
		return "less than a second"
	case minutes == 0:
		return fmt.Sprintf("%d s", seconds)
	case hours == 0 && seconds%60 != 0 && minutes < 10:
		return fmt.Sprintf("%d min %d s", minutes, seconds%60)
	case hours == 0:
		return fmt.Sprintf("%d min", minutes)
	case hours < 10 && minutes%60 != 0:
		return fmt.Sprintf("%d h %d min", hours, minutes%60)
	case hours < 48:
		return fmt.Sprintf("%d h", hours)
	}
	return fmt.Sprintf("%d days", hours/24)
}

// joinWithAnd joins texts: "a, b and c".
func joinWithAnd(texts []string) string {
	if len(texts) < 2 {
		return strings.Join(texts, "")
	}
	return strings.Join(texts[:len(texts)-1], ", ") + " and " + texts[len(texts)-1]
}

// formatNumber returns n with commas: 12,345.
func formatNumber(n int) string {
	text := fmt.Sprint(n)
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
