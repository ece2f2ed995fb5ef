package command

import "strconv"

// helloArgs holds the arguments of HELLO.
type helloArgs struct {
	resp3        bool
	hasAuth      bool
	user, secret string
	name         string
	hasName      bool
}

func hello(c *call) {
	g, ok := c.parseHello()
	if !ok {
		return
	}
	id := c.session.id
	writeReply := func(r *reply) {
		r.resp3 = g.resp3
		r.helloReply(id)
	}
	then := func(s *Session) { s.applyHello(&g) }
	switch {
	case g.hasAuth:
		c.authenticate(g.user, g.secret, writeReply, then)
	case c.session.is(admin) && !c.server.isAuthenticated(c.session):
		c.error("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be " +
			"used to authenticate the client and select the RESP protocol version at the same time")
	default:
		then(c.session)
		writeReply(&c.reply)
	}
}

// parseHello parses the arguments of HELLO. If they are invalid, it writes an error reply.
func (c *call) parseHello() (g helloArgs, ok bool) {
	g.resp3 = c.resp3
	args := c.args[1:]
	if len(args) == 0 {
		return g, true
	}
	version, err := strconv.ParseInt(string(args[0]), 10, 64)
	switch {
	case err != nil:
		c.error("ERR Protocol version is not an integer or out of range")
		return g, false
	case version != 2 && version != 3:
		c.error("NOPROTO unsupported protocol version")
		return g, false
	}
	g.resp3 = version == 3
	for args = args[1:]; len(args) > 0; {
		switch {
		case equalFold(args[0], "AUTH") && len(args) > 2:
			g.hasAuth, g.user, g.secret = true, string(args[1]), string(args[2])
			args = args[3:]
		case equalFold(args[0], "SETNAME") && len(args) > 1:
			if !c.checkName(args[1], textName) {
				c.applyName(&g)
				return g, false
			}
			g.name, g.hasName = string(args[1]), true
			args = args[2:]
		default:
			c.applyName(&g)
			c.errorf("ERR Syntax error in HELLO option '%s'", args[0])
			return g, false
		}
	}
	return g, true
}

// applyName sets the client's name if a SETNAME option of HELLO has been parsed. It is called when
// a later option is invalid, because Redis keeps the name even though HELLO fails.
func (c *call) applyName(g *helloArgs) {
	if g.hasName {
		c.session.setName(g.name)
	}
}

func (r *reply) helloReply(id int64) {
	r.mapHeader(7)
	r.text("server")
	r.text("redis")
	r.text("version")
	r.text(redisVersion)
	r.text("proto")
	if r.resp3 {
		r.int(3)
	} else {
		r.int(2)
	}
	r.text("id")
	r.int(id)
	r.text("mode")
	r.text("standalone")
	r.text("role")
	r.text("master")
	r.text("modules")
	r.array(0)
}

// applyHello applies the protocol version and the client name from HELLO to c.
func (c *Session) applyHello(g *helloArgs) {
	c.set(resp3, g.resp3)
	if g.hasName {
		c.setName(g.name)
	}
}

// setName sets the client's name. An empty name removes it.
func (c *Session) setName(name string) {
	if name != "" || c.extra != nil {
		c.ensureExtra().name = name
	}
}

// maxNameBytes is the maximum length of a client or library name. Names are limited because the
// session retains them.
const maxNameBytes = 255

// checkName reports whether name is a valid client or library name. If not, it writes an error
// reply, which is invalidText if the name has invalid characters.
func (c *call) checkName(name []byte, invalidText string) bool {
	switch {
	case len(name) > maxNameBytes:
		c.errorf("ERR names of clients and libraries have at most %d bytes", maxNameBytes)
	case !isPrintable(name):
		c.error(invalidText)
	default:
		return true
	}
	return false
}

// isPrintable reports whether text has only printable ASCII characters and no spaces, as the fields
// of CLIENT LIST require.
func isPrintable(text []byte) bool {
	for _, b := range text {
		if b < '!' || b > '~' {
			return false
		}
	}
	return true
}
