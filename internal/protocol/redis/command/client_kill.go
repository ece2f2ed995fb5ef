package command

import (
	"context"
	"strconv"
)

// killFilter holds the filters of CLIENT KILL. A client must match all of them.
type killFilter struct {
	match  []func(*Client) bool
	skipMe bool
}

func clientKill(c *call) {
	if len(c.args) == 3 {
		c.killAddr(string(c.args[2]))
		return
	}
	k := killFilter{skipMe: true}
	options := c.args[2:]
	if len(options)%2 != 0 {
		c.syntaxError()
		return
	}
	for i := 0; i < len(options); i += 2 {
		if !c.parseKillOption(&k, options[i], options[i+1]) {
			return
		}
	}
	if me := c.session.id; k.skipMe {
		k.match = append(k.match, func(client *Client) bool { return client.ID != me })
	}
	c.kill(k.matches, func(r *reply, n int) { r.int(int64(n)) })
}

// killAddr implements the old form, CLIENT KILL ip:port.
func (c *call) killAddr(addr string) {
	c.kill(func(client *Client) bool { return client.Addr == addr }, func(r *reply, n int) {
		if n == 0 {
			r.error("ERR No such client")
			return
		}
		r.ok()
	})
}

// kill closes the matching connections. It then calls the function "answer" with the number of
// closed connections to write the reply.
func (c *call) kill(match func(*Client) bool, answer func(r *reply, n int)) {
	clients := c.server.cfg.Clients
	c.schedule(func(ctx context.Context, r *reply) {
		n := 0
		if clients != nil {
			n = clients.KillClients(ctx, match)
		}
		answer(r, n)
	})
}

func (k *killFilter) matches(client *Client) bool {
	for _, match := range k.match {
		if !match(client) {
			return false
		}
	}
	return true
}

// parseKillOption adds one filter option of CLIENT KILL to k. If the option is invalid, it writes
// an error reply.
func (c *call) parseKillOption(k *killFilter, option, value []byte) (ok bool) {
	text := string(value)
	var match func(*Client) bool
	switch {
	case equalFold(option, "ID"):
		id, err := strconv.ParseInt(text, 10, 64)
		if err != nil || id < 1 {
			c.error("ERR client-id should be greater than 0")
			return false
		}
		match = func(client *Client) bool { return client.ID == id }
	case equalFold(option, "TYPE"):
		match, ok = c.parseTypeFilter(value)
		if !ok {
			return false
		}
	case equalFold(option, "ADDR"):
		match = func(client *Client) bool { return client.Addr == text }
	case equalFold(option, "LADDR"):
		match = func(client *Client) bool { return client.LAddr == text }
	case equalFold(option, "USER"):
		match = func(client *Client) bool { return client.Session.user() == text }
	case equalFold(option, "SKIPME") && equalFold(value, "yes"):
		k.skipMe = true
		return true
	case equalFold(option, "SKIPME") && equalFold(value, "no"):
		k.skipMe = false
		return true
	default:
		c.syntaxError()
		return false
	}
	k.match = append(k.match, match)
	return true
}
