package wire

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// This file finds the query parameters that have no effect on a subscription, such as "after" on
// /sub, which takes "mid". No description contains a value, which could be a token.

// A route is a way to subscribe, with the query parameters that it takes.
type route struct {
	path       string
	parameters []string
}

func (r route) takes(name string) bool { return slices.Contains(r.parameters, name) }

// These routes have rules of their own below.
const (
	subPath           = "/sub" // the subscriber protocol over WebSocket
	centrifugeSSEPath = "/connection/sse"
)

var routes = []route{
	{subPath, []string{"key", "heartbeat", "token", "ver", "mid"}},
	{"/v1/sub", []string{"key", "token", "after", "device", "deletions", "filter", "join_leave", "lastEventId"}},
	{"/v1/stream/KEY", []string{"token", "offset", "live", "cursor"}},
	{"/connection/websocket", []string{"format"}},
	{centrifugeSSEPath, []string{"cf_connect"}},
	{"/connection/http_stream", nil},
	{"/app/KEY", []string{"protocol", "version"}},
}

// findRoute returns the route that serves a path. The route's path is empty if there is none.
func findRoute(path string) route {
	switch {
	case strings.HasPrefix(path, "/v1/stream/"):
		path = "/v1/stream/KEY"
	case strings.Contains(path, "/app/"):
		path = "/app/KEY"
	}
	for _, r := range routes {
		if r.path == path {
			return r
		}
	}
	return route{}
}

// positionParameters are the names that the routes have for the position from which to resume.
var positionParameters = []string{"mid", "after", "offset", "lastEventId", "device"}

// A Mistake describes a parameter that has no effect.
type Mistake struct {
	Text string
	// LosesMessages means that the client has asked to resume, but gets only new messages.
	LosesMessages bool
}

// QueryMistakes describes the parameters that have no effect in u, the URL of a subscription: those
// that belong to another route, are repeated or cannot be decoded. It passes over names that no
// route knows, because they may be meant for a proxy. It is not for /v1/sub, which refuses
// mistakes.
func QueryMistakes(u *url.URL) (mistakes []Mistake) {
	const maxMistakes = 8
	own := findRoute(u.Path)
	if own.path == "" {
		return nil
	}

	accepted := make([]string, 0, 8) // A constant capacity keeps the list on the stack.
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if !isKnownParameter(name) {
			continue
		}
		cause := own.whyIgnored(name, value, accepted)
		if cause == "" {
			accepted = append(accepted, name)
			continue
		}

		mistakes = append(mistakes, own.describeIgnored(u, name, cause))
		if len(mistakes) == maxMistakes {
			break
		}
	}

	// A mistake from the loop already names cf_connect, or says why it is ignored.
	lacksConnect := own.path == centrifugeSSEPath && !slices.Contains(accepted, "cf_connect")
	if lacksConnect && len(mistakes) == 0 {
		return []Mistake{{Text: "the parameter cf_connect is missing; EventSource without a Centrifuge SDK needs /v1/sub/KEY"}}
	}
	return mistakes
}

func isKnownParameter(name string) bool {
	return slices.ContainsFunc(routes, func(r route) bool { return r.takes(name) })
}

// whyIgnored returns the reason for which r ignores a parameter, or "" if the parameter has an
// effect. The list "accepted" has the names of the earlier parameters that have an effect.
func (r route) whyIgnored(name, value string, accepted []string) string {
	_, err := url.QueryUnescape(value)
	isEncoded := err == nil && !strings.Contains(value, ";")
	switch {
	case !r.takes(name):
		return r.path + " takes these parameters: " + cmp.Or(strings.Join(r.parameters, ", "), "none")
	case !isEncoded:
		return "its value is not percent-encoded"
	case slices.Contains(accepted, name):
		return "it is repeated, and only the first value counts"
	case name == "format" && value != "json" && value != "protobuf":
		return "it is neither json nor protobuf"
	}
	return ""
}

// describeIgnored returns the Mistake for a parameter of u that r ignores for the given cause.
func (r route) describeIgnored(u *url.URL, name, cause string) Mistake {
	text := fmt.Sprintf("the parameter %s is ignored, because %s", name, cause)
	asksToResume := slices.Contains(positionParameters, name)
	// On /sub, a client without mid silently gets only new messages.
	lacksMID := r.path == subPath && u.Query().Get("mid") == ""
	if asksToResume && lacksMID {
		return Mistake{Text: text + "; without mid, the client gets no missed messages", LosesMessages: true}
	}
	return Mistake{Text: text}
}
