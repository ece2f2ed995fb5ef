package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"
	"unicode/utf8"

	"gopush/internal/message"
)

const (
	minHeartbeat = 30 * time.Second
	maxHeartbeat = 24 * time.Hour
	// defaultMaxMessage is large enough for the server's default payload limit of 1 MiB, even
	// though JSON escaping can turn one byte into six, and base64 adds fewer than two.
	defaultMaxMessage = 8 << 20
)

// Config describes a subscription. Addr and Key are required; all other fields are optional.
type Config struct {
	// Addr is a public listener of a node: "HOST:PORT" or "tcp://HOST:PORT" (default port: 6969),
	// "tls://…", "ws://HOST:PORT/PATH" or "wss://…". If the server is behind a proxy, PATH is the
	// proxy's path to it, without the final /sub.
	//
	// For a cluster, give a comma-separated list of addresses. Every node serves every key, and
	// Subscribe tries the next address after a lost or failed connection.
	Addr string
	// Key is the key to subscribe to: 1 to 255 bytes of UTF-8 without control characters.
	Key string
	// Token allows the client to subscribe to the key, if the server requires a token.
	// Publisher.SignToken and Publisher.CreateToken create tokens.
	Token string
	// GetToken fetches a token, usually from your backend. It is called if Token is empty, and when
	// the server no longer accepts the current token. Subscribe then reconnects and misses no stored
	// message. Calls do not overlap, but may come from another goroutine.
	//
	// After an error of GetToken, Subscribe tries again later. It returns if that error matches
	// ErrToken, or if the server refuses a new token.
	GetToken func(context.Context) (string, error)
	// After is the ID of the last message that was handled; delivery begins after that message. The
	// value is Message.ID, or Message.Mid in decimal. If After is empty, delivery begins now. If it
	// is "0", delivery begins with the oldest message that the server still has.
	After string
	// Device names this installation of the app, such as "phone". The server then keeps its position:
	// Subscribe acknowledges the messages that the callback has handled, and without After it begins
	// after the last acknowledged one. A new device gets all stored messages. Token must name a user,
	// or come from Publisher.CreateToken.
	Device string
	// Heartbeat is the time between heartbeats, in whole seconds from 30 s to 24 h. Zero means 30
	// s. If the server sends nothing for Heartbeat plus 15 s, the connection counts as lost.
	Heartbeat time.Duration
	// MaxMessageBytes limits the size of a received message, as encoded on the wire. Zero means 8
	// MiB.
	MaxMessageBytes int

	// TLS configures tls:// and wss:// connections. If it is nil, the system's CAs are trusted.
	// Subscribe does not modify it.
	TLS *tls.Config
	// Dial replaces net.Dialer's DialContext, for proxies and tests.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Backoff returns the pause before a reconnect. Its argument counts the attempts from 0, and is
	// reset when a connection has lasted for 10 s. If Backoff is nil, the pause is a random time
	// below a limit that doubles from 100 ms to 30 s (full jitter).
	//
	// If the server sends a retry time, the client waits for that time instead, up to 10 minutes.
	// From the second attempt on, it waits for the retry time or the result of Backoff, whichever
	// is longer.
	Backoff func(attempt int) time.Duration

	// The following hooks may be nil. Like the callback, they run one at a time on the goroutine
	// that called Subscribe.

	// OnConnect is called when a connection has subscribed. Its argument is the message ID after
	// which delivery continues.
	OnConnect func(after string)
	// OnDisconnect is called when a connection was lost or could not be made. It receives the
	// reason and the pause before the next attempt. If it is nil, each reason is logged with
	// log/slog, at most once a minute for all subscriptions of the process.
	OnDisconnect func(err error, pause time.Duration)
	// OnGap is called once for each gap. A gap consists of stored messages that expired or were
	// deleted before this client received them. If OnGap is nil, each gap is logged, except the one
	// with which delivery begins if After is "0".
	OnGap func(Gap)

	// OnAckError is called when an acknowledgement for Device has failed. Subscribe tries again, unless
	// the server has refused it or Subscribe is returning. Unlike the other hooks, OnAckError may run
	// on another goroutine. If it is nil, causes are logged as for OnDisconnect.
	OnAckError func(error)
}

// validate validates c and sets the defaults of its unset fields.
func (c *Config) validate() error {
	if err := message.CheckKey(c.Key, message.MaxKeyBytes); err != nil {
		return err
	}
	if !utf8.ValidString(c.Token) {
		return errors.New("the token is not UTF-8")
	}
	if err := message.CheckDevice(c.Device); err != nil && c.Device != "" {
		return err
	}
	if c.Heartbeat == 0 {
		c.Heartbeat = minHeartbeat
	}
	if c.Heartbeat < minHeartbeat || c.Heartbeat > maxHeartbeat || c.Heartbeat%time.Second != 0 {
		return fmt.Errorf("heartbeat %v: want whole seconds, from %v to %v", c.Heartbeat, minHeartbeat, maxHeartbeat)
	}
	if c.MaxMessageBytes < 0 {
		return fmt.Errorf("MaxMessageBytes %d: want at least 0", c.MaxMessageBytes)
	}
	c.setDefaults()
	return nil
}

func (c *Config) setDefaults() {
	if c.MaxMessageBytes == 0 {
		c.MaxMessageBytes = defaultMaxMessage
	}
	if c.Dial == nil {
		// Heartbeats detect a dead link. TCP keep-alive would also wake the radio every 15 seconds.
		c.Dial = (&net.Dialer{KeepAlive: -1}).DialContext
	}
	if c.Backoff == nil {
		c.Backoff = func(attempt int) time.Duration { return fullJitter(attempt, rand.N[time.Duration]) }
	}
	if c.OnConnect == nil {
		c.OnConnect = func(string) {}
	}
	if c.OnDisconnect == nil {
		c.OnDisconnect = newDisconnectLog(c.Key)
	}
	if c.OnAckError == nil {
		c.OnAckError = newAckErrorLog(c.Key)
	}
}

// tlsFor returns the TLS settings for a connection to a.
func (c *Config) tlsFor(a address) *tls.Config {
	tlsConfig := &tls.Config{}
	if c.TLS != nil {
		tlsConfig = c.TLS.Clone()
	}
	if tlsConfig.ServerName == "" {
		tlsConfig.ServerName = a.base.Hostname()
	}
	return tlsConfig
}
