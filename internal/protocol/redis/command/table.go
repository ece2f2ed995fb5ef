package command

import "bytes"

// definition is an entry of the table of commands.
type definition struct {
	name string // in lower case; for a subcommand, without the parent's name
	// arity is the number of arguments, including the names of the command and the subcommand. A
	// value of -n means at least n.
	arity      int
	flags      string // space-separated flags for COMMAND INFO
	categories string // space-separated ACL categories, without the @
	keys       keySpec
	rights     accessFlags

	run         func(*call)
	subcommands []definition // if there are subcommands, the field run is usually nil
	docs        commandDoc

	// The remaining fields are set by table.add. fullName includes the parent's name, as in
	// "client|list".
	fullName string
	number   uint16 // position in Server.numbered, counted from 1
	right    string // the right that an API key needs, or ""
	byName   table  // the subcommands by name

	destructive bool // the command is listed in destructiveCommands, so its use is logged
	pipelined   bool // the command can be part of a Pipeline
	synced      bool // the command can be part of a Pipeline that runs in order
}

// commandDoc holds the fields that COMMAND DOCS returns.
type commandDoc struct{ summary, since, group string }

// keySpec describes which arguments of a command are keys. Before the command runs, each key is
// checked for validity and for the client's access to it.
type keySpec struct {
	// These fields are the indexes of the first and the last key, and the distance between keys.
	// The command name has index 0. A negative index counts from the end. If the field first is 0,
	// the command has no keys.
	first, last, step int
	// find is set for commands whose key positions depend on the arguments. Its first result is 0
	// if there are no keys or the syntax is invalid.
	find func(args [][]byte) (first, last, step int)
}

// accessFlags is a set of flags that control which connections may use a command, and how it is
// checked.
type accessFlags uint8

const (
	adminOnly        accessFlags = 1 << iota // allowed only on admin listeners
	beforeAuth                               // allowed before authentication
	inSubscriberMode                         // allowed in RESP2 subscriber mode
	// keysAreChannels means that Redis regards the keys as pub/sub channels. Errors then say
	// "channel", and COMMAND GETKEYS omits the keys.
	keysAreChannels
	skipKeyChecks     // the keys are not checked for validity or access
	hidden            // the command exists only to return an error; COMMAND does not list it
	growsGroups       // may store a consumer group, a consumer or pending entries
	countsSubscribers // tells how many clients subscribe to the keys
)

// has reports whether r includes all of the given flags.
func (r accessFlags) has(flags accessFlags) bool { return r&flags == flags }

// oneKey describes a command whose first argument is its only key.
func oneKey() keySpec { return keySpec{first: 1, last: 1, step: 1} }

// subKey describes a subcommand whose first argument is its only key.
func subKey() keySpec { return keySpec{first: 2, last: 2, step: 1} }

// table maps lower-case names to commands.
type table map[string]*definition

// maxCommandNameBytes is an upper bound on the length of the name of a command or subcommand.
const maxCommandNameBytes = 32

// newTable returns the table of all commands. It also returns a list of all commands and
// subcommands, ordered by definition.number.
func newTable() (table, []*definition) {
	t, numbered := table{}, []*definition(nil)
	for _, commands := range [][]definition{
		connectionCommands(), clientCommands(), commandCommands(), adminCommands(), pubsubCommands(), keyCommands(),
		streamCommands(), consumerGroupCommands(), refusedCommands(),
	} {
		numbered = t.add(numbered, commands, "")
	}
	return t, numbered
}

// add inserts the given commands into t, and sets fullName and the fields after it in each
// definition. It also appends the commands and their subcommands to the slice in the first
// parameter, and returns the extended slice.
func (t table) add(numbered []*definition, commands []definition, parent string) []*definition {
	for i := range commands {
		c := &commands[i]
		t[c.name] = c
		numbered = append(numbered, c)
		c.fullName, c.number = parent+c.name, uint16(len(numbered))
		c.right, c.destructive = requiredRight(c), containsWord(destructiveCommands, c.fullName)
		c.pipelined = containsWord(pipelinedCommands, c.fullName)
		c.synced = containsWord(syncedCommands, c.fullName)
		if c.subcommands != nil {
			c.byName = make(table, len(c.subcommands))
			numbered = c.byName.add(numbered, c.subcommands, c.name+"|")
		}
	}
	return numbered
}

// find returns the command with the given name, ignoring case, or nil.
func (t table) find(name []byte) *definition {
	if len(name) > maxCommandNameBytes {
		return nil
	}
	var lower [maxCommandNameBytes]byte
	for i, b := range name {
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		}
		lower[i] = b
	}
	return t[string(lower[:len(name)])]
}

// acceptsArgCount reports whether the command accepts n arguments.
func (c *definition) acceptsArgCount(n int) bool { return n == c.arity || c.arity < 0 && n >= -c.arity }

// keyRange returns the indexes of the keys in args: first, first+step and so on, up to but not
// including end.
func (c *definition) keyRange(args [][]byte) (first, end, step int) {
	k := c.keys
	if k.find != nil {
		k.first, k.last, k.step = k.find(args)
	}
	switch {
	case k.first == 0:
		return 0, 0, 1
	case k.last < 0:
		k.last += len(args)
	}
	return k.first, min(k.last+1, len(args)), k.step
}

// PublicCommands returns the names of the commands and subcommands that clients of a public
// listener can run, such as "xinfo|stream", so that a test can find the commands that it does not
// cover.
func PublicCommands() (names []string) {
	_, all := newTable()
	for _, c := range all {
		if c.run != nil && !c.rights.has(adminOnly) && !c.rights.has(hidden) {
			names = append(names, c.fullName)
		}
	}
	return names
}

// IsPush reports whether the named command pushes a message, ignoring case. Such a command may
// start while earlier commands of its connection are still in progress.
func IsPush(name []byte) bool {
	// Clients use these spellings, and bytes.EqualFold would take 4 % of a push's instructions.
	switch string(name) {
	case "XADD", "xadd", "PUBLISH", "publish":
		return true
	}

	switch len(name) {
	case len("xadd"):
		return bytes.EqualFold(name, []byte("xadd"))
	case len("publish"):
		return bytes.EqualFold(name, []byte("publish"))
	case len("spublish"):
		return bytes.EqualFold(name, []byte("spublish"))
	}
	return false
}
