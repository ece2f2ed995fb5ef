package http1

import "strings"

// Bearer returns the secret from an Authorization header of the form "Bearer SECRET", or "" if the
// header has another form. See RFC 6750, section 2.1.
func Bearer(authorization string) string {
	scheme, secret, _ := strings.Cut(authorization, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(secret)
}
