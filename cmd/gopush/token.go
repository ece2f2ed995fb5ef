package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"gopush/client"
	"gopush/internal/base/charset"
	"gopush/internal/config"
)

type tokenCmd struct {
	KeyArg   leadingArg      `arg:"" optional:"" name:"key" help:"Key that the token allows a client to subscribe to. Omit it only for a connection token (--jwt)."`
	Token    *string         `arg:"" optional:"" help:"With --revoke: the token to revoke. Default: all tokens of the key."`
	Lifetime config.Duration `placeholder:"TIME" help:"How long the token stays valid without being used, such as 12h or 30d (default: 30d). With --user, it is at most the node's revocations_keep. With --jwt, the token expires after this time even if it is used (default: 1h)."`
	Revoke   bool            `help:"Revoke tokens, and disconnect the subscribers that use them."`
	Quiet    bool            `short:"q" help:"Print the token and nothing else. This is the default if the output is not a terminal."`
	Public   string          `placeholder:"ADDR" help:"Address of the public listener to show in the printed examples: HOST:PORT, tls://HOST:PORT, ws://HOST:PORT or wss://HOST:PORT. Default: the address in --config, or the host of --admin with the port 6969."`

	adminFlags `embed:""`
	jwtFlags   `embed:""`

	key string // set by Validate
}

// tokenLifetime is the default lifetime of a registered token.
const tokenLifetime = config.Duration(30 * 24 * time.Hour)

// Help returns the text that is printed after the command's description.
func (*tokenCmd) Help() string {
	return `A node with auth = token accepts a subscriber only if it sends a token for its key. Create a token for each user, in your backend or with this command, and give it to the user's client. Every node of a cluster accepts it.

    gopush token alice
    GOPUSH_TOKEN=$(gopush token alice) gopush sub alice
    gopush token alice --lifetime 12h
    gopush token chat:general --user 42
    gopush token alice --revoke

With --jwt, the command signs the token itself, as your backend would for the Centrifuge SDKs. The nodes need the same secret:

    export GOPUSH_JWT_HMAC_SECRET=$(openssl rand -hex 32)
    gopush token --jwt --user 42
    gopush token --jwt --user 42 --lifetime 10m alice
`
}

// Validate sets t.key and checks the flags. It is called by kong.
func (t *tokenCmd) Validate() error {
	t.key = string(t.KeyArg)
	switch {
	case t.JWT && t.Revoke:
		return errors.New("JWTs cannot be revoked one by one; to revoke all tokens of a user, see gopush user --help")
	case t.Revoke && t.User != "":
		return errors.New("--revoke is for the tokens of a key; to revoke all tokens of a user, see gopush user --help")
	case t.key == "" && !t.JWT:
		return errors.New("name the key that the token opens, or add --jwt for a connection token")
	case t.Token != nil && !t.Revoke:
		return errors.New("the node chooses the text of a new token: leave it out, or add --revoke to revoke this one")
	case t.Token != nil && *t.Token == "":
		return errors.New("the token is empty, as a variable that is not set; leave it out to revoke all tokens of the key")
	}
	return t.check()
}

// Run creates a token and prints it, or revokes tokens.
func (t *tokenCmd) Run(ctx context.Context, app *kong.Kong, line commandLine) error {
	if err := line.checkUTF8(); err != nil {
		return err
	}
	warnIfKeyMistyped(app.Stderr, t.key)
	if t.JWT {
		return t.printJWT(app)
	}
	publisher, err := newPublisher(t.Admin, t.APIKey, &t.TLS, -1)
	if err != nil {
		return err
	}
	if t.Revoke {
		return t.addAdvice(ctx, t.revoke(ctx, publisher, app))
	}
	token, err := t.create(ctx, publisher)
	if err != nil {
		return t.addAdvice(ctx, err)
	}
	if t.isQuiet(app) {
		_, err = fmt.Fprintln(escapeIfTerminal(app.Stdout), token.Text)
		return err
	}
	token.Text = string(appendEscaped(nil, []byte(token.Text)))
	return t.printWithExamples(app.Stdout, token)
}

func (t *tokenCmd) create(ctx context.Context, publisher *client.Publisher) (client.Token, error) {
	if t.User != "" {
		return publisher.CreateUserToken(ctx, t.key, t.User, time.Duration(t.Lifetime))
	}
	return publisher.CreateToken(ctx, t.key, time.Duration(cmp.Or(t.Lifetime, tokenLifetime)))
}

// isQuiet reports whether to print only the token, because --quiet is set or the output is not
// a terminal.
func (t *tokenCmd) isQuiet(app *kong.Kong) bool {
	return t.Quiet || !isTerminal(app.Stdout)
}

func (t *tokenCmd) revoke(ctx context.Context, publisher *client.Publisher, app *kong.Kong) (err error) {
	var done client.Revocation
	if t.Token == nil {
		done, err = publisher.RevokeTokens(ctx, t.key)
	} else {
		done, err = publisher.RevokeToken(ctx, t.key, *t.Token)
	}
	if err != nil {
		return err
	}
	if t.Token != nil && done.Revoked == 0 {
		if err := charset.CheckSecret(*t.Token); err != nil {
			return fmt.Errorf("there is no such token: %w", err)
		}
	}
	if done.Incomplete {
		fmt.Fprintln(app.Stderr, "gopush: another node has not answered, and may still serve its subscribers: repeat the command until this warning is gone")
	}
	_, err = fmt.Fprintf(app.Stdout, "revoked %s, disconnected %s\n", formatCount(done.Revoked, "token"), formatCount(done.Closed, "subscriber"))
	return err
}

// describeLifetime returns the lifetime of the new token as text. Without --lifetime, the node
// chooses it.
func (t *tokenCmd) describeLifetime() string {
	if t.Lifetime == 0 && t.User != "" {
		return fmt.Sprintf("%s, or for revocations_keep if that is shorter", tokenLifetime)
	}
	return cmp.Or(t.Lifetime, tokenLifetime).String()
}

// printWithExamples prints the token with examples of its use.
func (t *tokenCmd) printWithExamples(out io.Writer, token client.Token) error {
	_, err := fmt.Fprintf(out, `%s

It grants access to the key %q until no client has used it for %s. Keep it secret.
Subscribe in a terminal:
  %s sub%s --token %s %s
Subscribe in a browser: open about:blank and paste this into the console:
  %s
`, token.Text, t.key, t.describeLifetime(), programName(), t.addrFlag(), shellQuote(token.Text), shellQuote(t.key), browserSnippet(t.publicAddr(), t.key, token.Text))
	return err
}

// addrFlag returns the --addr flag for gopush sub, or "" if the default address works.
func (t *tokenCmd) addrFlag() string {
	if public := t.publicAddr(); public != config.Default().Public[0].HostPort {
		return " --addr " + shellQuote(public)
	}
	return ""
}

// publicAddr returns the address at which clients subscribe. It is --public if that is set, and
// otherwise the host of --admin with the default port.
func (t *tokenCmd) publicAddr() string {
	if t.Public != "" {
		return t.Public
	}
	defaultAddr := config.Default().Public[0].HostPort
	first, _, _ := strings.Cut(nodeURL(t.Admin), ",")
	at, err := url.Parse(first)
	if err != nil || at.Hostname() == "" {
		return defaultAddr
	}
	_, port, _ := net.SplitHostPort(defaultAddr)
	return net.JoinHostPort(at.Hostname(), port)
}

// browserSnippet returns JavaScript that subscribes to key and logs each message. The code also
// sends heartbeats, because browsers do not do so themselves.
func browserSnippet(public, key, token string) string {
	return fmt.Sprintf(`ws = new WebSocket("%s/sub?key=%s&heartbeat=60&ver=1&token=%s"); ws.onmessage = e => console.log(e.data); setInterval(() => ws.send("h"), 25000)`,
		webSocketURL(public), url.QueryEscape(key), url.QueryEscape(token))
}

// webSocketURL returns the address of a public listener for WebSocket clients, without a path.
func webSocketURL(public string) string {
	scheme, host, found := strings.Cut(public, "://")
	if !found {
		scheme, host = "ws", public
	}
	if scheme == "tls" || scheme == "wss" {
		scheme = "wss"
	} else {
		scheme = "ws"
	}
	return scheme + "://" + strings.TrimSuffix(host, "/")
}
