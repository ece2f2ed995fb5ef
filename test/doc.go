// Package test is the parent of the end-to-end tests. They run the built binary and connect to it
// with real clients over real sockets. Each subject is a package, and all of them use
// gopush/internal/testkit to start nodes.
//
//	access   API keys, tokens, TLS, CORS and proxies
//	admin    status, metrics, alerts, logs and "gopush why"
//	apps     users, namespaces, presence, events, hooks, the server API, receipts and wake-ups
//	backends the OpenAPI description, and the JavaScript package's entry for backends
//	browser  the console, and everything else that needs a browser
//	clients  the subscriber protocol, HTTP streams, Centrifuge and the Go package
//	cluster  several nodes: membership, outages and rolling restarts
//	compat   gopush-cluster, and the data of earlier releases
//	contract every promise of the manual, on every path by which a client gets or stores data
//	deploy   the Compose file and the Helm chart
//	docs     the manual's examples, the demos and the packages
//	limits   invalid input, slow and hostile clients, and overload
//	links    each client on a slow link, on an idle one, and on one that breaks
//	node     pushing, the commands, start and stop, durability and backups
//	packages the files of a release, in a virtual machine
//	postgres PostgreSQL as the store and the registry, and the outbox
//	pusher   Pusher's protocol, frame by frame
//	redis    Redis commands, libraries and tools
//	streams  Durable Streams: the conformance suite, live readers, access and limits
//
// The folder proof checks the guarantees under injected faults, and simulation does so in simulated
// time. The folder repository checks the rules for imports, comments and the manual's links. The
// command mutation measures whether the tests notice a missing condition in the product.
package test
