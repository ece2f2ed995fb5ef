package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/alecthomas/kong"
	"golang.org/x/term"

	"gopush/internal/admin"
)

type topCmd struct {
	Once bool `help:"Print the state once and exit. This is the default if the output is not a terminal."`

	queryFlags `embed:""`
}

// Help returns the text that is printed after the command's description.
func (*topCmd) Help() string {
	return `The first line shows the overall state. Each problem follows on its own line, with advice; !! marks a critical problem. The column "99 %" shows the time within which 99 % of the messages were sent to their subscribers. QUEUED shows how much of the memory for connections is in use, mostly for clients that do not read fast enough. Press Ctrl+C to exit.

    gopush top
    gopush top --admin 10.0.0.5:6970 --once
    gopush top --json
`
}

// topInterval is the interval between status requests.
const topInterval = time.Second

// Run shows the state until ctx ends, or once.
func (c *topCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	if err := line.checkUTF8(); err != nil {
		return err
	}
	text, err := c.fetchStatus(ctx)
	if err != nil {
		return c.addAdvice(ctx, err)
	}
	if c.JSON {
		_, err = fmt.Fprintf(escapeIfTerminal(app.Stdout), "%s\n", text)
		return err
	}
	v := topView{addr: c.Admin[strings.LastIndex(c.Admin, "@")+1:]} // without a user and password
	if err := v.update(text, time.Now()); err != nil {
		return err
	}
	terminal, ok := app.Stdout.(*os.File)
	if c.Once || !ok || !isTerminal(terminal) {
		_, err = io.WriteString(app.Stdout, v.render(0, 0, time.Now()))
		return err
	}
	return c.redraw(ctx, terminal, &v)
}

// These escape sequences switch to the terminal's alternate screen and hide the cursor, and undo
// both.
const (
	enterAltScreen = "\x1b[?1049h\x1b[?25l"
	leaveAltScreen = "\x1b[?25h\x1b[?1049l"
)

// redraw shows v every second until ctx ends. The last state stays on the terminal.
func (c *topCmd) redraw(ctx context.Context, terminal *os.File, v *topView) error {
	defer enableEscapes(terminal)()
	if _, err := io.WriteString(terminal, enterAltScreen); err != nil {
		return err
	}
	defer func() {
		width, _ := terminalSize(terminal)
		io.WriteString(terminal, leaveAltScreen+v.render(width, 0, time.Now()))
	}()
	ticker := time.NewTicker(topInterval)
	defer ticker.Stop()
	for {
		width, height := terminalSize(terminal)
		page := strings.ReplaceAll(v.render(width, height, time.Now()), "\n", "\x1b[K\r\n")
		if _, err := io.WriteString(terminal, "\x1b[H"+page+"\x1b[J"); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if text, err := c.fetchStatus(ctx); err == nil {
			err = v.update(text, time.Now())
			v.setError(err, time.Now())
		} else if ctx.Err() == nil {
			v.setError(err, time.Now())
		}
	}
}

// terminalSize returns the size of terminal in columns and lines, or 80 by 24 if it is unknown.
func terminalSize(terminal *os.File) (width, height int) {
	width, height, err := term.GetSize(int(terminal.Fd()))
	if err != nil || width <= 0 || height <= 0 {
		return 80, 24
	}
	return width, height
}

// fetchStatus returns the body of the response to GET /v1/status. If the node refuses the request,
// the error is a *client.Error.
func (c *topCmd) fetchStatus(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return c.read(ctx, "/v1/status")
}

// topView holds the displayed state: the last response, and the error if later requests failed.
type topView struct {
	addr         string // address of the node
	status       admin.Status
	updatedAt    time.Time // time of the last response
	err          error     // error of the last request, or nil
	failingSince time.Time // when the requests began to fail
}

// update decodes a response and makes it the current status.
func (v *topView) update(text []byte, now time.Time) error {
	var s admin.Status
	if err := json.Unmarshal(text, &s); err != nil {
		return fmt.Errorf("what the node answers: %w", err)
	}
	v.status, v.updatedAt = s, now
	return nil
}

// setError records the result of a request. A nil err clears the previous error.
func (v *topView) setError(err error, now time.Time) {
	if v.err == nil {
		v.failingSince = now
	}
	v.err = err
}
