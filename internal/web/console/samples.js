// Code that runs as it is shown: with this key, this payload and the addresses of this node. docs/start/tutorial.md explains it.

import {apiKey} from "./api.js";
import {quoted} from "./words.js";
import {node} from "./state.js";

const string = text => JSON.stringify(text); // a literal of JavaScript, Python and Go
const template = text => string(text).replaceAll("$", "\\$"); // of Dart and Kotlin, where $ begins a variable
const goBytes = text => text.includes("`") || text.includes("\r") ? `[]byte(${string(text)})` : `[]byte(\`${text}\`)`;

const install = '// npm install the file that "make sdk" prints';

// value returns JavaScript for a payload, which is either JSON or plain text.
function value(payload) {
  try {
    JSON.parse(payload);
    return payload.trim();
  } catch {
    return string(payload);
  }
}

const secured = location.protocol === "https:";
const port = location.port || (secured ? "443" : "80");

// pushing returns the samples for backends. expire is in seconds; "": the key's lifetime, which is undefined until the node has reported it.
export function pushing({key, payload, expire, lifetime}) {
  const seconds = expire === "" ? lifetime : Number(expire); // XADD has no default.
  const url = `${node.backends}/v1/push/${encodeURIComponent(key)}${expire === "" ? "" : `?expire=${expire}`}`;
  const needsKey = Boolean(apiKey());
  return {
    curl: `curl ${needsKey ? `-H "Authorization: Bearer $GOPUSH_API_KEY" \\\n  ` : ""}${payload.startsWith("@") ? "--data-raw" : "-d"} ${quoted(payload)} \\\n  ${quoted(url)}`,
    "Node.js": `${install}
// Save as push.mjs
import { Gopush } from "gopush/server";

const gopush = new Gopush({
  url: ${string(node.backends)},${needsKey ? "\n  apiKey: process.env.GOPUSH_API_KEY," : ""}
});
const data = ${value(payload)};
console.log(await gopush.push(${string(key)}, data${expire === "" ? "" : `, { expire: ${expire} }`}));`,
    Go: `package main

import (
	"context"
	"fmt"
	"log"${needsKey ? `\n	"os"` : ""}${expire > 0 ? `\n	"time"` : ""}

	"gopush/client"
)

func main() {
	backend, err := client.NewPublisher(client.PublisherConfig{
		Addr: ${string(node.backends)},${needsKey ? `\n		APIKey: os.Getenv("GOPUSH_API_KEY"),` : ""}
	})
	if err != nil {
		log.Fatal(err)
	}
	receipt, err := backend.Push(context.Background(), ${string(key)},
		${goBytes(payload)}${expire === "" ? "" : `, client.Expire(${expire > 0 ? `${expire}*time.Second` : "client.LiveOnly"})`})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(receipt.ID)
}`,
    Python: needsKey ? `import os
from urllib.request import Request, urlopen

urlopen(Request(${string(url)},
                data=${string(payload)}.encode(),
                headers={"X-API-Key": os.environ["GOPUSH_API_KEY"]}))` : `from urllib.request import urlopen

urlopen(${string(url)},
        data=${string(payload)}.encode())`,
    ...node.isPublic ? {} : {"redis-cli": `redis-cli ${location.hostname === "127.0.0.1" ? "" : `-h ${location.hostname} `}-p ${port}${secured ? " --tls" : ""}${needsKey ? ` --user backend --pass "$GOPUSH_API_KEY"` : ""} ` +
      (seconds === 0 ? `PUBLISH ${quoted(key)} ${quoted(payload)}` : `XADD ${quoted(key)} ${seconds ? `EXPIRE ${Math.ceil(seconds)} ` : ""}'*' msg ${quoted(payload)}`)},
  };
}

// starting returns the samples that a new user needs first: the two elements, and a Comet client.
export function starting({key}) {
  const clients = node.clients ?? new URL("http://HOST:6969");
  const setup = `<!-- The node needs the settings that "gopush init" writes. -->`;
  const channels = string([key]).replaceAll(">", "\\u003e"); // A key must not end the comment.
  return {
    "Live page": `${setup}
<!-- Your backend signs TOKEN, a JWT with sub, iat, exp and -->
<!-- "channels": ${channels}. A push makes the page refresh. -->
<!-- Your app serves a copy of ${new URL("live-recorder.js", clients)}. -->
<script src="/static/live-recorder.js" data-import="${new URL("live.js", clients)}"></script>
<gopush-live id="live-page" token="TOKEN">
  … whatever your layout renders today …
</gopush-live>`,
    Bell: `${setup}
<!-- Your route /live-token returns a JWT with sub, iat and exp. -->
<!-- To notify the user 42, enter the key inbox:#42 above. -->
<script type="module" src="${new URL("gopush.js", clients)}"></script>
<gopush-inbox token-url="/live-token"></gopush-inbox>`,
    "Comet client": (node.needsToken ? tokenNote(node.isPublic ? "//" : "#", key) : "") + (node.isPublic ? cometOverWebSocket(key) : cometOverTCP(key, clients)),
  };
}

// cometOverTCP returns a shell command that subscribes with the subscriber protocol.
function cometOverTCP(key, clients) {
  const words = ["sub", key, "300"].flatMap(word => [`$${new TextEncoder().encode(word).length}`, word]).map(quoted);
  const command = node.needsToken ? `'*4' ${words.join(" ")} "\\$\${#token}" "$token"` : `'*3' ${words.join(" ")}`;
  const connect = clients.protocol === "https:" ? `openssl s_client -quiet -connect ${clients.hostname}:${clients.port || 443}`
    : `nc ${clients.hostname.replace(/[[\]]/g, "")} ${clients.port || 80}`;
  return `# This sends "sub KEY HEARTBEAT" over TCP, and prints each message.
# Type h and Enter for a heartbeat, at least every 300 seconds.
${node.needsToken ? 'token="TOKEN"\n' : ""}{ printf '%s\\r\\n' ${command}; cat; } |
  ${connect}`;
}

// cometOverWebSocket is for a node behind a proxy, which may not forward plain TCP.
function cometOverWebSocket(key) {
  const url = `${node.subscriberSocket}?key=${encodeURIComponent(key)}&heartbeat=30${node.needsToken ? "&token=TOKEN" : ""}`;
  return `const socket = new WebSocket(${string(url)});
socket.onmessage = ({ data }) => console.log(data);
setInterval(() => socket.send("h"), 30_000); // This is the heartbeat.`;
}

// tokenNote returns a comment that says how to get a token for key. Its lines begin with sign.
function tokenNote(sign, key) {
  return `${sign} TOKEN comes from your backend:\n${sign} curl -X POST ${apiKey() ? `-H "X-API-Key: $GOPUSH_API_KEY" ` : ""}${quoted(`${node.backends}/v1/keys/${encodeURIComponent(key)}/tokens`)}\n`;
}

// listening returns the samples for apps.
export function listening({key}) {
  const clients = node.clients ?? new URL("http://HOST:6969"), tls = clients.protocol === "https:", host = `${clients.hostname}:${clients.port || (tls ? 443 : 80)}`;
  const socket = `${tls ? "wss" : "ws"}://${host}/connection/websocket`, token = node.needsToken;
  const note = sign => token ? tokenNote(sign, key) : "";
  const emulator = /^(127\.|localhost|\[::1\])/.test(host) ? "// The Android emulator reaches this machine at 10.0.2.2.\n" : "";
  const serverSideNote = "A signed-in user's own key needs no subscription. Its messages arrive here.";
  const subscribe = `const gopush = connect({
  url: ${string(`${tls ? "https" : "http"}://${host}`)},${token ? `\n  keyToken: async () => "TOKEN",` : ""}
});
gopush.subscribe(${string(key)}, {
  onMessage: ({ data }) => console.log(data),
});`;
  return {
    Browser: `${install}
${note("//")}import { connect } from "gopush";

${subscribe}`,
    "Node.js": `${install}
// Save as listen.mjs
${note("//")}import { connect } from "gopush";

${subscribe}`,
    Flutter: `// flutter pub add centrifuge
${emulator}${note("//")}import "dart:convert";
import "package:centrifuge/centrifuge.dart" as cf;

Future<void> listen() async {
  final client = cf.createClient(${template(socket)}, cf.ClientConfig());
  // ${serverSideNote}
  client.publication.listen((event) => print(utf8.decode(event.data)));
  final messages = client.newSubscription(${template(key)}${token ? `, cf.SubscriptionConfig(token: "TOKEN")` : ""});
  messages.publication.listen((event) => print(utf8.decode(event.data)));
  await messages.subscribe();
  await client.connect();
}`,
    Swift: `// Keep the Listener in a property, because the SDK holds it only weakly.
${note("//")}import SwiftCentrifuge

final class Listener: CentrifugeClientDelegate, CentrifugeSubscriptionDelegate {
    private var client: CentrifugeClient!

    func listen() throws {
        client = CentrifugeClient(endpoint: ${string(socket)}, config: CentrifugeClientConfig(), delegate: self)
        let messages = try client.newSubscription(channel: ${string(key)}, delegate: self${token ? `, config: CentrifugeSubscriptionConfig(token: "TOKEN")` : ""})
        messages.subscribe()
        client.connect()
    }

    func onPublication(_ sub: CentrifugeSubscription, _ event: CentrifugePublicationEvent) {
        print(String(decoding: event.data, as: UTF8.self))
    }

    // ${serverSideNote}
    func onPublication(_ client: CentrifugeClient, _ event: CentrifugeServerPublicationEvent) {
        print(String(decoding: event.data, as: UTF8.self))
    }
}`,
    Kotlin: `// io.github.centrifugal:centrifuge-java
${emulator}${note("//")}import io.github.centrifugal.centrifuge.*

fun listen() {
    val client = Client(${template(socket)}, Options(), object : EventListener() {
        // ${serverSideNote}
        override fun onPublication(client: Client, event: ServerPublicationEvent) = println(String(event.data))
    })
    val messages = client.newSubscription(${template(key)}, ${token ? `SubscriptionOptions().apply { token = "TOKEN" }, ` : ""}object : SubscriptionEventListener() {
        override fun onPublication(sub: Subscription, event: PublicationEvent) = println(String(event.data))
    })
    messages.subscribe()
    client.connect()
}`,
    Go: `package main

import (
	"context"
	"fmt"
	"log"

	"gopush/client"
)

func main() {
	err := client.Subscribe(context.Background(), client.Config{
		Addr:  ${string(node.isPublic ? node.subscriberSocket : `${tls ? "tls" : "tcp"}://${host}`)},
		Key:   ${string(key)},${token ? `\n		Token: "TOKEN",` : ""}
		After: "0", // from the oldest message that is stored
	}, func(m client.Message) error {
		fmt.Println(m.ID, string(m.Payload))
		return nil
	})
	log.Fatal(err)
}`,
    curl: `# From the oldest message that is stored, then live
${note("#")}curl -N ${token ? "-H 'Authorization: Bearer TOKEN' " : ""}${quoted(`${tls ? "https" : "http"}://${host}/v1/sub/${encodeURIComponent(key)}?after=0`)}`,
  };
}
