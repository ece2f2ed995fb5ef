// Board is a small team board whose pages stay up to date with the element <gopush-live>. It starts
// its own node, which its users can stop and start. Run it with "make board".
package main

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"gopush/examples/lib/node"
)

//go:embed gopush.toml
var nodeSettings []byte

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	exportTime := flag.Duration("export", 20*time.Second, "how long an export takes")
	flag.Parse()
	if *exportTime < time.Second {
		return fmt.Errorf("-export is %v, but must be at least 1s", *exportTime)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()

	listener, err := net.Listen("tcp", "127.0.0.1:"+cmp.Or(os.Getenv("PORT"), "3000"))
	if err != nil {
		return fmt.Errorf("%w; set the environment variable PORT to a free port", err)
	}

	n, err := node.Start(nodeSettings)
	if err != nil {
		return err
	}
	defer n.Close()

	handler, err := newHandler(n, *exportTime)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	context.AfterFunc(ctx, func() { server.Close() })

	fmt.Printf("The console of the node is at http://%s/\n", n.Admin)
	fmt.Printf("The board is at http://%s/\n", listener.Addr())
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
