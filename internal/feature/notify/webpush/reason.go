package webpush

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// wnsStatus returns what Microsoft's service has done with a notification, in lower case.
func wnsStatus(header http.Header) string {
	return strings.ToLower(cmp.Or(header.Get("X-Wns-Notificationstatus"), header.Get("X-Wns-Status")))
}

var htmlMarkup = regexp.MustCompile(`(?is)<style.*?</style>|<script.*?</script>|</?[a-z!][^>]*>`)

// findReason returns why a push service has not accepted a request, or "". Microsoft says so in a
// header, Apple in the JSON member "reason", Mozilla in "message" and "errno", and Google in plain
// text or HTML.
func findReason(header http.Header, body []byte) string {
	if reason := cmp.Or(header.Get("X-Wns-Error-Description"), wnsStatus(header)); reason != "" {
		return reason
	}
	var members struct {
		Reason, Message string
		Errno           int
	}
	_ = json.Unmarshal(body, &members) // A body of another form is returned as text.
	reason := cmp.Or(members.Reason, members.Message)
	switch {
	case reason == "":
		return htmlMarkup.ReplaceAllString(string(body), " ")
	case members.Errno != 0:
		return fmt.Sprintf("errno %d: %s", members.Errno, reason)
	}
	return reason
}
