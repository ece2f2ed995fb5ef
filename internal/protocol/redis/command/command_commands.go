package command

import (
	"slices"
	"strings"

	"gopush/internal/message"
)

// commandCommands returns the COMMAND command with its subcommands.
func commandCommands() []definition {
	const flags = "loading stale"
	group := func(summary, since string) commandDoc { return commandDoc{summary, since, "server"} }
	entry := func(name string, arity int, summary, since string, do func(*call)) definition {
		return definition{name: name, arity: arity, flags: flags, categories: aclSlow, docs: group(summary, since), run: do}
	}
	whole := entry("command", -1, "Get array of Redis command details", "2.8.13", commandAll)
	whole.subcommands = []definition{
		entry("count", 2, "Get total number of Redis commands", "2.8.13", func(c *call) { c.int(int64(len(c.server.supportedCommands()))) }),
		entry("docs", -2, "Get array of specific Redis command documentation", "7.0.0", commandDocs),
		entry("info", -2, "Get array of specific Redis command details, or all when no argument is given.", "2.8.13", commandInfo),
		entry("list", -2, "Get an array of Redis command names", "7.0.0", commandList),
		entry("getkeys", -4, "Extract keys given a full Redis command", "2.8.13", commandGetKeys),
		helpCommand("command", aclSlow, []string{
			"(no subcommand)",
			"    Return details about all Redis commands.",
			"COUNT",
			"    Return the total number of commands in this Redis server.",
			"LIST",
			"    Return a list of all commands in this Redis server.",
			"INFO [<command-name> ...]",
			"    Return details about multiple Redis commands.",
			"    If no command names are given, documentation details for all",
			"    commands are returned.",
			"DOCS [<command-name> ...]",
			"    Return documentation details about multiple Redis commands.",
			"    If no command names are given, documentation details for all",
			"    commands are returned.",
			"GETKEYS <full-command>",
			"    Return the keys from a full Redis command.",
		}),
	}
	return []definition{whole}
}

// supportedCommands returns the supported commands, ordered by definition.number.
func (s *Server) supportedCommands() []*definition { return s.commands.supported(s.numbered) }

// supported filters the given list. It returns the commands that are entries of t, except those
// with the access flag named hidden.
func (t table) supported(numbered []*definition) (in []*definition) {
	for _, c := range numbered {
		if t[c.name] == c && !c.rights.has(hidden) {
			in = append(in, c)
		}
	}
	return in
}

// findByFullName returns the supported command with the given name, ignoring case, or nil. A
// subcommand is named as in "client|list".
func (s *Server) findByFullName(name []byte) *definition {
	parent, sub, isSub := strings.Cut(string(name), "|")
	c := s.commands.find([]byte(parent))
	if c != nil && isSub {
		c = c.byName.find([]byte(sub))
	}
	if c == nil || c.rights.has(hidden) {
		return nil
	}
	return c
}

func commandAll(c *call) {
	all := c.server.supportedCommands()
	c.array(len(all))
	for _, k := range all {
		c.writeCommandInfo(k)
	}
}

func commandInfo(c *call) {
	if len(c.args) == 2 {
		commandAll(c)
		return
	}
	if c.rejectTooManyNames() {
		return
	}
	c.array(len(c.args) - 2)
	for _, name := range c.args[2:] {
		if k := c.server.findByFullName(name); k != nil {
			c.writeCommandInfo(k)
		} else {
			c.null()
		}
	}
}

// writeCommandInfo writes the entry for k in a reply to COMMAND. Tips and key specifications are
// empty.
func (c *call) writeCommandInfo(k *definition) {
	c.array(10)
	c.text(k.fullName)
	c.int(int64(k.arity))
	c.wordSet(k.flags, "")
	shown := k.keys
	if k.rights.has(keysAreChannels) || k.keys.first == 0 {
		shown = keySpec{}
	}
	c.int(int64(shown.first))
	c.int(int64(shown.last))
	c.int(int64(shown.step))
	c.wordSet(k.categories, "@")
	c.set(0)
	c.set(0)
	subs := k.byName.supported(c.server.numbered)
	c.setOrArray(len(subs))
	for _, sub := range subs {
		c.writeCommandInfo(sub)
	}
}

// setOrArray writes the header of the list of subcommands. Like Redis, it uses a set if the list is
// empty and an array otherwise.
func (c *call) setOrArray(n int) {
	if n == 0 {
		c.set(0)
		return
	}
	c.array(n)
}

// wordSet writes the words of text as a set, with prefix before each word.
func (r *reply) wordSet(text, prefix string) {
	words := strings.Fields(text)
	r.set(len(words))
	for _, word := range words {
		r.simple(prefix + word)
	}
}

// rejectTooManyNames writes an error reply and returns true if the request has more than
// maxCommandNames command names. There are fewer commands than that, so a longer request must
// repeat names. The limit keeps a small request from causing a very large reply.
func (c *call) rejectTooManyNames() bool {
	withinLimit := len(c.args)-2 <= maxCommandNames
	if !withinLimit {
		c.errorf("ERR %d names, at most %d may be asked for at once", len(c.args)-2, maxCommandNames)
	}
	return !withinLimit
}

const maxCommandNames = 256

func commandDocs(c *call) {
	if c.rejectTooManyNames() {
		return
	}
	var found []*definition
	for _, name := range c.args[2:] {
		if k := c.server.findByFullName(name); k != nil {
			found = append(found, k)
		}
	}
	if len(c.args) == 2 {
		found = c.server.supportedCommands()
	}
	c.writeDocs(found)
}

// writeDocs writes the reply to COMMAND DOCS for commands.
func (c *call) writeDocs(commands []*definition) {
	c.mapHeader(len(commands))
	for _, k := range commands {
		c.text(k.fullName)
		subs := k.byName.supported(c.server.numbered)
		fields := 3
		if len(subs) > 0 {
			fields++
		}
		c.mapHeader(fields)
		c.text("summary")
		c.text(k.docs.summary)
		c.text("since")
		c.text(k.docs.since)
		c.text("group")
		c.text(k.docs.group)
		if len(subs) > 0 {
			c.text("subcommands")
			c.writeDocs(subs)
		}
	}
}

// commandList is COMMAND LIST [FILTERBY ACLCAT category | PATTERN pattern | MODULE name].
func commandList(c *call) {
	var keep func(*definition) bool
	switch args := c.args[2:]; {
	case len(args) == 0:
		keep = func(k *definition) bool { return k.fullName == k.name }
	case len(args) != 3 || !equalFold(args[0], "FILTERBY"):
		c.syntaxError()
		return
	case equalFold(args[1], "ACLCAT"):
		category := strings.ToLower(string(args[2]))
		keep = func(k *definition) bool { return slices.Contains(strings.Fields(k.categories), category) }
	case equalFold(args[1], "PATTERN"):
		pattern := strings.ToLower(string(args[2]))
		keep = func(k *definition) bool { return message.Match(pattern, k.fullName) }
	case equalFold(args[1], "MODULE"):
		keep = func(*definition) bool { return false }
	default:
		c.syntaxError()
		return
	}
	names := []string{}
	for _, k := range c.server.numbered {
		if !k.rights.has(hidden) && keep(k) {
			names = append(names, k.fullName)
		}
	}
	c.strings(names)
}

func commandGetKeys(c *call) {
	args := c.args[2:]
	k := c.server.commands.find(args[0])
	if k != nil && k.byName != nil && len(args) > 1 {
		k = k.byName.find(args[1])
	}
	if k == nil || k.rights.has(hidden) {
		c.error("ERR Invalid command specified")
		return
	}
	if k.keys.first == 0 && k.keys.find == nil || k.rights.has(keysAreChannels) {
		c.error("ERR The command has no key arguments")
		return
	}
	if !k.acceptsArgCount(len(args)) {
		c.error("ERR Invalid number of arguments specified for command")
		return
	}
	first, end, step := k.keyRange(args)
	if first == 0 {
		c.error("ERR Invalid arguments specified for command")
		return
	}
	c.array((end - first + step - 1) / step)
	for i := first; i < end; i += step {
		c.bulk(args[i])
	}
}
