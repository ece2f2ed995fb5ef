package web

import (
	"net/http"

	"gopush/internal/access/auth"
)

// ServeAsAdmin serves the destructive form of a request whose route needs a lower right. It checks
// the right admin, calls do, writes the action to the audit log, and sends the result as JSON.
func (c *Caller) ServeAsAdmin(w http.ResponseWriter, action string, do func() (any, error)) error {
	if err := c.CheckRight(auth.Admin); err != nil {
		return err
	}
	response, err := c.listener.withAudit(action, func(http.ResponseWriter, *http.Request) (any, error) { return do() })(w, c.request)
	if err == nil {
		sendJSON(w, http.StatusOK, response)
	}
	return err
}
