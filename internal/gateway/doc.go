// Package gateway has the connections of clients. It accepts them, finds out which protocol they speak, subscribes them, and writes pushed messages to them.
//
//	accept ─> loop ─> match ─┬─> Protocol.Read ─> Step ─┬─ Join: token, key ─> channel.Subscribe ─> what was missed
//	                         │                          ├─ Push ─> Keys.Start ─> answer
//	                         │                          └─ Work, Wait ─> answer
//	                         └─> net/http, with the socket and the bytes that were read ─> perhaps back to a loop: GET /sub, GET /v1/sub/KEY
//	channel.Post ─> inbox of the loop ─> walk through the subscribers of the key ─> one write per connection
//
// Bytes come in by socketReady (engine_epoll_linux.go) or gotNet (engine_net.go). Package node says who serves what: node/protocols.go.
// To follow a pushed message, read Post and drain (loop.go), enqueue, walk and deliver (fanout.go), and send (batch.go). For a request, read session (input.go),
// match (match.go), requests (requests.go) and subscribe (subscribe.go).
//
// It promises:
//
//   - A connection gets the messages of a key in the order of their IDs, each at most once. If it resumes, it gets all that are stored.
//   - A slow, silent or hostile client uses a limited number of bytes and delays no other one.
//   - A connection belongs to one loop for life. Only the goroutine that holds the loop's lock touches it.
//
// The package does not know stores, clusters or credentials: a function that it is given checks tokens. What requests and messages look like is for the
// packages below protocol.
//
// # Words
//
//	loop    an event loop with its connections
//	group   the connections of one loop that subscribe to one key
//	walk    the delivery of some messages to a group, connection by connection
//	batch   what a loop is about to send to several sockets
//	pool    goroutines for work that may block: reads from the store, checks of tokens
//
// # A connection ends
//
// A send may fail, and others close connections too, while much else is in progress for them. So a closed connection is only marked: nothing more is sent to
// it or read of it. The loop forgets it when its turn ends, when nothing is in progress for any. A publisher that does a part of a loop's work ends in the same way.
//
// # Event loops
//
// An idle connection has no goroutine, buffer or timer. A loop has one read buffer. A connection keeps input only while a command is incomplete, and
// has an output queue only while its socket does not take everything. The number of loops begins at half of the processor cores: with more, fewer
// messages are sent together. The loops share one listening socket for each address, so that a second process cannot listen there unnoticed. A new
// connection goes to the loop with the fewest. With engine = net, and on other systems than Linux, a goroutine reads each connection and posts the
// bytes to its loop; session code is the same.
//
// A loop waits for its epoll descriptor in Go's own poller: half the context switches of a thread that blocks in epoll_wait, and 5 to 25 % less CPU
// time. System calls that never wait are raw: if the Go scheduler is notified of them, it takes the processor from a loop that is about to return,
// and wakes a thread to use it (15 % of a push to one subscriber).
//
// A goroutine that publishes puts the message into the inbox of the loop, and then tries to get the loop's lock. If it gets it, it delivers the
// messages itself, so that a single push wakes no thread: 30 % less CPU time and latency. If not, the holder of the lock looks into the inbox again
// after it has unlocked. For more than a few subscribers the loop does the work. An inbox is limited in bytes: HTTP publishers wait, and a loop
// stops reading from connections that publish.
//
// # Sending
//
// Messages of a walk are encoded once for each format, in one buffer, and each connection gets its part in one write. Messages that arrive during a
// walk are sent together in the next one. So with a low load, a message leaves immediately, and with a high load, single writes contain more. A walk
// through many subscribers is interrupted for other connections. It follows the order in memory: a group is a set of bits.
//
// After a walk of 1 ms or more, a group rests for an eighth of that time, at most 5 ms: messages that clients push in answer to one that has just
// arrived everywhere then leave together. With 8 messages in progress, one write contains nearly all of them instead of half.
//
// All writes of a turn are a batch of at most 512. With io_uring, they need one system call, otherwise one sendto each. Sends never wait, so each
// has ended when the call returns: no buffer has to live longer, and nothing is ever cancelled. A second message for a connection is copied behind the first,
// if it is not large. A send took 0.8 to 0.9 times as long as send() in C,
// and a sendto from Go 1.0 to 1.1 times.
//
// # Requests
//
// Requests of a connection begin, and are answered, in their order. Pushes run at the same time. Work for the pool waits for earlier pushes and
// delays later requests, only on its own connection. A connection is not read while it has 1,024 pushes or 256 KiB of requests in progress, or, unless it
// subscribes, does not read its answers. A turn begins at most 256 pushes, and one more request, so that a few bytes that ask for much delay nobody. Requests in
// progress are applied even if the client disconnects or the node stops.
//
// Plain pushes over HTTP have a protocol of their own, because net/http alone needs more time than push and delivery together. The request has to be in the
// strictest form of HTTP/1.1 (package wire/http1), and the caller must be allowed to push. Everything else, also what would be refused, goes to
// net/http unchanged, after the answers to earlier requests, and so does the rest of the connection. So one place words errors, and no request can
// be read in two ways. Tests compare both byte for byte.
//
// A read that waits for messages subscribes like other clients, without goroutine or timer. After its reply it stays subscribed for 10 s, so that the
// next call, which readers usually make, does not ask the store.
//
// Links of other nodes and net/rpc on admin listeners are hijacked, as by http.Hijacker: the package that serves them gets the socket
// and the bytes that were read, has goroutines of its own, and closes the connection.
//
// # Subscriptions
//
// A connection may have several subscriptions, each with its token, position and encoding. The first is part of the connection, since most have no other.
// All subscriptions with the same encoding share the bytes of a message. An encoding with a prefix has some bytes of the connection's own before each message.
//
// # Resume
//
// A subscriber that resumes is in its group first and then reads pages from the store (package channel, "Resume"). New messages wait meanwhile, up
// to 256 messages or 256 KiB. Above that, the oldest are dropped: stored ones will be read from the store, unstored ones are counted as lost. Pages
// and waiting messages are merged by ID.
//
// Every gap is reported to the protocol. A protocol that can report gaps only in the answer to a
// subscription gets the first page before that answer (firstpage.go).
//
// Each subscription of a connection resumes for itself. They take turns, a page each, while the connection's other keys stay live: what is read ahead and what
// waits is limited for all of them together.
//
// # Admission
//
// Many clients that connect at once join as fast as the node can serve them, without delaying those that are connected. A loop accepts 16
// connections per turn. Handshakes, token checks and catch-up reads are counted. Above max_joining, new connections to public listeners wait before
// anything is done for them. Their addresses take turns, and one with little in progress does not wait for one with much. Results are processed after
// the live messages of a turn, about 64 KiB per turn. If the wait would be longer than joining_wait, at the rate of the last moments, the node rejects
// new clients with a random retry time. Connections that send nothing do not count: they would keep others out.
//
// # Tokens
//
// A subscription ends when its token expires. With a good token, a connection gets a pass, which says when the token has to be checked again: after half
// of its lifetime, and at its end. Package auth says what counts as a use. The timing wheel has a second time for each connection for that, so there is no
// timer and no list of tokens. At most 16 checks of a loop run at a time. While the store does not answer, nobody is disconnected. The client gets -a, or
// an error as the reply to a Redis command that waits. A Redis subscriber is disconnected without a word, as by Redis itself: some client libraries
// crash on an error that answers no command. A connection with a token uses 24 bytes more, for the rest of the hash.
//
// # Memory
//
// The memory use of a connection is its waiting output, partial input, requests in progress and pages that it resumes from, as allocated; frames
// that several connections wait for count once. If the sum is above max_memory_bytes, the connections that use most are closed, on whichever loop,
// and none while another one uses a quarter more. Only connections that use some memory are in the list, in classes, so that the largest is found
// immediately. Each loop publishes its sum and its highest class once per turn.
//
// Resumes leave a quarter of the memory free and wait for it before they read a page. If none gets any for 5 s, the largest connections are closed.
// Replies of reading commands and pages may use a quarter while they are read (pages.go). If the store is in the process, twice as many commands read at once as there
// are processors. Bodies of requests in net/http have another quarter on top, twice their length each. The process uses at most twice the limit,
// since the garbage collector leaves as much garbage as there is memory in use, plus idle connections, caches of the store, and inboxes (8 MiB of
// payload per loop).
//
// # Draining
//
// One goroutine paces all loops: it allows a few disconnects at a time, waits until the loops have used them, then waits again. A pause that was too
// long is not made up for, and the pace is a tenth below the limit, so that no second has more than drain_rate, also when some are delayed on the
// way. If drain_timeout would not suffice, it counts who is left and goes faster. A subscriber first gets what is on its way, then the retry time.
// In a cluster that is immediate, since the pace is what the other nodes can take. A single node names the time when it will run again, the same for
// all, so that clients return at the pace at which they left.
//
// # Slow clients
//
// Above max_pending_bytes or max_pending_messages, slow_consumers decides. An empty queue accepts any single message. With the policy latest, the
// newest unstored message of a key waits next to the queue, not in it, and is encoded when it is sent: nothing is ever removed from a queue, of
// which a part may be written or encrypted. Policies apply from the moment when a socket has taken less than it was given. If a stored message does
// not fit, the subscriber switches to catch-up, which is a resume from its last message. Subscribers to patterns are closed.
//
// # TLS
//
// crypto/tls runs between socket and session, without a goroutine. It reads the ciphertext that the loop has read. When that is used up, its
// connection returns a temporary net.Error, which crypto/tls forgets, so that the next read continues, also within a record. Output is encrypted
// into a buffer of the loop and leaves with the batch; pending output is ciphertext. A turn decrypts at most 16 KiB per connection. An idle
// connection has no buffers: those of crypto/tls are released through their private names (release.go).
//
// Only a handshake cannot be interrupted. It has a goroutine, at most 4,096 at a time, from when the client's first record is complete, so clients
// that send nothing cost none. As many handshakes calculate at once as there are processors, so that they do not delay the loops.
//
// # Size of an idle connection
//
// An idle connection with a key of its own uses at most 271 bytes of heap (connection 104, group, channel, key, map entry), and at most 500 bytes of
// the process. size_test.go and million_bench_test.go hold these limits. Connections are in slabs, found by index; the lowest free index is used
// first, and empty parts of a slab are released. Keys are found by a seeded 64-bit hash, because they come from untrusted clients, and because a map
// keyed by string would cost more than the connection. The node returns memory to the system within 10 s of a burst of connections.
package gateway
