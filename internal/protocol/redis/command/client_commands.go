package command

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// clientCommands returns the CLIENT command with its subcommands.
func clientCommands() []definition {
	const flags, admins = "noscript loading stale", "admin noscript loading stale"
	const aclAdmin = "admin slow dangerous connection"
	const noPause = " is not supported: a node never holds commands back; to move its clients to other nodes, drain it"
	group := func(summary, since string) commandDoc { return commandDoc{summary, since, "connection"} }
	slow := func(name string, arity int, summary, since string, do func(*call)) definition {
		return definition{name: name, arity: arity, flags: flags, categories: aclSlow, docs: group(summary, since), run: do}
	}
	subcommands := []definition{
		slow("id", 2, "Returns the client ID for the current connection", "5.0.0", func(c *call) { c.int(c.session.id) }),
		slow("getname", 2, "Get the current connection name", "2.6.9", clientGetName),
		slow("setname", 3, "Set the current connection name", "2.6.9", clientSetName),
		slow("setinfo", 4, "Set client or connection specific info", "7.2.0", clientSetInfo),
		slow("info", 2, "Returns information about the current client connection.", "6.2.0", clientInfo),
		slow("reply", 3, "Instruct the server whether to reply to commands", "3.2.0", clientReply),
		slow("no-touch", 3, "Controls whether commands sent by the client affect the LRU/LFU of accessed keys", "7.2.0", clientFlag(noTouch)),
		slow("capa", -3, "Tells what the client can do: attributes", "8.0.0", clientCapa),
		slow("getredir", 2, "Get tracking notifications redirection client ID if any", "6.0.0", func(c *call) { c.int(-1) }),
		{
			name: "no-evict", arity: 3, flags: admins, categories: aclAdmin,
			docs: group("Set client eviction mode for the current connection", "7.0.0"), run: clientFlag(noEvict),
		},
		{
			name: "list", arity: -2, flags: admins, categories: aclAdmin, rights: adminOnly,
			docs: group("Get the list of client connections", "2.4.0"), run: clientList,
		},
		{
			name: "kill", arity: -3, flags: admins, categories: aclAdmin, rights: adminOnly,
			docs: group("Kill the connection of a client", "2.4.0"), run: clientKill,
		},
		{
			name: "tracking", arity: -3, rights: hidden,
			run: replyUnsupported("CLIENT TRACKING is not supported: gopush does not tell of keys that change; switch the client's own cache off, or SUBSCRIBE"),
		},
		{
			name: "unblock", arity: -3, rights: hidden,
			run: replyUnsupported("CLIENT UNBLOCK is not supported: give the read that waits a time with BLOCK, or close its connection with CLIENT KILL ID"),
		},
		{name: "pause", arity: -3, rights: hidden, run: replyUnsupported("CLIENT PAUSE" + noPause)},
		{name: "unpause", arity: 2, rights: hidden, run: replyUnsupported("CLIENT UNPAUSE" + noPause)},
		helpCommand("client", aclSlow, []string{
			"CAPA <capability> [<capability> ...]",
			"    Tell what the client can do. Capabilities are:",
			"    * attributes: deliveries carry the id of the message as an attribute, with RESP3.",
			"GETNAME",
			"    Return the name of the current connection.",
			"ID",
			"    Return the ID of the current connection.",
			"INFO",
			"    Return information about the current client connection.",
			"KILL <ip:port>",
			"    Kill connection made from <ip:port>.",
			"KILL <option> <value> [<option> <value> [...]]",
			"    Kill connections. Options are:",
			"    * ADDR <ip:port>",
			"      Kill connections made from the specified address",
			"    * ID <client-id>",
			"      Kill the connection with the specified ID",
			"    * LADDR <ip:port>",
			"      Kill connections made to specified local address",
			"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
			"      Kill connections by type.",
			"    * USER <username>",
			"      Kill connections authenticated by <username>.",
			"    * SKIPME (YES|NO)",
			"      Skip killing current connection (default: yes).",
			"LIST [options ...]",
			"    Return information about client connections. Options:",
			"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
			"      Return clients of specified type.",
			"    * ID <client-id> [<client-id> ...]",
			"      Return the clients with these IDs.",
			"NO-EVICT (ON|OFF)",
			"    Protect current client connection from eviction.",
			"NO-TOUCH (ON|OFF)",
			"    Will not touch LRU/LFU stats when this mode is on.",
			"REPLY (ON|OFF|SKIP)",
			"    Control the replies sent to the current connection.",
			"SETINFO <option> <value>",
			"    Set client meta attr. Options are:",
			"    * LIB-NAME: the client lib name.",
			"    * LIB-VER: the client lib version.",
			"SETNAME <name>",
			"    Assign the name <name> to the current connection.",
		}),
	}
	return []definition{{
		name: "client", arity: -2, categories: "slow",
		docs: group("A container for client connection commands", "2.4.0"), subcommands: subcommands,
	}}
}

func clientGetName(c *call) {
	if c.session.extra == nil || c.session.extra.name == "" {
		c.null()
		return
	}
	c.text(c.session.extra.name)
}

func clientSetName(c *call) {
	if c.checkName(c.args[2], textName) {
		c.session.setName(string(c.args[2]))
		c.ok()
	}
}

func clientSetInfo(c *call) {
	option, value := c.args[2], string(c.args[3])
	name := equalFold(option, "LIB-NAME")
	switch {
	case !name && !equalFold(option, "LIB-VER"):
		c.errorf("ERR Unrecognized option '%s'", option)
	case !c.checkName(c.args[3], "ERR "+strings.ToLower(string(option))+" cannot contain spaces, newlines or special characters."):
	case name:
		c.session.ensureExtra().library = value
		c.ok()
	default:
		c.session.ensureExtra().version = value
		c.ok()
	}
}

func clientReply(c *call) {
	s := c.session
	switch mode := c.args[2]; {
	case equalFold(mode, "ON"):
		s.set(muted|mutedOnce, false)
		c.ok()
	case equalFold(mode, "OFF"):
		s.set(muted, true)
	case equalFold(mode, "SKIP"):
		s.set(mutesNext, !s.is(muted))
	default:
		c.syntaxError()
	}
}

// clientFlag returns the handler for a subcommand that switches a session flag ON or OFF.
func clientFlag(flags state) func(*call) {
	return func(c *call) {
		on := equalFold(c.args[2], "ON")
		if !on && !equalFold(c.args[2], "OFF") {
			c.syntaxError()
			return
		}
		c.session.set(flags, on)
		c.ok()
	}
}

// clientCapa implements CLIENT CAPA. It ignores unknown capabilities, as Valkey does.
func clientCapa(c *call) {
	for _, capability := range c.args[2:] {
		if equalFold(capability, "attributes") {
			c.session.set(attributes, true)
		}
	}
	c.ok()
}

// maxClients is the maximum number of lines in a reply to CLIENT LIST.
const maxClients = 10_000

// clientInfo implements CLIENT INFO. On an admin listener, it searches all connections for the
// caller's own, as CLIENT LIST would. On a public listener, it reports only what the Session holds,
// because that search could have to visit a million connections.
func clientInfo(c *call) {
	server, id := c.server, c.session.id
	if !c.session.is(admin) || server.cfg.Clients == nil {
		self := Client{ID: id, Session: c.session, Subscriptions: c.session.Subscriptions}
		c.verbatim(string(server.appendClient(nil, &self)))
		return
	}
	c.schedule(func(ctx context.Context, r *reply) {
		lines, _ := server.listClients(ctx, 1, func(client *Client) bool { return client.ID == id })
		r.verbatim(lines)
	})
}

func clientList(c *call) {
	match, ok := c.parseListFilter()
	if !ok {
		return
	}
	server := c.server
	c.schedule(func(ctx context.Context, r *reply) {
		lines, n := server.listClients(ctx, maxClients+1, match)
		if n > maxClients {
			r.errorReply(fmt.Errorf("more than %d clients match, ask for fewer with TYPE or ID, or use gopush connections", maxClients))
			return
		}
		r.verbatim(lines)
	})
}

// parseListFilter parses the options of CLIENT LIST. If they are invalid, it writes an error reply.
func (c *call) parseListFilter() (match func(*Client) bool, ok bool) {
	args := c.args[2:]
	switch {
	case len(args) == 0:
		return func(*Client) bool { return true }, true
	case len(args) == 2 && equalFold(args[0], "TYPE"):
		return c.parseTypeFilter(args[1])
	case len(args) > 1 && equalFold(args[0], "ID"):
		ids := make(map[int64]bool, len(args)-1)
		for _, arg := range args[1:] {
			id, err := strconv.ParseInt(string(arg), 10, 64)
			if err != nil {
				c.error("ERR Invalid client ID")
				return nil, false
			}
			ids[id] = true
		}
		return func(client *Client) bool { return ids[client.ID] }, true
	}
	c.syntaxError()
	return nil, false
}

// parseTypeFilter returns a filter for a client type. Only the types normal and pubsub ever match.
// If the type is unknown, parseTypeFilter writes an error reply.
func (c *call) parseTypeFilter(name []byte) (match func(*Client) bool, ok bool) {
	switch {
	case equalFold(name, "normal"):
		return func(client *Client) bool { return client.Subscriptions == Subscriptions{} }, true
	case equalFold(name, "pubsub"):
		return func(client *Client) bool { return client.Subscriptions != Subscriptions{} }, true
	case equalFold(name, "master"), equalFold(name, "replica"), equalFold(name, "slave"):
		return func(*Client) bool { return false }, true
	}
	c.errorf("ERR Unknown client type '%s'", name)
	return nil, false
}

// listClients returns the CLIENT LIST lines of at most limit matching clients, sorted by ID.
func (s *Server) listClients(ctx context.Context, limit int, match func(*Client) bool) (text string, clients int) {
	type entry struct {
		id   int64
		line []byte
	}
	var entries []entry
	if s.cfg.Clients != nil {
		s.cfg.Clients.VisitClients(ctx, func(client *Client) (more bool) {
			if match(client) {
				entries = append(entries, entry{client.ID, s.appendClient(nil, client)})
			}
			return len(entries) < limit
		})
	}
	slices.SortFunc(entries, func(a, b entry) int { return int(a.id - b.id) })
	var lines strings.Builder
	for _, e := range entries {
		lines.Write(e.line)
	}
	return lines.String(), len(entries)
}

// appendClient appends the CLIENT LIST line for client. Fields that have no meaning in gopush get
// constant values, mostly 0.
func (s *Server) appendClient(dst []byte, client *Client) []byte {
	field := func(name, value string) { dst = append(append(append(dst, name...), '='), value...) }
	number := func(name string, v int64) {
		field(name, "")
		dst = strconv.AppendInt(dst, v, 10)
	}
	c := client.Session
	m := c.extra
	if m == nil {
		m = &sessionExtra{}
	}
	number("id", client.ID)
	field(" addr", client.Addr)
	field(" laddr", client.LAddr)
	field(" fd", "-1")
	field(" name", m.name)
	number(" age", int64(client.Age.Seconds()))
	number(" idle", int64(client.Idle.Seconds()))
	field(" flags", client.flags())
	field(" db", "0")
	number(" sub", int64(client.Subscriptions.Channels))
	number(" psub", int64(client.Subscriptions.Patterns))
	number(" ssub", int64(client.Subscriptions.Shards))
	dst = append(dst, " multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r"...)
	field(" cmd", s.lastCommand(c))
	field(" user", c.user())
	field(" redir", "-1")
	if c.is(resp3) {
		field(" resp", "3")
	} else {
		field(" resp", "2")
	}
	field(" lib-name", m.library)
	field(" lib-ver", m.version)
	return append(dst, '\n')
}

// flags returns the flags field of CLIENT LIST.
func (c *Client) flags() string {
	var flags []byte
	if c.Subscriptions != (Subscriptions{}) {
		flags = append(flags, 'P')
	}
	if c.Blocked {
		flags = append(flags, 'b')
	}
	if c.Session.is(noEvict) {
		flags = append(flags, 'e')
	}
	if c.Session.is(noTouch) {
		flags = append(flags, 'T')
	}
	if flags == nil {
		return "N"
	}
	return string(flags)
}

// lastCommand returns the name of the command that c ran last.
func (s *Server) lastCommand(c *Session) string {
	if c.lastCommand == 0 {
		return "NULL"
	}
	return s.numbered[c.lastCommand-1].fullName
}

// user returns the name that the client sent with its API key, or "default".
func (c *Session) user() string {
	if c.is(apiKey) && c.extra.apiKey.name != "" && isPrintable([]byte(c.extra.apiKey.name)) {
		return c.extra.apiKey.name
	}
	return "default"
}
