package command

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	"gopush/internal/access/auth"
)

// commandsByRight records the right that each command needs. An API key with prefixes may run only
// those that need no right, and the pushes to its own keys.
var commandsByRight = map[string]string{
	"": `auth hello quit reset ping echo select role unsubscribe sunsubscribe punsubscribe client|id client|getname
		client|setname client|setinfo client|info client|reply client|no-touch client|no-evict client|capa client|getredir
		command command|count command|docs command|info command|list command|getkeys`,
	pushRight: `xadd publish spublish`,
	readRight: `info time config|get exists type ttl pttl scan dbsize memory|usage xlen xpending xinfo|groups xinfo|consumers
		pubsub|channels pubsub|shardchannels pubsub|numsub pubsub|shardnumsub pubsub|numpat client|list`,
	adminRight: `subscribe ssubscribe psubscribe del unlink client|kill config|set xack xautoclaim xclaim xdel xrange xread
		xreadgroup xrevrange xtrim xinfo|stream xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy
		xgroup|setid xsetid`,
}

func TestRightOfEveryCommand(t *testing.T) {
	t.Parallel()
	key := &auth.APIKey{Name: "billing", Rights: []string{auth.Read, auth.Push}, Prefixes: []string{"billing:"}}
	server := New(Config{
		APIKey: func(string, string) bool { return true },
		Rights: func([sha256.Size]byte) APIKey { return key },
		Limits: func() Limits { return Limits{MaxKeyBytes: 255} },
	})
	session := server.NewSession(1, Trust{Admin: true})
	server.authenticateAPIKey(session, "", "s3cret")

	for _, command := range server.numbered {
		// These only reply with an error or a help text.
		if command.run == nil || command.rights.has(hidden) || command.name == "help" {
			continue
		}
		if !containsWord(commandsByRight[command.right], command.fullName) {
			t.Errorf("%s needs the right %q, but commandsByRight does not say so", command.fullName, command.right)
		}

		for argument, isOwn := range map[string]bool{"billing:1": true, "alerts:1": false} {
			args := slices.Repeat([][]byte{[]byte(argument)}, 8)
			c := call{server: server, session: session, command: command, args: args, step: new(Step)}
			want := command.right == "" || command.right == pushRight && isOwn
			if got := c.checkAccess(); got != want || !got && !strings.HasPrefix(string(c.dst), "-NOPERM the API key billing") {
				t.Errorf("%s %s is allowed: %t, want %t; the reply is %q", command.fullName, argument, got, want, c.dst)
			}
		}
	}
}
