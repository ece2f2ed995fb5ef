package command

import (
	"bytes"
	"net"
	"strconv"
	"strings"

	"gopush/internal/message"
)

// parameter is a setting in the reply to CONFIG GET.
type parameter struct{ name, value string }

// parameters returns the Redis settings that clients commonly query at startup, with values that
// describe this node.
func (s *Server) parameters() []parameter {
	node, limits := s.cfg.NodeInfo(), s.cfg.Limits()
	_, port, _ := net.SplitHostPort(node.Addr)
	durable := "no"
	if node.Durable {
		durable = "yes"
	}
	return []parameter{
		{"appendfsync", "always"},
		{"appendonly", durable},
		{"cluster-enabled", "no"},
		{"databases", "1"},
		{"maxmemory", "0"},
		{"maxmemory-policy", "noeviction"},
		{"notify-keyspace-events", ""},
		{"port", port},
		{"proto-max-bulk-len", strconv.Itoa(limits.MaxMessageBytes)},
		{"save", ""},
		{"timeout", "0"},
	}
}

// configGet implements CONFIG GET pattern [pattern ...]. A name without wildcards is returned as
// the client spelled it.
func configGet(c *call) {
	var found []parameter
	for _, p := range c.server.parameters() {
		if name, ok := matchParameter(c.args[2:], p.name); ok {
			found = append(found, parameter{name, p.value})
		}
	}
	c.mapHeader(len(found))
	for _, p := range found {
		c.text(p.name)
		c.text(p.value)
	}
}

// matchParameter reports whether one of patterns matches name, ignoring case, and returns the
// spelling to use in the reply.
func matchParameter(patterns [][]byte, name string) (spelling string, ok bool) {
	for _, pattern := range patterns {
		switch {
		case !bytes.ContainsAny(pattern, "[*?") && equalFold(pattern, name):
			return string(pattern), true
		case message.Match(strings.ToLower(string(pattern)), name):
			return name, true
		}
	}
	return "", false
}
