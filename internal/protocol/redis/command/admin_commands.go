package command

// adminCommands returns the commands that concern the node itself.
func adminCommands() []definition {
	group := func(summary, since string) commandDoc { return commandDoc{summary, since, "server"} }
	const admins, aclAdmin = "admin noscript loading stale", "admin slow dangerous"
	return []definition{
		{
			name: "info", arity: -1, flags: "loading stale", categories: "slow dangerous",
			docs: group("Get information and statistics about the server", "1.0.0"), run: info,
		},
		{
			name: "time", arity: 1, flags: flagsFast, categories: "fast",
			docs: group("Return the current server time", "2.6.0"), run: timeNow,
		},
		{
			name: "role", arity: 1, flags: "noscript loading stale fast", categories: "admin fast dangerous",
			docs: group("Return the role of the instance in the context of replication", "2.8.12"), run: role,
		},
		{
			name: "config", arity: -2, categories: "slow", docs: group("A container for server configuration commands", "2.0.0"),
			subcommands: []definition{
				{
					name: "get", arity: -3, flags: admins, categories: aclAdmin, rights: adminOnly,
					docs: group("Get the values of configuration parameters", "2.0.0"), run: configGet,
				},
				{
					name: "set", arity: -4, rights: adminOnly | hidden,
					run: replyUnsupported("CONFIG SET is not supported: settings come from the file, the environment and the flags that the node began with"),
				},
				{
					name: "rewrite", arity: 2, rights: adminOnly | hidden,
					run: replyUnsupported("CONFIG REWRITE is not supported: nothing was changed by CONFIG SET"),
				},
				{
					name: "resetstat", arity: 2, rights: adminOnly | hidden,
					run: replyUnsupported("CONFIG RESETSTAT is not supported: counters only grow; take differences"),
				},
				helpCommand("config", "slow", []string{
					"GET <pattern>",
					"    Return parameters matching the glob-like <pattern> and their values.",
				}),
			},
		},
	}
}

// role implements ROLE, which Sentinel clients send. It replies as a master without replicas,
// because every node accepts every command.
func role(c *call) {
	c.array(3)
	c.text("master")
	c.int(0)
	c.array(0)
}

func timeNow(c *call) {
	now := c.server.cfg.Now()
	c.array(2)
	c.number(now.Unix())
	c.number(int64(now.Nanosecond()) / 1000)
}
