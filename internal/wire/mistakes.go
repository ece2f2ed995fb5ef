package wire

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"gopush/internal/message"
)

// This file finds the mistakes in requests that are served nevertheless, because released clients
// may make them. No description contains a value, which could be a token.

// findMistake describes an argument of s that is valid but probably not meant so, or returns "".
func (s *Sub) findMistake(version, id string) string {
	switch {
	case !s.Resume && looksLikeID(version):
		return "the version is a message ID, so the client does not resume; want " + subSyntax
	case !s.Resume && looksLikeID(s.Token):
		return "the token is a message ID, so the client does not resume; want " + subSyntax
	case s.ResumeID > 1e8 && !looksLikeID(id) && !strings.Contains(id, "-"):
		return "mid is not the ID of a message; send it unchanged, and keep it in 64 bits"
	case s.Heartbeat >= 10000*time.Second && s.Heartbeat%(1000*time.Second) == 0 && s.Heartbeat%time.Hour != 0:
		return "heartbeat seems to count milliseconds instead of seconds, so a dead connection stays open for hours"
	}
	return ""
}

// looksLikeID reports whether text is a message ID from the years 2001 to 2096.
func looksLikeID(text string) bool {
	if text == "" || strings.Trim(text, "-0123456789") != "" {
		return false
	}
	id, err := message.ParseWholeID(text)
	return err == nil && 1e16 <= id && id < 4e16
}

// A route is a way to subscribe, with the query parameters that it takes.
type route struct {
	path       string
	parameters []string
}

func (r route) takes(name string) bool { return slices.Contains(r.parameters, name) }

var routes = []route{
	{"/sub", []string{"key", "heartbeat", "token", "ver", "mid"}},
	{"/v1/sub", []string{"key", "token", "after", "device", "deletions", "filter", "join_leave", "lastEventId"}},
	{"/v1/stream/KEY", []string{"token", "offset", "live", "cursor"}},
	{"/connection/websocket", []string{"format"}},
	{"/connection/sse", []string{"cf_connect"}},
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
	seen := make([]string, 0, 8)
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if !slices.ContainsFunc(routes, func(r route) bool { return r.takes(name) }) {
			continue
		}
		var why string
		switch _, err := url.QueryUnescape(value); {
		case !own.takes(name):
			why = own.path + " takes these parameters: " + cmp.Or(strings.Join(own.parameters, ", "), "none")
		case err != nil || strings.Contains(value, ";"):
			why = "its value is not percent-encoded"
		case slices.Contains(seen, name):
			why = "it is repeated, and only the first value counts"
		case name == "format" && value != "json" && value != "protobuf":
			why = "it is neither json nor protobuf"
		default:
			seen = append(seen, name)
			continue
		}

		m := Mistake{Text: fmt.Sprintf("the parameter %s is ignored, because %s", name, why)}
		m.LosesMessages = own.takes("mid") && slices.Contains(positionParameters, name) && u.Query().Get("mid") == ""
		if m.LosesMessages {
			m.Text += "; without mid, the client gets no missed messages"
		}
		mistakes = append(mistakes, m)
		if len(mistakes) == maxMistakes {
			break
		}
	}
	if own.takes("cf_connect") && u.RawQuery == "" {
		mistakes = append(mistakes, Mistake{Text: "the parameter cf_connect is missing; EventSource without a Centrifuge SDK needs /v1/sub/KEY"})
	}
	return mistakes
}
