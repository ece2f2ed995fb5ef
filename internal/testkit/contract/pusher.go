package contract

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// pusherPaths returns the paths of Pusher's protocol. The app must have the settings client_events,
// subscription_count, resume and resume_from_id.
func pusherPaths() []*Path {
	signInAndSubscribe := func(c *Client) bool { return c.signIn() && c.subscribeToChannel() }
	paths := []*Path{
		{
			Name: "pusher-private", Channel: "private-", EnablesWakeUps: true, ask: signInAndSubscribe,
			Covers: []string{"Pusher pusher:subscribe", "Pusher pusher:signin", "Pusher pusher:pong", "WebSocket *pusher.Protocol", "package protocol/pusher"},
		},
		// The clients of the next two paths do not sign in, as is usual with Laravel Echo.
		{Name: "pusher-anonymous", Channel: "private-", ask: (*Client).subscribeToChannel},
		{Name: "pusher-presence", Channel: "presence-", ask: (*Client).subscribeToChannel, Covers: []string{"package feature/roster"}},
		{Name: "pusher-cache", Channel: "private-cache-", Start: Stored, ask: signInAndSubscribe},
		{Name: "pusher-page", Channel: "private-", Start: AfterLastVisit, ask: signInAndSubscribe},
		{
			Name: "pusher-resume", Channel: "private-", Start: AfterPosition, Covers: []string{"Pusher gopush:resume"},
			ask: func(c *Client) bool {
				if l := c.pusherLink(); l.requests == 0 {
					l.sendEvent("gopush:resume", fmt.Sprintf(`{"ids":{%q:"%d"}}`, c.channel(), c.After.ID))
				}
				return signInAndSubscribe(c)
			},
		},
		{Name: "pusher-client-event", Channel: "presence-", Kind: Write, Right: "publish", ask: (*Client).sendClientEvent, Covers: []string{"Pusher client-"}},
		{
			Name: "pusher-members", Channel: "presence-", Kind: Notice, Cause: Scene.joinAndLeave, ask: (*Client).subscribeToChannel,
			Covers: []string{"Pusher pusher_internal:member_added", "Pusher pusher_internal:member_removed"},
		},
		{
			Name: "pusher-count", Channel: "private-", Kind: Notice, Cause: Scene.raiseCount, ask: signInAndSubscribe,
			Covers: []string{"Pusher pusher_internal:subscription_count"},
		},
		{
			Name: "pusher-watchlist", Kind: Notice, IgnoresKey: true, Cause: Scene.signInWatchedUser,
			Covers: []string{"Pusher pusher_internal:watchlist_events"},
			ask: func(c *Client) bool {
				return c.signInAs(fmt.Sprintf(`{"id":%q,"watchlist":[%q]}`, c.User, c.watchedUser()))
			},
		},
	}
	end, gap := regexp.MustCompile(`"pusher:subscription_error"`), regexp.MustCompile(`"pusher:gap"`)
	for _, p := range paths {
		p.Protocol, p.Accepts, p.end, p.gap = Pusher, Signature, end, gap
		// A signature is for one socket, so a client needs a connection to have a credential.
		p.open = func(c *Client) { c.pusherLink() }
	}
	return paths
}

// pusherLink returns the client's connection, which it opens if necessary.
func (c *Client) pusherLink() *link {
	if l := c.current(); l != nil {
		return l
	}
	if c.path.Start == AfterLastVisit && c.page == "" {
		c.page = fmt.Sprintf("/s/%d-%s", time.Now().UnixMilli(), rand.Text())
	}
	l := c.openWebSocket(c.page+"/app/"+c.AppKey+"?protocol=7", func(l *link, event string) {
		l.record(event)
		if strings.Contains(event, `"pusher:ping"`) {
			l.writeText(`{"event":"pusher:pong","data":{}}`)
		}
	})
	l.awaitEvent(0, "pusher:connection_established", "pusher:error")
	return l
}

func (c *Client) channel() string { return strings.TrimPrefix(c.Key, PusherPrefix) }

// watchedUser returns the user on the client's watchlist, which all clients of a key share.
func (c *Client) watchedUser() string { return "watched-" + c.channel() }

var socketID = regexp.MustCompile(`socket_id\\":\\"([\d.]+)`)

// sign returns the signature that the backend has given to the client's current connection.
func (c *Client) sign(subject string) string {
	frames, _, _ := c.received()
	socket := ""
	if groups := find(frames, socketID); groups != nil {
		socket = groups[1]
	}
	mac := hmac.New(sha256.New, []byte(c.AppSecret))
	mac.Write([]byte(socket + ":" + subject))
	return fmt.Sprintf("%s:%x", c.AppKey, mac.Sum(nil))
}

// signIn signs in unless the connection has already done so, and reports whether it is signed in.
func (c *Client) signIn() bool {
	return c.Has("pusher:signin_success") || c.signInAs(fmt.Sprintf(`{"id":%q}`, c.User))
}

// signInAs signs in with the given user_data, and reports whether that has succeeded.
func (c *Client) signInAs(user string) bool {
	l := c.pusherLink()
	from := l.sendEvent("pusher:signin", fmt.Sprintf(`{"auth":%q,"user_data":%q}`, c.sign(":user::"+user), user))
	return l.awaitEvent(from, "pusher:signin_success", "pusher:error")
}

func (c *Client) subscribeToChannel() bool {
	l := c.pusherLink()
	data := fmt.Sprintf(`{"channel":%q,"auth":%q}`, c.channel(), c.sign(c.channel()))
	if c.path.Channel == "presence-" {
		member := fmt.Sprintf(`{"user_id":%q}`, c.User)
		data = fmt.Sprintf(`{"channel":%q,"auth":%q,"channel_data":%q}`, c.channel(), c.sign(c.channel()+":"+member), member)
	}
	return l.awaitEvent(l.sendEvent("pusher:subscribe", data), "pusher_internal:subscription_succeeded", "pusher:error")
}

// sendClientEvent subscribes if it has not tried that yet, and sends an event. Only a failure has
// an answer, so the answer to a ping stands for success.
func (c *Client) sendClientEvent() bool {
	l := c.pusherLink()
	if l.requests == 0 {
		c.subscribeToChannel()
	}
	from := l.length()
	l.writeText(fmt.Sprintf(`{"event":"client-test","channel":%q,"data":%q}`, c.channel(), c.Payload))
	l.sendEvent("pusher:ping", "{}")
	return l.awaitEvent(from, "pusher:pong", "pusher:error")
}

// sendEvent sends an event, and returns the index of the first frame that can answer it.
func (l *link) sendEvent(name, data string) (from int) {
	l.requests++
	from = l.length()
	l.writeText(fmt.Sprintf(`{"event":%q,"data":%s}`, name, data))
	return from
}

// awaitEvent waits for one of the named events, and reports whether it is the first of them.
func (l *link) awaitEvent(from int, names ...string) bool {
	frame := l.await(from, func(frame string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.Contains(frame, `"`+name+`"`) })
	})
	return strings.Contains(frame, `"`+names[0]+`"`)
}
