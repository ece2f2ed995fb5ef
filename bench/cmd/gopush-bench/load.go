package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

// loadFlags holds the flags of measurements that push messages.
type loadFlags struct {
	Messages int             `short:"m" placeholder:"N" help:"Number of messages per run. Default: enough for a run of a few seconds."`
	Size     int             `default:"128" help:"Size of a payload in bytes."`
	Content  measure.Content `default:"plain" enum:"plain,english,chinese" help:"What fills a payload: a string of one letter (plain), or a JSON object with comments in English or Chinese. The objects work with the other brokers, and with the protocols tcp, ws, tls, wss, sse, lines, redis and streams."`
	Batch    int             `default:"1" help:"Number of messages that a publisher writes in one call."`
}

// check validates the flags.
func (l *loadFlags) check() error {
	return errors.Join(checkAtLeast("messages", l.Messages, 0), checkAtLeast("size", l.Size, l.Content.MinSize()), checkAtLeast("batch", l.Batch, 1))
}

// applyTo copies the flags to c. messages is the default for --messages.
func (l *loadFlags) applyTo(c *measure.LoadConfig, messages int) {
	c.Messages, c.Size, c.Batch = l.Messages, l.Size, l.Batch
	c.Content = l.Content
	if c.Messages == 0 {
		c.Messages = messages
	}
}

type broadcastCmd struct {
	commonFlags
	loadFlags
	Connections int     `short:"n" default:"10000" help:"Number of subscribers. All of them subscribe to the same key."`
	Pipelined   bool    `help:"Push without waiting for each reply, with as many messages per write as the window allows."`
	Window      int     `default:"1" help:"Number of messages in flight. With 1, a message is pushed when all subscribers have received the previous message."`
	Rate        float64 `placeholder:"N" help:"Push this many messages per second, instead of limiting the messages in flight with --window."`
	Expire      int     `placeholder:"SECONDS" help:"Store the messages for this time, and read them back at the end. Default: do not store them."`
}

// Help returns the text that is printed after the command's description.
func (*broadcastCmd) Help() string {
	return `One publisher pushes to one key, to which all connections subscribe. With a window above 1, or with several messages per write (--batch), a server can combine the messages for a connection into one write. The column messages/read shows this effect.

    gopush-bench broadcast --subject gopush,redis --runs 5
    gopush-bench broadcast -n 2000 -m 400 --window 8
    gopush-bench broadcast -n 2000 -m 3200 --window 128 --batch 16
    gopush-bench broadcast -n 2000 -m 500 --rate 50
    gopush-bench broadcast -n 1000 -m 200 --rate 50 --expire 3600 --protocol centrifuge
`
}

// Validate checks the flags. It is called by kong.
func (b *broadcastCmd) Validate() error {
	return errors.Join(b.commonFlags.check(), b.loadFlags.check(), checkAtLeast("connections", b.Connections, 1),
		checkAtLeast("expire", b.Expire, 0), checkPace(b.Window, b.Rate, b.Batch))
}

// Run performs the measurement and prints the report.
func (b *broadcastCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		c := measure.LoadConfig{
			Config: cfg, Shared: true, Connections: b.Connections, Publishers: 1, Pipelined: b.Pipelined, Window: b.Window, Rate: b.Rate,
			Expire: b.Expire,
		}
		const deliveries = 500_000
		b.applyTo(&c, max(20, deliveries/b.Connections)*b.Batch)
		if c.Rate > 0 {
			c.Window = 0
		}
		return measure.Load(ctx, c)
	})
}

// checkRate validates --rate, for which 0 means unset. what names the unit in the error.
func checkRate(rate float64, what string) error {
	if rate >= 0 && !math.IsInf(rate, 0) {
		return nil
	}
	return fmt.Errorf("--rate=%g: want %s a second", rate, what)
}

// checkPace validates --rate or, if no rate is set, --window.
func checkPace(window int, rate float64, batch int) error {
	if err := checkRate(rate, "messages"); err != nil {
		return err
	}
	if rate == 0 && window < batch {
		return fmt.Errorf("--window=%d: want room for a batch, at least %d", window, batch)
	}
	return nil
}

type unicastCmd struct {
	commonFlags
	loadFlags
	Connections int     `short:"n" default:"2000" help:"Number of subscribers, each with its own key."`
	Publishers  int     `short:"p" default:"4" help:"Number of publishers, each with its own connection and keys."`
	Pipelined   bool    `help:"Push without waiting for each reply, with as many messages per write as the window allows."`
	Random      bool    `help:"Choose the keys at random, instead of in round-robin order."`
	Expire      int     `placeholder:"SECONDS" help:"Store the messages for this time, and read them back at the end. Default: do not store them."`
	Window      int     `default:"64" help:"Number of messages in flight."`
	Rate        float64 `placeholder:"N" help:"Push this many messages per second, instead of limiting the messages in flight with --window."`
}

// Help returns the text that is printed after the command's description.
func (*unicastCmd) Help() string {
	return `Publishers push to keys that have one subscriber each. The CPU time covers both the push and the delivery. Without --pipelined, a publisher waits for the acknowledgement of each push before it sends the next push.

    gopush-bench unicast
    gopush-bench unicast --publishers 1 --pipelined --window 256
    gopush-bench unicast --rate 10000 --random
    gopush-bench unicast -p 64 --expire 3600 --store disk --subject gopush,redis-both,jetstream
    gopush-bench unicast -p 1 --pipelined -m 20000 --size 16000 --content chinese --subject gopush,redis
`
}

// Validate checks the flags. It is called by kong.
func (b *unicastCmd) Validate() error {
	if b.Publishers > b.Connections {
		return fmt.Errorf("--publishers=%d: want at most %d, one for each key", b.Publishers, b.Connections)
	}
	return errors.Join(b.commonFlags.check(), b.loadFlags.check(), checkAtLeast("connections", b.Connections, 1), checkAtLeast("publishers", b.Publishers, 1),
		checkAtLeast("expire", b.Expire, 0), checkPace(b.Window, b.Rate, b.Batch))
}

// Run performs the measurement and prints the report.
func (b *unicastCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		c := measure.LoadConfig{
			Config: cfg, Connections: b.Connections, Publishers: b.Publishers, Pipelined: b.Pipelined,
			Random: b.Random, Expire: b.Expire, Window: b.Window, Rate: b.Rate,
		}
		const messages = 60_000
		b.applyTo(&c, messages)
		if c.Rate > 0 {
			c.Window = 0
		}
		return measure.Load(ctx, c)
	})
}

type mixedCmd struct {
	commonFlags
	loadFlags
	Connections int           `short:"n" default:"2000" help:"Number of subscribers, each with its own key."`
	Publishers  int           `short:"p" default:"16" help:"Number of publishers, each with its own connection and keys."`
	Expire      int           `default:"3600" help:"How long messages are stored, in seconds."`
	Rate        float64       `default:"2000" help:"Messages per second."`
	Churn       float64       `default:"200" help:"Number of subscribers that disconnect per second."`
	Away        time.Duration `default:"500ms" help:"How long a subscriber stays disconnected. It then resumes after its last message."`
}

// Help returns the text that is printed after the command's description.
func (*mixedCmd) Help() string {
	return `Pushes stored messages at a steady rate while subscribers disconnect and reconnect. Each subscriber must receive every message once and in order, including the messages that were pushed while it was offline. "delivery" is the latency of messages to connected subscribers. "missed" is the time from the scheduled reconnect until the subscriber has received a message that it missed.

    gopush-bench mixed
    gopush-bench mixed --rate 1000 --churn 1000 --away 100ms --protocol ws
`
}

// Validate checks the flags. It is called by kong.
func (b *mixedCmd) Validate() error {
	if b.Publishers > b.Connections {
		return fmt.Errorf("--publishers=%d: want at most %d, one for each key", b.Publishers, b.Connections)
	}
	if b.Rate <= 0 || b.Churn <= 0 || b.Away < 0 {
		return fmt.Errorf("--rate=%g --churn=%g --away=%s: want a positive rate and churn, and a time that is not negative", b.Rate, b.Churn, b.Away)
	}
	return errors.Join(b.commonFlags.check(), b.loadFlags.check(), checkAtLeast("connections", b.Connections, 1), checkAtLeast("publishers", b.Publishers, 1),
		checkAtLeast("expire", b.Expire, 1))
}

// Run performs the measurement and prints the report.
func (b *mixedCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		c := measure.LoadConfig{
			Config: cfg, Connections: b.Connections, Publishers: b.Publishers, Expire: b.Expire,
			Rate: b.Rate, Churn: b.Churn, OfflineTime: b.Away,
		}
		const seconds = 10
		b.applyTo(&c, int(seconds*b.Rate))
		return measure.Load(ctx, c)
	})
}
