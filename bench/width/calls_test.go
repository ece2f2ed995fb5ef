package width

import (
	"slices"
	"strings"
)

// A row is a call to time. Its texts are scripts, whose lines are HTTP requests ("METHOD URL
// BODY"), Redis commands, calls of an SDK or shell commands. "OPEN PATH" is a subscriber that stays
// connected. A script can have these placeholders:
//
//	<<100,TEXT>>  TEXT 100 times on the large site and 10 times on the small one, separated by the
//	              character after the number; $j in TEXT counts from 0
//	$scaled(100)  100 on the large site, and 10 on the small one
//	$i            a new number in each round
//	$id           the first ID in the last reply that had one
//	$text         100 bytes
//	$public, $admin, $pid  the URLs of the node's listeners, and its process ID
//	$token(USER), $phone(NAME), $browser(NAME)  a connection token, a phone's token, a Web Push subscription
type row struct {
	call      string
	before    string // scripts that prepare each round, separated by "; "
	want      string // a part of the reply, for calls that could succeed without doing their work
	floor     string // replaces the usual floor
	onlyReads bool   // the route writes nothing, despite its method
}

func rows() []row { return slices.Concat(commandRows(), redisRows(), sdkRows(), routeRows()) }

// withoutRow has the reason for each command and route that is not timed.
func withoutRow() map[string]string {
	return map[string]string{
		"gopush demo":           "It sets its own pace.",
		"gopush cluster-demo":   "It sets its own pace.",
		"QUIT":                  "It ends the connection, and does nothing else.",
		"XSETID":                "A node always refuses it.",
		"GET /v1/cluster":       "Only a cluster serves it, and its input is the list of nodes.",
		"GET /v1/cluster/owner": `Only a cluster serves it. "gopush ring" makes the same lookup.`,
	}
}

const namespaces = `[
	{"prefix": "", "max_stored": 20000, "expire": "24h", "subscribe": "users", "presence": "users"},
	{"prefix": "page", "subscribe": "everybody"},
	{"prefix": "out", "max_stored": 1000},
	{"prefix": "own:", "personal": true}]`

// batch returns a request that pushes 1,000 messages with the given fields.
func batch(fields string) string {
	return `POST /v1/push {"messages":[<<1000,{` + fields + `,"payload":{"n":$j,"text":"$text"}}>>]}`
}

// data returns the scripts that fill a site.
func data() []string {
	return []string{
		strings.Repeat(batch(`"key":"room"`)+"\n", 10),
		batch(`"key":"page"`),
		batch(`"key":"own:$j#ada"`),
		batch(`"key":"later","delay":86400,"schedule":"s$j"`),
		"<<2000\nPOST /v1/keys/room/receipts?user=reader$j>>",
		"<<1000\nPOST /v1/keys/room/tokens {}>>",
		"<<1000\nPOST $public/v1/webpush/news?token=$token(u$j) $browser(u$j)>>",
		"<<1000\nDELETE /v1/keys/k$j/connections>>", // This fills the audit log.
		`POST /v1/phones/import {"phones":[<<1000,{"user":"u$j","app":"ios","token":"$phone(u$j)"}>>]}`,
		`POST /v1/phones/import {"phones":[<<10,{"user":"ada","app":"ios","token":"$phone(ada$j)"}>>]}`,
		"PUT /v1/stream/log\nPUT /v1/stream/answer\n<<1000\nPOST /v1/stream/answer \"word\">>",
		"curl -fsS --noproxy '*' -X POST -H 'Stream-Closed: true' $admin/v1/stream/answer",
		"<<10000\nXADD k$j * text $text>>",
		"<<10000\nXADD stream * text $text>>",
		"<<1000\nXGROUP CREATE groups g$j $ MKSTREAM>>",
		"XGROUP CREATE stream busy 0\n<<100\nXREADGROUP GROUP busy c$j COUNT 50 STREAMS stream > >>",
		"XGROUP CREATE stream idle 0\nXGROUP CREATE jobs workers $ MKSTREAM",
		"<<3000\nOPEN /v1/sub?key=room&key=k$j&token=$token(u$j)>>",
		"<<500\nOPEN /v1/sub/team?token=$token(u$j)>>",
		"gopush backup backup\ngopush restore --data restored backup",
		`echo 'data = "restored"' >from.toml && echo 'data = "copy"' >to.toml`,
		`echo '{"channel":{"namespaces":[<<100,{"name":"n$j","presence":true}>>]}}' >centrifugo.json`,
	}
}

func commandRows() []row {
	const (
		copyBackup = "cp backup floor && sync floor"
		serve      = "gopush serve --config from.toml --public 127.0.0.1:0 --admin 127.0.0.1:0 --ops 127.0.0.1:0"
	)
	return []row{
		{call: "gopush init --dir new", before: "rm -rf new"},
		{call: "gopush check-config"},
		{call: serve + " >fifo & exec <fifo; grep -q Try; kill $!; wait $!", before: "rm -f fifo && mkfifo fifo"},
		{call: "gopush health"},
		{call: "gopush reload $pid"},
		{call: "gopush push out $text"},
		{call: "gopush push out <lines", before: "seq $scaled(10000) >lines"},
		{call: "gopush sub room --token $token(u1) --after 0 --count $scaled(10000)"},
		{call: "gopush token k1"},
		{call: "gopush user status u1"},
		{call: "gopush user disconnect gone$i", before: "<<10\nOPEN /v1/sub/k1?token=$token(gone$i)>>"},
		{call: "gopush user revoke gone$i"},
		{call: "gopush user erase gone$i", before: `POST /v1/push {"messages":[<<100,{"key":"own:$j#gone$i","payload":1}>>]}`},
		{call: "gopush user export ada export", before: "rm -f export"},
		{call: "gopush phone test ada"},
		{call: "gopush webpush-key"},
		{call: "gopush top --once"},
		{call: "gopush why room"},
		{call: "gopush connections"},
		{call: "gopush keys"},
		{call: "gopush receipts room"},
		{call: "gopush audit"},
		{call: "gopush ring --nodes <<100,n$j:1>> k1"},
		{call: "gopush backup copy", before: "rm -rf copy", floor: copyBackup},
		{call: "gopush restore --data copy backup", before: "rm -rf copy", floor: copyBackup},
		{call: "gopush repair --data copy", before: "rm -rf copy* && cp -r restored copy && find copy -name 'MANIFEST*' -delete", floor: copyBackup},
		{call: "gopush copy-store --from from.toml --to to.toml", before: "rm -rf copy*", floor: copyBackup},
		{call: "gopush import centrifugo centrifugo.json"},
		{call: "gopush postgres sql"},
		{call: "gopush version"},
		{call: "gopush help"},
	}
}

func redisRows() (all []row) {
	for _, call := range []string{
		"AUTH default " + apiKey, "HELLO 2", "PING", "ECHO <<10,$text>>", "RESET", "SELECT 0", "INFO", "TIME", "ROLE", "CONFIG GET maxmemory",
		"CLIENT ID", "CLIENT GETNAME", "CLIENT SETNAME a", "CLIENT REPLY ON", "CLIENT GETREDIR", "CLIENT INFO",
		"CLIENT NO-EVICT OFF", "CLIENT LIST", "CLIENT KILL ID 999999999",
		"COMMAND", "COMMAND COUNT", "COMMAND DOCS xadd", "COMMAND INFO xadd", "COMMAND LIST", "COMMAND GETKEYS DEL <<100 k$j>>",
		"PUBLISH out <<10,$text>>", "SPUBLISH out <<10,$text>>",
		"PUBSUB CHANNELS none*", "PUBSUB SHARDCHANNELS none*", "PUBSUB NUMPAT", "PUBSUB NUMSUB <<100 k$j>>", "PUBSUB SHARDNUMSUB <<100 k$j>>",
		"EXISTS <<100 k$j>>", "TYPE stream", "TTL stream", "PTTL stream", "SCAN 0 COUNT 100", "DBSIZE", "MEMORY USAGE stream",
		"XADD out * text <<10,$text>>", "XLEN stream", "XRANGE stream - + COUNT 100", "XREVRANGE stream + - COUNT 100",
		"XREAD COUNT 100 STREAMS stream 0", "XREAD STREAMS <<100 k$j>> <<100 0>>",
		"XINFO STREAM stream", "XINFO GROUPS stream", "XINFO GROUPS groups", "XINFO CONSUMERS stream busy",
		"XGROUP SETID stream idle 0",
		"XREADGROUP GROUP busy c1 COUNT 10 STREAMS stream 0", "XPENDING stream busy", "XPENDING stream busy - + 10 c9",
		"XAUTOCLAIM stream busy c0 0 0 COUNT 10",
	} {
		all = append(all, row{call: call})
	}
	for _, kind := range []string{"", "S", "P"} {
		subscribe, unsubscribe := kind+"SUBSCRIBE <<100 c$j>>", kind+"UNSUBSCRIBE"
		all = append(all, row{call: subscribe, before: unsubscribe}, row{call: unsubscribe, before: subscribe})
	}

	const (
		fill = "<<1000\nXADD gone * text $text>>"
		take = "XADD jobs * text $text; XREADGROUP GROUP workers c STREAMS jobs >"
		one  = ":1\r\n"
	)
	return append(all, []row{
		// Redis 7.0 lacks these three commands.
		{call: "CLIENT SETINFO LIB-NAME a", floor: "PING"},
		{call: "CLIENT NO-TOUCH OFF", floor: "PING"},
		{call: "CLIENT CAPA redirect", floor: "PING"},

		{call: "DEL gone", before: fill, want: one},
		{call: "UNLINK gone", before: fill, want: one},
		{call: "XTRIM gone MAXLEN 0", before: fill, want: ":$scaled(1000)\r\n"},
		{call: "XADD stream MAXLEN $scaled(10000) * text $text"},
		{call: "XDEL stream $id", before: "XADD stream * text $text", want: one},
		{call: "XREADGROUP GROUP idle c COUNT 10 STREAMS stream >", before: "XGROUP SETID stream idle 0", want: "text"},
		{call: "XACK jobs workers $id", before: take, want: one},
		{call: "XCLAIM jobs workers d 0 $id", before: take, want: "text"},
		{call: "XGROUP CREATECONSUMER stream busy new", before: "XGROUP DELCONSUMER stream busy new", want: one},
		{call: "XGROUP DELCONSUMER stream busy gone", before: "XREADGROUP GROUP busy gone COUNT 1 STREAMS stream >"},
		{call: "XGROUP CREATE stream new $", before: "XGROUP DESTROY stream new"},
		{call: "XGROUP DESTROY groups gone", before: "XGROUP CREATE groups gone 0", want: one},
	}...)
}

func routeRows() []row {
	const (
		crowd     = "<<100\nOPEN /v1/sub/gone?token=$token(gone$i)>>"
		closed    = `"closed":$scaled(100)`
		phone     = `{"app":"ios","token":"$phone(new$i)"}`
		subscribe = "POST $public/v1/webpush/news?token=$token(new$i) "
	)
	return []row{
		{call: `POST /v1/push/out "<<100,$text>>"`},
		{call: `POST /v1/push/out?replace=r 1`},
		{call: `POST /v1/push/later?delay=86400&schedule=s1 1`},
		{call: batch(`"key":"out"`)},
		{call: batch(`"key":"out$j"`)},
		{call: "GET /v1/keys/room/messages?limit=100"},
		{call: "DELETE /v1/keys/stream/messages?id=$id", before: "XADD stream * text $text", want: `"deleted":1`},
		{call: "DELETE /v1/keys/gone/messages", before: batch(`"key":"gone"`), want: `"deleted":$scaled(1000)`},
		{call: "GET /v1/keys/later/scheduled?limit=20"},
		{call: "DELETE /v1/keys/later/scheduled?name=a", before: "POST /v1/push/later?delay=600&schedule=a 1", want: `"cancelled":1`},
		{
			call: "DELETE /v1/keys/gone/scheduled", want: `"cancelled":$scaled(100)`,
			before: `POST /v1/push {"messages":[<<100,{"key":"gone","payload":1,"delay":600}>>]}`,
		},
		{call: "GET /v1/keys/room"},
		{call: "GET /v1/keys/room/connections?limit=20"},
		{call: "DELETE /v1/keys/gone/connections", before: crowd, want: closed},
		{call: "POST /v1/keys/room/tokens {}"},
		{call: `DELETE /v1/keys/room/tokens {"token":"t$i"}`, before: `POST /v1/keys/room/tokens {"token":"t$i"}`, want: `"revoked":1`},
		{call: "GET /v1/keys/room/presence?limit=20", want: `"user"`},
		{call: "GET /v1/keys/room/inbox?user=u1&limit=20"},
		{call: "GET /v1/keys/room/inbox?user=reader1&limit=20&view=unread"},
		{call: "GET /v1/keys/room/inbox?user=u1&limit=20&view=archived"},
		{call: `POST /v1/keys/room/inbox?user=new$i {"mark":"read","ids":["$id"]}`, before: "GET /v1/keys/room/messages?limit=1"},
		{call: "GET /v1/keys/room/receipts?limit=20", want: `"user"`},
		{call: "POST /v1/keys/room/receipts?user=new$i"},
		{call: "DELETE /v1/keys/room/receipts?user=gone", before: "POST /v1/keys/room/receipts?user=gone", want: `"deleted":1`},
		{call: "GET /v1/keys/news/webpush?limit=20", want: `"user"`},
		{call: "DELETE /v1/keys/news/webpush?user=new$i", before: subscribe + "$browser(new$i)", want: `"removed":1`},
		{call: "GET /v1/keys/groups/groups?limit=20"},
		{call: "GET /v1/keys?limit=20"},
		{call: "GET /v1/keys?limit=20&idle=1&sort=name"},

		{call: `POST /v1/users/online {"users":[<<100,"u$j">>]}`, onlyReads: true},
		{call: "GET /v1/users/u1"},
		{call: "DELETE /v1/users/gone$i", before: `POST /v1/push {"messages":[<<100,{"key":"own:$j#gone$i","payload":1}>>]}`},
		{call: "GET /v1/users/ada/keys?limit=20", want: "own:"},
		{call: "GET /v1/users/ada/export", want: "own:"},
		{call: "GET /v1/users/u1/export"},
		{call: `POST /v1/users/u1/unread {"keys":[<<100,"k$j">>]}`, onlyReads: true},
		{call: "GET /v1/users/ada/phones", want: "ios"},
		{call: "POST /v1/users/new$i/phones " + phone},
		{call: "DELETE /v1/users/new$i/phones", before: "POST /v1/users/new$i/phones " + phone, want: `"removed":1`},
		{call: "POST /v1/users/ada/phones/test", want: "accepted"},
		{
			call: `POST /v1/phones/import {"phones":[<<1000,{"user":"i$i-$j","app":"ios","token":"$phone(i$i-$j)"}>>]}`,
			want: `"imported":$scaled(1000)`,
		},
		{call: "GET /v1/users/ada/notifications"},
		{call: "DELETE /v1/users/gone$i/connections", before: crowd, want: closed},
		// A revocation, and thus an erasure, waits for the end of the second in which it was made.
		{call: "DELETE /v1/users/gone$i/tokens", before: crowd, want: closed},

		{call: "PUT /v1/stream/new$i"},
		{call: `POST /v1/stream/log [<<1000,"word">>]`},
		{call: "GET /v1/stream/answer", want: "word"},
		{call: "HEAD /v1/stream/answer"},
		{call: "DELETE /v1/stream/gone$i", before: `PUT /v1/stream/gone$i [<<1000,"word">>]`},

		{call: "GET /v1/sub/page?after=0", want: `"n":$scaled(990)`},
		{call: "GET $public/v1/sub?<<50&key=k$j>>&after=0&token=$token(u1)", want: `"k$scaled(40)"`},
		{call: `POST $public/v1/live {"subscriptions":[{"token":"$token(u1)","keys":[<<100,"k$j">>]}]}`, onlyReads: true},
		{call: "GET $public/v1/ack/room?token=$token(u1)"},
		{call: "POST $public/v1/ack/room?token=$token(new$i)&id=$id", before: "GET /v1/keys/room/messages?limit=1"},
		{call: "GET $public/v1/inbox/room?token=$token(u1)&limit=20"},
		{call: `POST $public/v1/inbox/room?token=$token(new$i) {"seen":"$id"}`, before: "GET /v1/keys/room/messages?limit=1"},
		{call: `POST $public/v1/unread?token=$token(u1) {"keys":[<<100,"k$j">>]}`, onlyReads: true},
		{call: "GET $public/v1/presence/room?token=$token(u1)&limit=20", want: `"user"`},
		{call: "POST $public/v1/phones?token=$token(new$i) " + phone},
		{call: "DELETE $public/v1/phones?token=$token(new$i) " + phone, before: "POST /v1/users/new$i/phones " + phone, want: `"removed":1`},
		{call: "GET $public/v1/webpush"},
		{call: subscribe + "$browser(new$i)"},
		{call: "DELETE $public/v1/webpush/news?token=$token(new$i) $browser(new$i)", before: subscribe + "$browser(new$i)", want: `"removed":1`},

		{call: "GET /v1/me"},
		{call: "GET /v1/status"},
		{call: "GET /v1/stats"},
		{call: "GET /v1/stats/live", want: "data:"},
		{call: "GET /v1/connections?limit=20"},
		{call: "DELETE /v1/connections/$id", before: "OPEN /v1/sub/gone?token=$token(gone$i); GET /v1/connections?user=gone$i"},
		{call: "GET /v1/why?key=room&limit=20"},
		{call: "GET /v1/audit?limit=20"},
		{call: "GET /v1/audit?limit=20&key=k1"},
		{call: "GET /v1/backup"},

		// A drain disconnects subscribers, so these rows come last.
		{call: "GET /v1/drain"},
		{call: "POST /v1/drain", before: "DELETE /v1/drain"},
		{call: "DELETE /v1/drain", before: "POST /v1/drain"},
	}
}
