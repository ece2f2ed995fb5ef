package serverapi

import (
	"context"
	"net/http"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/web"
)

// method describes one method of the API.
type method struct {
	right string // the right that the caller's API key needs
	run   func(a *API, c *call) (result any, err error)
}

// methods holds all methods by name. The method "publish" has no function, because API.runFirst
// combines consecutive publications.
var methods = map[methodName]method{
	"publish":        {auth.Push, nil},
	"broadcast":      {auth.Push, (*API).broadcast},
	"subscribe":      {auth.Admin, (*API).subscribe},
	"unsubscribe":    {auth.Admin, (*API).unsubscribe},
	"disconnect":     {auth.Admin, (*API).disconnect},
	"refresh":        {auth.Admin, (*API).refresh},
	"presence":       {auth.Read, (*API).presence},
	"presence_stats": {auth.Read, (*API).presenceStats},
	"history":        {auth.Admin, (*API).history},
	"history_remove": {auth.Admin, (*API).removeHistory},
	"channels":       {auth.Read, (*API).channels},
	"info":           {auth.Read, (*API).describeNodes},
	"rpc":            {web.AnyRight, (*API).rpc},
}

func isKnown(name methodName) bool {
	_, ok := methods[name]
	return ok
}

// call is a command in progress.
type call struct {
	ctx    context.Context
	caller *web.Caller
	params []byte
}

// empty is the result of a method that returns nothing.
type empty struct{}

// run runs the commands of r in order, and passes each index and reply to send, in order. The
// commands run even if the caller disconnects.
func (a *API) run(r *http.Request, commands []command, send func(int, reply)) {
	for next := 0; next < len(commands); {
		for _, result := range a.runFirst(r, commands[next:]) {
			send(next, result)
			next++
		}
	}
}

// runFirst runs the first command and returns its reply. If that is a publication, runFirst also
// runs the publications that directly follow it, so that the store writes them together.
func (a *API) runFirst(r *http.Request, commands []command) []reply {
	first, caller := commands[0], web.CallerOf(r)
	m, ok := methods[first.Method]
	if !ok {
		return []reply{{Error: newError(codeNotFound, "the command names no method that gopush has")}}
	}
	if err := caller.CheckRight(m.right); err != nil {
		return []reply{{Error: newError(codeDenied, "%v", err)}}
	}
	ctx, cancel := context.WithTimeout(message.WithoutCancel(r.Context()), commandTimeout)
	defer cancel()
	if m.run == nil {
		return a.publishLeading(ctx, commands)
	}
	return []reply{newReply(m.run(a, &call{ctx, caller, first.Params}))}
}

// rpc implements the method "rpc", which calls extensions in Centrifugo. It always fails.
func (*API) rpc(*call) (any, error) {
	return nil, newError(codeNotFound, "the server API of gopush has no extensions")
}
