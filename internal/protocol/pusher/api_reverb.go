package pusher

import (
	"context"
	"net/http"

	"gopush/internal/gateway"
	"gopush/internal/web"
)

// This file has the routes that Laravel Reverb adds to Pusher's API.

// HealthRoute returns the health check for public listeners. As at Reverb, it says only that the
// process answers.
func HealthRoute() web.Route {
	return web.Route{Pattern: "GET /up", JSON: func(*http.Request) (any, error) { return map[string]string{"health": "OK"}, nil }}
}

// countConnections counts the app's connections on all nodes that answer. Laravel Pulse calls it.
func (a *API) countConnections(c *apiCall) (web.Action, error) {
	return web.Action{Respond: func(ctx context.Context) (any, error) {
		count, err := a.Rosters.Connections(ctx, c.app.ID)
		return map[string]int{"connections": count}, err
	}}, nil
}

// CountConnections returns the number of connections of g that belong to the app with the given ID.
func CountConnections(g *gateway.Gateway, appID string) (count int) {
	g.Visit(nil, func(s gateway.Session) (more bool) {
		if c, ok := s.State().(*client); ok && c.app != nil && c.app.ID == appID {
			count++
		}
		return true
	})
	return count
}
