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
	"unicode/utf8"

	"github.com/alecthomas/kong"

	"gopush/client"
	"gopush/internal/base/charset"
	"gopush/internal/base/sockerr"
	"gopush/internal/config"
	"gopush/internal/message"
)

// maxWireBytes is enough for the largest message that a node can be configured to accept. That
// message has 64 MiB besides its sender and tags, JSON can encode each byte as six bytes, and
// base64 adds fewer than two.
const maxWireBytes = 8*(64<<20+message.MaxMetaBytes) + 1<<10

type subCmd struct {
	Keys      []string        `arg:"" name:"key" help:"Keys to subscribe to. Each key uses its own connection."`
	Addr      string          `aliases:"public" default:"127.0.0.1:6969" placeholder:"ADDR" help:"Public listener of a node: HOST:PORT, tls://HOST:PORT, ws://HOST:PORT or wss://HOST:PORT (${default}). For a cluster, give several addresses separated by commas. If a node is unreachable, the command tries the next address."`
	Token     string          `env:"GOPUSH_TOKEN" placeholder:"TOKEN" help:"Token for the keys, if the node requires one. Prefer the environment variable, because other users of this machine can see flags in the process list"`
	After     string          `placeholder:"ID" help:"Begin after the message with this ID. With 0, begin with the oldest stored message. Default: only new messages."`
	Device    string          `placeholder:"NAME" help:"Acknowledge each message after printing it, and begin after the last message that this device has acknowledged. A new device gets all stored messages. Needs a token."`
	JSON      bool            `name:"json" help:"Print each message as a JSON object with id, key and payload, and with sender and tags if the message has them. A payload that is not UTF-8 is also in base64."`
	Count     int             `short:"n" placeholder:"N" help:"Exit after N messages. 0 means no limit."`
	Heartbeat config.Duration `default:"30s" help:"Time between heartbeats, 30s to 1d."`

	NodeConfig nodeConfigFlag `name:"config" placeholder:"FILE" help:"Configuration file of a node on this machine, from which the command takes the address. The command still needs a token if the node requires one."`

	TLS tlsFlags `embed:""`
}

// printJob is a message that waits to be printed.
type printJob struct {
	client.Message
	done chan<- error // receives the result; has a capacity of 1
}

// Help returns the text that is printed after the command's description.
func (*subCmd) Help() string {
	return `Prints one message per line. Status messages go to standard error. If the connection is lost, the command reconnects and continues after the last message that it printed. With several keys, each line begins with the key and a tab. Text with line breaks, other control characters or bytes that are not UTF-8 is printed in quotes, with escapes.

    gopush sub alice bob
    gopush sub --after 0 --count 10 --json alice
    GOPUSH_TOKEN=secret gopush sub --device laptop alice
    GOPUSH_TOKEN=secret gopush sub --addr wss://push.example.com alice
`
}

// AfterApply is a kong hook.
func (s *subCmd) AfterApply(ctx *kong.Context) error {
	warnOfIgnoredURL(ctx, s.Addr)
	return nil
}

// Run prints messages until ctx ends, --count is reached, or the server refuses a key.
func (s *subCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	if err := line.checkUTF8(); err != nil {
		return err
	}
	if err := charset.CheckSecret(s.Token); err != nil {
		return fmt.Errorf("--token or GOPUSH_TOKEN: %w", err)
	}
	tlsConfig, err := s.TLS.config()
	if err != nil {
		return err
	}
	running, stop := context.WithCancelCause(ctx)
	messages := make(chan printJob)
	status := log.New(escapeIfTerminal(app.Stderr), "gopush: ", 0)
	var subscriptions sync.WaitGroup
	for _, key := range s.Keys {
		warnIfKeyMistyped(app.Stderr, key)
		subscriptions.Go(func() { stop(s.subscribe(running, key, tlsConfig, messages, status)) })
	}
	err = s.print(running, escapeIfTerminal(app.Stdout), messages)
	stop(nil)
	subscriptions.Wait()
	if ctx.Err() != nil {
		return nil // An interrupt is a normal way to end the command.
	}
	return s.addTokenAdvice(err)
}

// addTokenAdvice adds advice on creating a token if err may be due to a missing token.
func (s *subCmd) addTokenAdvice(err error) error {
	command := programName() + " token"
	if s.NodeConfig != "" {
		command += " --config " + shellQuote(string(s.NodeConfig))
	}
	switch {
	case errors.Is(err, client.ErrAnonymous):
		return fmt.Errorf("%w; create one with %s KEY --user USER, and set the variable GOPUSH_TOKEN to it", err, command)
	case errors.Is(err, client.ErrToken), errors.Is(err, client.ErrUnknownKey):
		return fmt.Errorf("%w; create a token with %s KEY, and set the variable GOPUSH_TOKEN to it, without quotation marks", err, command)
	}
	return err
}

// subscribe sends the messages of key to the channel until ctx ends or the subscription is refused.
func (s *subCmd) subscribe(ctx context.Context, key string, tlsConfig *tls.Config, messages chan<- printJob, status *log.Logger) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connected, advised := false, false
	cfg := client.Config{
		Addr: s.Addr, Key: key, Token: s.Token, After: s.After, Heartbeat: time.Duration(s.Heartbeat), TLS: tlsConfig,
		MaxMessageBytes: maxWireBytes, Device: s.Device,
		OnAckError: func(err error) { status.Printf("%q: %v", key, err) },
		OnConnect: func(after string) {
			connected = true
			status.Printf("subscribed to %q after %s", key, after)
		},
		OnGap: func(g client.Gap) {
			status.Printf("%q: messages after %s and before %s have expired or were deleted or lost", key, g.After, g.From)
		},
		OnDisconnect: func(err error, pause time.Duration) {
			if !connected {
				if addrErr := s.diagnoseAddress(ctx, err, tlsConfig); addrErr != nil {
					cancel(addrErr)
					return
				}
			}
			if !connected && !advised && sockerr.Is(err, syscall.ECONNREFUSED) {
				advised = true
				err = fmt.Errorf("%w; start a node with %s serve, or name one with --addr", err, programName())
			}
			status.Printf("%q: %v; reconnecting in %v", key, err, pause.Round(time.Millisecond))
		},
	}
	printed := make(chan error, 1)
	err := client.Subscribe(ctx, cfg, func(m client.Message) error {
		select {
		case messages <- printJob{m, printed}:
			return <-printed // Only a printed message may be acknowledged.
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if errors.Is(err, client.ErrRefused) {
		err = cmp.Or(s.diagnoseAddress(ctx, err, tlsConfig), err)
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return fmt.Errorf("key %q: %w", key, err)
}

// diagnoseAddress checks whether a mistake in --addr explains why the first connection failed with
// err. It returns that mistake, or nil.
func (s *subCmd) diagnoseAddress(ctx context.Context, err error, tlsConfig *tls.Config) error {
	if isUnreachable(err) || errors.Is(err, client.ErrLater) {
		return nil
	}
	path := "sub"
	if s.After == "" || s.Device != "" {
		path = "1/time/get" // the client begins with an ordinary HTTP request
	}
	return probe{"tcp", path, tlsConfig}.diagnoseAddresses(ctx, s.Addr)
}

// print writes a line for each message until ctx ends or --count is reached.
func (s *subCmd) print(ctx context.Context, out io.Writer, messages <-chan printJob) error {
	for printed := 0; s.Count <= 0 || printed < s.Count; printed++ {
		select {
		case job := <-messages:
			_, err := fmt.Fprintln(out, s.formatMessage(job.Message))
			job.done <- err
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// formatMessage formats a message for output.
func (s *subCmd) formatMessage(m client.Message) string {
	switch {
	case s.JSON:
		return formatJSON(m)
	case len(s.Keys) > 1:
		return m.Key + "\t" + formatPayload(m)
	}
	return formatPayload(m)
}

// formatPayload returns the payload of m. It quotes text that has line breaks, could control a
// terminal, or is not UTF-8.
func formatPayload(m client.Message) string {
	text := string(m.Payload)
	isControl := func(r rune) bool { return unicode.IsControl(r) && r != '\t' }
	if m.Text && (strings.ContainsFunc(text, isControl) || !utf8.ValidString(text)) {
		return strconv.Quote(text)
	}
	return text
}

func formatJSON(m client.Message) string {
	payload := json.RawMessage(m.Payload)
	if m.Text {
		payload = message.EncodeJSON(string(m.Payload))
	}
	var binary []byte
	if !utf8.Valid(m.Payload) {
		binary = m.Payload
	}
	return string(message.EncodeJSON(struct {
		ID      string            `json:"id"`
		Key     string            `json:"key"`
		Payload json.RawMessage   `json:"payload"`
		Sender  *client.Sender    `json:"sender,omitempty"`
		Tags    map[string]string `json:"tags,omitempty"`
		Base64  []byte            `json:"base64,omitempty"`
	}{m.ID, m.Key, payload, m.Sender, m.Tags, binary}))
}
