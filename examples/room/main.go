// Room is a live auction with comments, a price, bids and a simulated crowd. It starts its own
// node. Run it with "make room". The guide docs/start/live-room.md explains it.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"gopush/examples/lib"
	"gopush/examples/lib/node"
	"gopush/sdk/js"
)

//go:embed gopush.toml
var nodeSettings []byte

//go:embed public
var files embed.FS

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	// A real app has a copy of this script among its static files.
	sdk, ok := js.Bell()
	if !ok {
		return errors.New(`the JavaScript SDK is not built; install Node.js 26 or later, and run "make room"`)
	}

	crowdSize, err := strconv.Atoi(cmp.Or(os.Getenv("CROWD"), "300"))
	if err != nil || crowdSize < 1 {
		return fmt.Errorf("the environment variable CROWD is %q, but must be a whole number of at least 1", os.Getenv("CROWD"))
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()

	listener, err := net.Listen("tcp", "127.0.0.1:"+cmp.Or(os.Getenv("PORT"), "3000"))
	if err != nil {
		return fmt.Errorf("%w; set the environment variable PORT to a free port", err)
	}
	url, hookSecret := "http://"+listener.Addr().String(), rand.Text()

	n, err := node.Start(nodeSettings, "GOPUSH_HOOKS_PUBLISH="+url+"/hooks/publish", "GOPUSH_HOOKS_SECRET="+hookSecret)
	if err != nil {
		return err
	}
	defer n.Close()

	a, err := newAuction(n.PublisherConfig(), newDatabase())
	if err != nil {
		return err
	}
	a.startJobs(ctx)

	mux := http.NewServeMux()
	a.addRoutes(mux, "http://"+n.Public, hookSecret)
	mux.Handle("GET /public/", http.FileServerFS(files))
	mux.Handle("GET /lib/", lib.Handler())
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, files, "public/index.html")
	})
	mux.HandleFunc("GET /gopush.js", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/javascript")
		w.Write(sdk)
	})
	mux.Handle("POST /demo", &demo{node: n, startCrowd: func() context.CancelFunc {
		ctx, cancel := context.WithCancel(ctx)
		startCrowd(ctx, a, n.Public, crowdSize)
		return cancel
	}})
	server := &http.Server{Handler: http.NewCrossOriginProtection().Handler(mux), ReadHeaderTimeout: time.Minute}
	context.AfterFunc(ctx, func() { server.Close() })

	fmt.Printf("The console of the node is at http://%s/\n", n.Admin)
	fmt.Printf("The auction is at %s/\n", url)
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
