package main

import (
	"compress/flate"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/centrifugal/centrifuge"
)

// maxStored is how many messages a key keeps.
const maxStored = 100_000

// maxQueuedBytes is the maximum number of bytes queued for a client. All missed messages are sent
// in one reply, and a reply above this limit never reaches the client.
const maxQueuedBytes = 64 << 20

// config holds the flags of the server.
type config struct {
	addr    string
	secret  string
	redis   string // address of Redis; without it, messages are kept in memory
	history int    // number of pushed messages that a key keeps
	tlsCert string // file with the certificate; without it, clients do not use TLS
	tlsKey  string // file with the private key

	writeDelay   time.Duration
	compresses   bool
	needsNoPongs bool
}

// writeTimeout is how long a write to a WebSocket may take. The library's default of one second
// runs out on a busy machine, and the server then disconnects a client that is reading.
const writeTimeout = time.Minute

// serve serves until the process is killed.
func serve(c config) error {
	node, err := centrifuge.New(centrifuge.Config{ClientQueueMaxSize: maxQueuedBytes})
	if err != nil {
		return err
	}
	if c.redis != "" {
		if err := useRedis(node, c.redis); err != nil {
			return fmt.Errorf("connect to Redis: %w", err)
		}
	}
	access{[]byte(c.secret)}.install(node, c.writeDelay)
	if err := node.Run(); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", c.addr)
	if err != nil {
		return err
	}
	if c.tlsCert != "" {
		return serveTLS(listener, handler(node, c), c)
	}
	fmt.Println("public", listener.Addr())
	return http.Serve(listener, handler(node, c))
}

// serveTLS serves h with TLS on public, with the same TLS settings as a gopush node. It also serves
// h without TLS on a free loopback port, because a node in a benchmark gets its pushes without TLS.
func serveTLS(public net.Listener, h http.Handler, c config) error {
	pair, err := tls.LoadX509KeyPair(c.tlsCert, c.tlsKey)
	if err != nil {
		return err
	}
	admin, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	public = tls.NewListener(public, &tls.Config{
		Certificates: []tls.Certificate{pair}, NextProtos: []string{"http/1.1"}, DynamicRecordSizingDisabled: true,
	})
	fmt.Println("admin", admin.Addr())
	fmt.Println("public", public.Addr())
	failed := make(chan error, 2)
	for _, listener := range []net.Listener{admin, public} {
		go func() { failed <- http.Serve(listener, h) }()
	}
	return <-failed
}

// useRedis gives node the Redis broker with the library's defaults: history in streams, and
// automatic pipelining.
func useRedis(node *centrifuge.Node, addr string) error {
	shard, err := centrifuge.NewRedisShard(node, centrifuge.RedisShardConfig{Address: addr})
	if err != nil {
		return err
	}
	broker, err := centrifuge.NewRedisBroker(node, centrifuge.RedisBrokerConfig{Shards: []*centrifuge.RedisShard{shard}})
	if err != nil {
		return err
	}
	node.SetBroker(broker)
	return nil
}

// websocket returns the library's settings for WebSocket.
func (c config) websocket() centrifuge.WebsocketConfig {
	ws := centrifuge.WebsocketConfig{CheckOrigin: func(*http.Request) bool { return true }, WriteTimeout: writeTimeout}
	if c.compresses {
		ws.Compression, ws.CompressionLevel = true, flate.BestSpeed // A node has the same level.
	}
	if c.needsNoPongs {
		ws.PingPongConfig.PongTimeout = -1
	}
	return ws
}

// handler serves the same Centrifuge routes as the public listener of gopush, and a route for
// pushes.
func handler(node *centrifuge.Node, c config) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/connection/websocket", centrifuge.NewWebsocketHandler(node, c.websocket()))
	mux.Handle("/connection/http_stream", allowAnyOrigin(centrifuge.NewHTTPStreamHandler(node, centrifuge.HTTPStreamConfig{})))
	mux.Handle("/connection/sse", allowAnyOrigin(centrifuge.NewSSEHandler(node, centrifuge.SSEConfig{})))
	mux.Handle("/emulation", allowAnyOrigin(centrifuge.NewEmulationHandler(node, centrifuge.EmulationConfig{})))
	mux.HandleFunc("POST /push/{key}", func(w http.ResponseWriter, r *http.Request) {
		offset, err := push(node, r, c.history)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, `{"offset":%d}`, offset)
	})
	return mux
}

// push publishes the body of r, and returns its offset, or 0 if it is not stored.
func push(node *centrifuge.Node, r *http.Request, history int) (offset uint64, err error) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err
	}
	if !json.Valid(data) {
		return 0, fmt.Errorf("%.60q is not JSON", data)
	}
	seconds, err := strconv.Atoi(r.URL.Query().Get("expire"))
	if err != nil {
		return 0, err
	}
	options := pushOptions(r)
	if seconds > 0 {
		options = append(options, centrifuge.WithHistory(history, time.Duration(seconds)*time.Second))
	}
	result, err := node.Publish(r.PathValue("key"), data, options...)
	return result.Offset, err
}

// deltaPrefix is the prefix of the channels that have deltas.
const deltaPrefix = "delta:"

// pushOptions returns the options for the channel of r, and for its parameter tag=NAME:VALUE.
func pushOptions(r *http.Request) (options []centrifuge.PublishOption) {
	if strings.HasPrefix(r.PathValue("key"), deltaPrefix) {
		options = append(options, centrifuge.WithDelta(true))
	}
	if _, tag, hasTag := strings.Cut(r.URL.RawQuery, "&tag="); hasTag {
		name, value, _ := strings.Cut(tag, ":")
		options = append(options, centrifuge.WithTags(map[string]string{name: value}))
	}
	return options
}

// allowAnyOrigin lets pages of any origin use h.
func allowAnyOrigin(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		w.Header().Set("Access-Control-Allow-Headers", "Content-Type")
		if r.Method == http.MethodOptions {
			return
		}
		h.ServeHTTP(w, r)
	})
}

// access decides what clients may do. If there is a secret, clients need a connection token, and a
// subscription token for channels that begin with $. Otherwise they need no tokens. Clients may
// publish only to channels that begin with "chat:". Channels that begin with "room:" have presence,
// joins and leaves.
type access struct{ secret []byte }

// install installs the handlers with which node enforces these rules. They also give each client
// the WriteDelay.
func (a access) install(node *centrifuge.Node, writeDelay time.Duration) {
	node.OnConnecting(func(_ context.Context, e centrifuge.ConnectEvent) (centrifuge.ConnectReply, error) {
		c, err := a.checkConnect(e.Token)
		subs := map[string]centrifuge.SubscribeOptions{}
		for _, channel := range c.Channels {
			subs[channel] = centrifuge.SubscribeOptions{EnableRecovery: true}
		}
		user := &centrifuge.Credentials{UserID: c.User, ExpireAt: c.Expires, Info: c.Info}
		reply := centrifuge.ConnectReply{Credentials: user, Subscriptions: subs, ClientSideRefresh: true}
		if writeDelay > 0 {
			// By default, a frame has at most 16 messages, which would cut the delay short.
			reply.WriteDelay, reply.MaxMessagesInFrame = writeDelay, -1
		}
		return reply, err
	})
	node.OnConnect(func(client *centrifuge.Client) {
		client.OnRefresh(func(e centrifuge.RefreshEvent, done centrifuge.RefreshCallback) {
			c, err := a.checkConnect(e.Token)
			done(centrifuge.RefreshReply{ExpireAt: c.Expires}, err)
		})
		client.OnSubscribe(func(e centrifuge.SubscribeEvent, done centrifuge.SubscribeCallback) {
			expires, err := a.checkSubscribe(client.UserID(), e.Channel, e.Token)
			options := centrifuge.SubscribeOptions{EnableRecovery: true, ExpireAt: expires, AllowTagsFilter: true}
			if strings.HasPrefix(e.Channel, deltaPrefix) {
				options.AllowedDeltaTypes = []centrifuge.DeltaType{centrifuge.DeltaTypeFossil}
			}
			if checkPresence(e.Channel) == nil {
				options.EmitPresence, options.EmitJoinLeave, options.PushJoinLeave = true, true, e.JoinLeave
			}
			done(centrifuge.SubscribeReply{Options: options, ClientSideRefresh: true}, err)
		})
		client.OnPresence(func(e centrifuge.PresenceEvent, done centrifuge.PresenceCallback) {
			done(centrifuge.PresenceReply{}, checkPresence(e.Channel))
		})
		client.OnPresenceStats(func(e centrifuge.PresenceStatsEvent, done centrifuge.PresenceStatsCallback) {
			done(centrifuge.PresenceStatsReply{}, checkPresence(e.Channel))
		})
		client.OnSubRefresh(func(e centrifuge.SubRefreshEvent, done centrifuge.SubRefreshCallback) {
			expires, err := a.checkSubscribe(client.UserID(), e.Channel, e.Token)
			done(centrifuge.SubRefreshReply{ExpireAt: expires}, err)
		})
		client.OnHistory(func(_ centrifuge.HistoryEvent, done centrifuge.HistoryCallback) { done(centrifuge.HistoryReply{}, nil) })
		client.OnPublish(func(e centrifuge.PublishEvent, done centrifuge.PublishCallback) {
			if !strings.HasPrefix(e.Channel, "chat:") {
				done(centrifuge.PublishReply{}, centrifuge.ErrorPermissionDenied)
				return
			}
			done(centrifuge.PublishReply{Options: centrifuge.PublishOptions{HistorySize: maxStored, HistoryTTL: time.Hour}}, nil)
		})
	})
}

// checkPresence returns an error if no presence is kept for channel.
func checkPresence(channel string) error {
	if !strings.HasPrefix(channel, "room:") {
		return centrifuge.ErrorNotAvailable
	}
	return nil
}

// checkConnect verifies a connection token and returns its claims.
func (a access) checkConnect(token string) (claims, error) {
	if len(a.secret) == 0 {
		return claims{}, nil
	}
	return verify(a.secret, token)
}

// checkSubscribe checks whether user may subscribe to channel. It returns the Unix time at which
// the subscription expires, or 0 if it does not expire.
func (a access) checkSubscribe(user, channel, token string) (expires int64, err error) {
	if len(a.secret) == 0 || !strings.HasPrefix(channel, "$") {
		return 0, nil
	}
	c, err := verify(a.secret, token)
	switch {
	case errors.Is(err, centrifuge.DisconnectInvalidToken), err == nil && (c.User != user || c.Channel != channel):
		return 0, centrifuge.ErrorPermissionDenied
	case err != nil:
		return 0, err
	}
	return c.Expires, nil
}
