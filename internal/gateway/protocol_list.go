package gateway

import (
	"fmt"
	"strings"
)

// Protocols describes each service and WebSocket protocol of ln by its Go type and its path, so
// that a test can find the protocols that it does not cover.
func (ln *Listener) Protocols() (names []string) {
	for _, s := range ln.allServices() {
		names = append(names, fmt.Sprintf("service %T", s.Protocol))
	}
	if all := ln.webSockets.Load(); all != nil {
		for _, route := range *all {
			names = append(names, strings.TrimSpace(fmt.Sprintf("WebSocket %T %s", route.protocol, route.path)))
		}
	}
	return names
}
