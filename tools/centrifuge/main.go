// Command centrifuge provides two programs for tests. "centrifuge serve" is a server built on the
// Centrifuge library, with which gopush is compared. "centrifuge client" is a client that uses the
// Centrifuge Go SDK.
//
//	test ── POST /push/KEY ──> serve ── Centrifuge protocol ──> client ── JSON lines ──> test
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
)

const usage = `usage: centrifuge serve [flags]
       centrifuge client json|protobuf

  serve   print "public ADDRESS" and serve /connection/websocket, http_stream and sse, /emulation, and POST /push/KEY?expire=SECONDS
  client  do what standard input asks for, and print what happens: a JSON object a line each
`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "centrifuge:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 2 && args[0] == "client" {
		return runClient(args[1] == "protobuf")
	}
	if len(args) == 0 || args[0] != "serve" {
		fmt.Fprint(os.Stderr, usage)
		return errors.New("neither serve nor client")
	}
	flags := flag.NewFlagSet("centrifuge serve", flag.ExitOnError)
	var c config
	flags.StringVar(&c.addr, "addr", "127.0.0.1:0", "address to listen on")
	flags.StringVar(&c.redis, "redis", "", "address of the Redis server for the broker and the history; without it, they are in memory")
	flags.IntVar(&c.history, "history", maxStored, "number of pushed messages that a key keeps")
	flags.StringVar(&c.secret, "secret", "", "secret of the clients' tokens, HS256; without it, clients need none")
	flags.StringVar(&c.tlsCert, "tls-cert", "", `file with a certificate; with it, clients use TLS, and pushes go to the address that is printed as "admin ADDRESS"`)
	flags.StringVar(&c.tlsKey, "tls-key", "", "file with the private key of the certificate")
	flags.DurationVar(&c.writeDelay, "write-delay", 0, "time for which a client's messages are collected into one frame")
	flags.BoolVar(&c.compresses, "compression", false, "compress WebSocket messages")
	flags.BoolVar(&c.needsNoPongs, "no-pongs", false, "keep WebSocket clients that do not answer pings")
	if err := flags.Parse(args[1:]); err != nil {
		return err
	}
	return serve(c)
}
