// Package proof checks the guarantees of gopush while faults are injected. A run has a topology
// (the nodes and the servers they need), a load, and a schedule of faults. The load consists of
// simulated subscribers and pushers, in every protocol.
//
//	pushers ──> nodes ──> subscribers
//	   │          ^          │
//	   │        faults       │
//	   └──────> Ledger <─────┘
//
// Every push, acknowledgement, delivery and gap notice is recorded. When all faults are healed and
// all subscribers have reconnected, the records are checked against docs/reference/guarantees.md.
//
// The same Config and seed produce the same keys, subscribers, pushers and fault schedule. The
// actual order of events still depends on the machine.
//
// The page docs/internals/reliability.md has the results, and says how to start the runs.
//
// # Checks
//
//   - Every acknowledged message is in the store, and every client that resumes receives all stored
//     messages.
//   - No client receives a message ID twice. A push with an idempotency key is stored once, however
//     often it is sent.
//   - Each client receives increasing IDs. A push that starts after another push was acknowledged
//     gets a higher ID.
//   - A client gets a gap notice for every message that it missed, and no gap notice without a
//     cause.
//   - Of the messages that replace or edit each other, only the newest stays in the store. A client
//     may miss the others, and that is no cause for a gap notice.
//   - After the last fault, each client receives new messages over its existing connection.
//   - No client gets a reply that would make it stop reconnecting.
//   - Every acknowledged push with wake_after is covered by an event that names the user who did
//     not acknowledge it. No such event has two IDs, and none names a user who acknowledged in
//     time. The runs with many keys, with lost data and for the end of access leave this check out.
//   - A Pusher client with wsPath gets each event at least once and in order, or a gap event. Only
//     a new connection may repeat events. A client with the snippet gets no event twice.
//   - Each acknowledged append to a stream is stored once, in one piece, and after the appends that
//     were acknowledged before it began. A refused append is not stored. Each reader gets exactly
//     the stored content, and then the end.
//
// The checker itself is tested, too. The tests whose names end with "Caught" run builds that
// violate a guarantee on purpose. Those that begin with "TestCheckerFindsKnown" run released
// versions, and expect the checker to find their bugs.
//
// A report counts a push as refused if a node answered an attempt with an error that guarantees
// that nothing was stored. It counts the push as unknown if an attempt ended without that
// guarantee, as nearly all errors of the gopush-cluster-compatible API do. An attempt that could
// not connect counts as neither.
//
// # Faults
//
//   - Nodes, Redis and the registry are killed, frozen or restarted.
//   - The primary and the standby of PostgreSQL are killed or frozen, the primary is shut down, and
//     the standby is promoted.
//   - A proxy closes the connections between one node and the store, or holds back the store's
//     replies, for up to 20 seconds.
//   - The links between nodes, clients, pushers, the store and the registry are cut in one or both
//     directions, lose packets, are reset, or are delayed. A firewall cuts a node off by dropping
//     its packets, or by rejecting them with resets or ICMP errors. See package lab.
//   - Inside a node, the disk returns errors, fills up, slows down or hangs, the power fails, the
//     clock changes, and the file descriptors run out. These runs and those with many keys need a
//     special build, so -proof.binary skips them.
//   - The store loses data, as described below.
//
// # Clients
//
// The runs use these clients:
//
//   - Subscriber protocol: TCP clients, WebSocket clients and the Go package.
//   - Redis: clients that use SUBSCRIBE, XREAD or XREADGROUP.
//   - Centrifuge over WebSocket: JSON and protobuf clients. Each encoding is tested with a
//     client-side subscription, a client-side subscription with getState, and a subscription from
//     the connection token. These clients track their positions as centrifuge-js 5.8 does.
//   - Server-Sent Events: an EventSource client that, like Firefox, remembers an event's ID only if
//     the event has data.
//   - Pusher: clients that behave like pusher-js, on public and private channels of an app with
//     resume. Half of them set wsPath and answer pings, and the others resume from IDs as the
//     snippet in the manual does.
//   - Durable Streams: readers that use catch-up requests, long polls or Server-Sent Events, on
//     JSON, text and binary streams.
//
// The Centrifuge, EventSource, Pusher and stream clients are written for this test, and share no
// protocol code with gopush.
//
// During a run, clients stop reading, disconnect in different ways, and resume at any node. Some
// Centrifuge and EventSource clients have slow links, and some subscribe to a second key on the
// same connection. Publishers use HTTP and Redis commands, and retry pushes that were not
// acknowledged. The Pusher channels get their events from Pusher's signed API and from /v1/push,
// and one channel is trimmed all the time.
//
// In every run of TestProof, further backends push with the Go SDK, which has the addresses of all
// nodes. Twelve callers use one Publisher at the same moments, so that their pushes share requests.
// Some leave the idempotency keys and the retries to the SDK, some bring their own idempotency
// keys, and some turn the retries off. The outcome of a call is checked like that of any other
// attempt, so a message must not be stored if the SDK reports a refusal. A run fails if no request
// was shared. The Publisher has the test's HTTP client, which can reach the nodes of a lab.
//
// Two streams are written at any time, each by two producers that send every request to a random
// node and repeat it until they get an answer. A producer also repeats old requests, and begins new
// epochs, after which a request of its former epoch must be refused. Each stream is then closed,
// and a further append must be refused.
//
// Pusher and streams are left out if -proof.binary is older than 0.4.0. Publishers replace
// messages from 0.5.0 on, and also edit them from 0.6.0 on, except in the runs that lose data.
//
// # Gap notices
//
// A Centrifuge client gets "recovered: false" as its gap notice, or error 112 (unrecoverable
// position) if it has a getState callback. An EventSource client gets the event "gap". These
// notices do not name the missing messages. The checker therefore accepts a notice for a missed
// message only if the notice arrived after the push of that message started, and before any later
// message.
//
// # Scenarios
//
// A random load rarely produces certain sequences of events, so all runs except those for the end
// of access also play scripted scenarios. A scenario uses a new key, and one client of each kind
// that can receive gap notices.
//
//   - Empty key: Clients subscribe to an empty key and go offline. Messages are pushed, and then
//     none, some or all of the messages are removed.
//   - Trim during a catch-up: Clients stop reading at the start of a backlog that is larger than
//     the socket buffers. More messages are pushed, and nearly all messages are removed.
//   - Second gap: The steps are the same, but some messages are already missing when the clients
//     resume, so the removal causes a second gap.
//   - Slow link: Messages are pushed and removed while clients catch up at 2 MiB/s.
//
// "make test-all" plays each scenario once, on a node without faults. It also restores a backup
// while clients are offline, once with a backup that contains their key and once with a backup that
// does not.
//
// # Runs with many keys
//
// The runs named "many keys" use 4,000 additional keys, and add a network delay between the nodes
// and Redis. They use a special build in which a node caches at most 256 keys that have no
// subscribers, so the nodes constantly evict keys and load them again. Publishers push to these
// keys through all nodes, often to the same key at the same time, and retry old pushes with their
// idempotency keys. Of these keys, 78 have a client, which is offline most of the time. At the end,
// every key is read from the store and compared with the acknowledged pushes.
//
//   - "many keys, one Redis" has one Redis server, and a round trip of 5 ms.
//   - "many keys, Sentinel" has a master, a replica and three Sentinels, with failovers, and a
//     round trip of 2 ms.
//   - "many keys, Redis Cluster" has three shards with one replica each, with failovers, and a
//     round trip of 1 ms.
//   - "many keys, two versions" has one Redis server, and a round trip of 1 ms.
//
// # Runs with long faults
//
// In the runs "long faults", each fault lasts about a minute, and so outlasts the nodes' timeouts
// and their memory of recent appends. These runs also have quiet keys, which get only two pushes.
// Most of their subscribers are offline at the second push, and resume when the load has ended.
// They must then get the message without another push.
//
// # Runs with PostgreSQL
//
// In these runs, three nodes use PostgreSQL as their store and as their registry. The database has
// a primary and a streaming standby, and postgres.url names both. In a failover, the test kills the
// primary, promotes the standby, and rebuilds the former primary as the new standby.
//
// The run "postgres with failovers" has a synchronous standby, and must lose nothing. A promoted
// server confirms no commit until its new standby is connected. Faults of the nodes overlap those
// of the database. The next fault of the database waits until two nodes have committed, because a
// failover that no node can confirm causes gap notices; see
// docs/operate/postgres.md#how-nodes-detect-a-loss. A failover follows one of these
// events:
//
//   - The primary is killed or frozen.
//   - The standby is killed, so that the primary has commits that the standby never receives.
//   - The standby is killed and the primary is restarted, which makes those commits visible before
//     they are lost.
//
// Some publishers of this run call gopush.push in transactions, and roll some of them back. The
// checker expects each committed message once, after the messages that were committed earlier for
// its key. It expects no message of a transaction that was rolled back.
//
// # Runs with overlapping nodes
//
// In the runs named "overlap", two nodes without a cluster share Redis or PostgreSQL, as during a
// deploy. Both get clients, stored pushes and unstored pushes. One fault at a time kills or freezes
// the store, cuts a node from it, or restarts a node, which makes that node the newer instance.
//
// # Runs that lose data
//
// In "restores from backups", the embedded store is replaced by an earlier backup. In the runs
// named "lost data", the store of three nodes has one of these faults. Such a run fails unless
// the checker finds lost messages.
//
//   - PostgreSQL fails over to an asynchronous standby that was stopped for up to four seconds.
//   - Redis restarts without its data.
//   - Redis restarts with an earlier copy of its files. In one run, the nodes are down meanwhile.
//
// The runs with a Redis Cluster or a Sentinel "that does not wait" have the same checks. Their
// failovers may lose the messages that are pushed during the fault.
//
// No client may miss a message without a gap notice. Each stream has one writer, which is either a
// producer that sends lost appends again, or a writer without producer headers. Every reader must
// get the stream without a hole. If it lacks the end, it must get the reason "abandoned", or the
// status 404 or 410.
//
// # Runs with takeovers
//
// In the runs named "takeovers", three nodes use one Redis server or one PostgreSQL server as their
// store and their registry. The store keeps running, and there is one fault at a time. So the
// report of a run can say during which kind of fault each push was refused.
//
//   - A node is away: It is killed, frozen, restarted, or cut off from the other nodes and the
//     store. The ring may change any number of times.
//   - A node is half connected for 4 to 10 seconds: Packets are dropped in one direction, between
//     nodes or between a node and the store. Or a firewall resets the links in one direction, and
//     refuses new ones. The ring may change once, because the node's keys may leave.
//   - A node looks as if it had crashed for 4 to 10 seconds: A firewall resets and refuses all its
//     links in both directions. The ring may change twice, because the other nodes may guess
//     wrongly and correct that.
//   - A node flaps for 10 to 15 seconds: It is killed and restarted again and again, or one of the
//     faults of its links is switched on and off about once a second. The ring may change three
//     times, because the node's keys may leave, return once, and leave again.
//
// Such a fault begins when every node has three nodes in its ring. The checker reads
// gopush_cluster_ring_changes_total of each node then, and again before it heals the fault.
//
// # Runs with two versions
//
// In the runs with "two versions" in their names, one of three nodes runs the last release. All but
// "many keys, two versions" use the store as their registry, and "two versions, postgres" has the
// failovers of "postgres with failovers". These runs do not check the end of access.
//
// # Runs for the end of access
//
// The runs named "end of access" use the embedded store, Redis with the store or etcd as the
// registry, or PostgreSQL with a synchronous standby. Each node owns one room, which gets messages
// with wake_after all the time. A subscribe hook admits the members of the rooms, and takes up to
// 100 ms to answer. Each member has a browser, and a phone for each of APNs, FCM and Expo. Mocks of
// the four services receive their notifications.
//
// A run has many rounds. In each round, six users join: an online and an offline user for each of
// these endings:
//
//   - Ban: The backend sends DELETE /v1/users/USER/tokens. The hook still admits the user.
//   - Removal: The backend sends POST /api/unsubscribe, and then DELETE
//     /v1/keys/KEY/receipts?user=USER. The hook refuses the user.
//   - Erasure: The backend sends DELETE /v1/users/USER. The hook still admits the user.
//
// Each ending also applies to an online user of three further rooms: a Pusher presence channel
// whose clients do not sign in, a private channel whose clients do, and a stream that is read in
// all three ways. These users have clients at every node. The backend stops signing for a Pusher
// user before each ending, and the clients try their old signatures again. In the runs named
// "firewalls", the faults cut a node off from the other nodes and the store.
//
// A round has these steps:
//
//  1. Each user gets a position and a Web Push subscription. An online user also connects nine
//     clients to every node: Centrifuge with JSON and with protobuf, Server-Sent Events, JSON
//     lines, the subscriber protocol over TCP and WebSocket, SUBSCRIBE, XREAD and XREADGROUP.
//  2. The round waits until every client has received a message, and every offline user a
//     notification on each device.
//  3. Then the next fault begins, and the backend ends the users' access. It begins at once, or
//     when the fault has lasted for two session timeouts. A third of the clients reconnect at the
//     same moment. The backend repeats each request until the answer has the status 200, and
//     neither "missing" nor "error".
//  4. For another 25 seconds, or until the run ends, the users keep their connections open. With
//     their old tokens, they also reconnect, read, acknowledge, and register their devices.
//
// A message counts as later if its push began after the backend had the successful answer. Any
// delivery of such a message to the user is a violation. So is a notification for it, and
// an event that has it as its "message" and names the user.
//
// Each room also has two residents, who never lose their access. A run fails unless it has
// completed a round, and unless the residents have got messages, wake-ups and notifications after
// the last ending. A node withholds messages if a resident's client stays subscribed but gets
// nothing during 24 checks, which are at least half a second apart. A check counts only if the node
// answers /readyz, and the room has a new acknowledged message. So a frozen node, an outage of the
// whole store or a slow machine causes no false alarm.
//
// "make test-all" makes one such round for each of three faults: a frozen node, and a node without
// its store on Redis and on PostgreSQL.
package proof
