package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode"

	"github.com/alecthomas/kong"

	"gopush/client"
	"gopush/internal/charset"
	"gopush/internal/config"
)

// maxWireBytes is enough for the largest message that a node can be configured to accept. That
// message has 64 MiB, and JSON can encode each of its bytes as six bytes.
const maxWireBytes = 6*64<<20 + 1<<10

type subCmd struct {
	Keys      []string        `arg:"" name:"key" help:"Keys to subscribe to. Each key uses its own connection."`
	Addr      string          `default:"127.0.0.1:6969" placeholder:"ADDR" help:"Public listener of a node: HOST:PORT, tls://HOST:PORT, ws://HOST:PORT or wss://HOST:PORT (${default}). For a cluster, give several addresses separated by commas. If a node is unreachable, the command tries the next address."`
	Token     string          `env:"GOPUSH_TOKEN" placeholder:"TOKEN" help:"Token for the keys, if the node requires one. Prefer the environment variable, because other users of this machine can see flags in the process list"`
	After     string          `placeholder:"ID" help:"Begin after the message with this ID. With 0, begin with the oldest stored message. Default: only new messages."`
	JSON      bool            `name:"json" help:"Print each message as a JSON object with id, key and payload."`
	Count     int             `short:"n" placeholder:"N" help:"Exit after N messages. 0 means no limit."`
	Heartbeat config.Duration `default:"30s" help:"Time between heartbeats, 30s to 1d."`

	TLS tlsFlags `embed:""`
}

// Help returns the text that is printed after the command's description.
func (*subCmd) Help() string {
	return `Prints one message per line. Status messages go to standard error. If the connection is lost, the command reconnects and continues after the last message that it printed. With several keys, each line begins with the key and a tab. Text with line breaks or other control characters is printed in quotes, with escapes.

    gopush sub alice bob
    gopush sub --after 0 --count 10 --json alice
    GOPUSH_TOKEN=secret gopush sub --addr wss://push.example.com alice
`
}

// Run prints messages until ctx ends, --count is reached, or the server refuses a key.
func (s *subCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	if err := line.checkText(); err != nil {
		return err
	}
	if err := charset.CheckSecret(s.Token); err != nil {
		return fmt.Errorf("--token or GOPUSH_TOKEN: %w", err)
	}
	secured, err := s.TLS.config()
	if err != nil {
		return err
	}
	running, stop := context.WithCancelCause(ctx)
	messages := make(chan client.Message)
	status := log.New(onScreen(app.Stderr), "gopush: ", 0)
	var subscriptions sync.WaitGroup
	for _, key := range s.Keys {
		warnOfKey(app.Stderr, key)
		subscriptions.Go(func() { stop(s.subscribe(running, key, secured, messages, status)) })
	}
	err = s.print(running, onScreen(app.Stdout), messages)
	stop(nil)
	subscriptions.Wait()
	if ctx.Err() != nil {
		return nil // An interrupt is a normal way to end the command.
	}
	return adviseSubscriber(err)
}

// subscribe sends the messages of key to the channel until ctx ends or the subscription is refused.
func (s *subCmd) subscribe(ctx context.Context, key string, secured *tls.Config, messages chan<- client.Message, status *log.Logger) error {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	connected, advised := false, false
	cfg := client.Config{
		Addr: s.Addr, Key: key, Token: s.Token, After: s.After, Heartbeat: time.Duration(s.Heartbeat), TLS: secured,
		MaxMessageBytes: maxWireBytes,
		OnConnect: func(after string) {
			connected = true
			status.Printf("subscribed to %q after %s", key, after)
		},
		OnGap: func(g client.Gap) {
			status.Printf("%q: messages after %s and before %s have expired or were deleted", key, g.After, g.From)
		},
		OnDisconnect: func(err error, pause time.Duration) {
			if !connected {
				if wrong := s.wrongAddress(ctx, err, secured); wrong != nil {
					giveUp(wrong)
					return
				}
			}
			if !connected && !advised && errors.Is(err, syscall.ECONNREFUSED) {
				advised = true
				err = fmt.Errorf("%w; start a node with %s serve, or name one with --addr", err, program())
			}
			status.Printf("%q: %v; reconnecting in %v", key, err, pause.Round(time.Millisecond))
		},
	}
	err := client.Subscribe(ctx, cfg, func(m client.Message) error {
		select {
		case messages <- m:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if errors.Is(err, client.ErrRefused) {
		err = cmp.Or(s.wrongAddress(ctx, err, secured), err)
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return fmt.Errorf("key %q: %w", key, err)
}

// wrongAddress checks whether a mistake in --addr explains why the first connection failed with
// err. It returns that mistake, or nil.
func (s *subCmd) wrongAddress(ctx context.Context, err error, secured *tls.Config) error {
	if isUnreachable(err) || errors.Is(err, client.ErrLater) {
		return nil
	}
	path := "sub"
	if s.After == "" {
		path = "1/time/get" // the client asks for the time first
	}
	return question{"tcp", path, secured}.wrongAddress(ctx, s.Addr)
}

// print writes a line for each message until ctx ends or --count is reached.
func (s *subCmd) print(ctx context.Context, out io.Writer, messages <-chan client.Message) error {
	for printed := 0; s.Count <= 0 || printed < s.Count; printed++ {
		select {
		case m := <-messages:
			if _, err := fmt.Fprintln(out, s.line(m)); err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// line formats a message for output.
func (s *subCmd) line(m client.Message) string {
	switch {
	case s.JSON:
		return jsonLine(m)
	case len(s.Keys) > 1:
		return m.Key + "\t" + oneLine(m)
	}
	return oneLine(m)
}

// oneLine returns the payload of m. It quotes text that has line breaks or could control a
// terminal.
func oneLine(m client.Message) string {
	text := string(m.Payload)
	if m.Text && strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && r != '\t' }) {
		return strconv.Quote(text)
	}
	return text
}

func jsonLine(m client.Message) string {
	payload := json.RawMessage(m.Payload)
	if m.Text {
		payload = encodeJSON(string(m.Payload))
	}
	return string(encodeJSON(struct {
		ID      string          `json:"id"`
		Key     string          `json:"key"`
		Payload json.RawMessage `json:"payload"`
	}{m.ID, m.Key, payload}))
}

// encodeJSON encodes v without HTML escaping. It panics if v cannot be encoded.
func encodeJSON(v any) []byte {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return []byte(strings.TrimSuffix(b.String(), "\n"))
}
