package command

// streamCommands returns the commands for streams.
func streamCommands() []definition {
	const write, read = "write stream fast", "read stream slow"
	return []definition{
		{
			name: "xadd", arity: -5, flags: "write denyoom fast", categories: write, keys: oneKey(), rights: adminOnly, run: xadd,
			docs: commandDoc{"Appends a new entry to a stream", "5.0.0", "stream"},
		},
		{
			name: "xrange", arity: -4, flags: "readonly", categories: read, keys: oneKey(), run: xrange,
			docs: commandDoc{"Return a range of elements in a stream, with IDs matching the specified IDs interval", "5.0.0", "stream"},
		},
		{
			name: "xrevrange", arity: -4, flags: "readonly", categories: read, keys: oneKey(), run: xrevrange,
			docs: commandDoc{"Return a range of elements in a stream, with IDs matching the specified IDs interval, in reverse order (from greater to smaller IDs) compared to XRANGE", "5.0.0", "stream"},
		},
		{
			name: "xread", arity: -4, flags: "readonly blocking movablekeys", categories: read + " blocking", keys: keySpec{find: streamKeys}, run: xread,
			docs: commandDoc{"Return never seen elements in multiple streams, with IDs greater than the ones reported by the caller for each stream. Can block.", "5.0.0", "stream"},
		},
		{
			name: "xlen", arity: 2, flags: "readonly fast", categories: "read stream fast", keys: oneKey(), run: xlen,
			docs: commandDoc{"Return the number of entries in a stream", "5.0.0", "stream"},
		},
		{
			name: "xdel", arity: -3, flags: "write fast", categories: write, keys: oneKey(), rights: adminOnly, run: xdel,
			docs: commandDoc{"Removes the specified entries from the stream. Returns the number of items actually deleted, that may be different from the number of IDs passed in case certain IDs do not exist.", "5.0.0", "stream"},
		},
		{
			name: "xtrim", arity: -4, flags: "write", categories: "write stream slow", keys: oneKey(), rights: adminOnly, run: xtrim,
			docs: commandDoc{"Trims the stream to (approximately if '~' is passed) a certain size", "5.0.0", "stream"},
		},
		{
			name: "xsetid", arity: -3, flags: "write denyoom fast", categories: write, keys: oneKey(), rights: adminOnly, run: xsetid,
			docs: commandDoc{"An internal command for replicating stream values", "5.0.0", "stream"},
		},
		{
			name: "xinfo", arity: -2, categories: "slow", subcommands: streamInfoCommands(),
			docs: commandDoc{"A container for stream introspection commands", "5.0.0", "stream"},
		},
	}
}

// streamInfoCommands are the subcommands of XINFO.
func streamInfoCommands() []definition {
	const read = "read stream slow"
	return []definition{
		{
			name: "consumers", arity: 4, flags: "readonly", categories: read, keys: subKey(), run: xinfoConsumers,
			docs: commandDoc{"List the consumers in a consumer group", "5.0.0", "stream"},
		},
		{
			name: "groups", arity: 3, flags: "readonly", categories: read, keys: subKey(), run: xinfoGroups,
			docs: commandDoc{"List the consumer groups of a stream", "5.0.0", "stream"},
		},
		{
			name: "stream", arity: -3, flags: "readonly", categories: read, keys: subKey(), run: xinfoStream,
			docs: commandDoc{"Get information about a stream", "5.0.0", "stream"},
		},
		helpCommand("xinfo", "stream slow", []string{
			"CONSUMERS <key> <groupname>",
			"    Show consumers of <groupname>.",
			"GROUPS <key>",
			"    Show the stream consumer groups.",
			"STREAM <key> [FULL [COUNT <count>]",
			"    Show information about the stream.",
		}),
	}
}
