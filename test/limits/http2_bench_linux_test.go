package limits

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

var (
	http2Subscribers = flag.Int("http2", 100, "measure the costs of this many subscribers over HTTP/2")
	http2Baseline    = flag.String("http2-baseline", "", "serve the baseline of that measurement at this address")
)

// TestHTTP2Costs prints the memory and CPU time of subscribers, and has no targets. The node
// and the baseline take turns, so that both meet the same load of the machine.
func TestHTTP2Costs(t *testing.T) {
	if *http2Baseline != "" {
		serveHTTP2Baseline(t, *http2Baseline)
	}
	testenv.Repetition(t)
	const rounds = 50
	payload, addr := `"`+strings.Repeat("x", 100)+`"`, testenv.FreeAddress(t)
	n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--max-memory-bytes", "2GiB")...)
	baseline := server.Launch(t, exec.Command(os.Args[0], "-test.run", t.Name(), "-http2-baseline", addr))
	testkit.Eventually(t, "the baseline listens", func() bool { return testkit.AcceptsConnections(addr) })

	resident := n.ResidentMemory()
	ours := subscribeInTwenties(t, n.Public[1])
	t.Logf("%d bytes of resident memory per idle subscriber", (n.ResidentMemory()-resident)/len(ours))
	theirs, pusher := subscribeInTwenties(t, addr), testkit.DialHTTP2(t, testkit.HTTP2Transport(), addr)
	ourStart, theirStart := processTime(t, n.Process), processTime(t, baseline)
	for range rounds {
		n.Push("k", payload, "?expire=0")
		var line string
		for _, s := range ours {
			for line = ""; !strings.Contains(line, payload); {
				line = s.Line()
			}
		}
		pusher.Do("POST", "/", line+"\n").Body.Close()
		for _, s := range theirs {
			s.ExpectLine(line)
		}
	}
	deliveries := time.Duration(rounds * len(ours))
	t.Logf("CPU time per delivery: gopush %v, net/http %v", (processTime(t, n.Process)-ourStart)/deliveries, (processTime(t, baseline)-theirStart)/deliveries)
}

func subscribeInTwenties(t *testing.T, addr string) (all []*testkit.HTTPStream) {
	for len(all) < *http2Subscribers {
		c := testkit.DialHTTP2(t, testkit.HTTP2Transport(), addr)
		for range 20 {
			all = append(all, c.Open("GET", "/v1/sub/k", ""))
		}
	}
	return all
}

// processTime returns the CPU time that p has used.
func processTime(t *testing.T, p *server.Process) time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	if err != nil {
		t.Fatal(err)
	}
	var user, system time.Duration
	if _, err := fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:15], " "), &user, &system); err != nil {
		t.Fatal(err)
	}
	return (user + system) * 10 * time.Millisecond
}

// serveHTTP2Baseline writes and flushes the body of each POST request to all GET requests, until
// the process is killed.
func serveHTTP2Baseline(t *testing.T, addr string) {
	var mu sync.Mutex
	var subscribers []chan []byte
	cert, key, _ := testkit.SelfSigned(t, t.TempDir())
	t.Fatal(http.ListenAndServeTLS(addr, cert, key, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		event, _ := io.ReadAll(r.Body)
		mu.Lock()
		if r.Method == http.MethodPost {
			defer mu.Unlock()
			for _, events := range subscribers {
				events <- event
			}
			return
		}
		events := make(chan []byte, 1)
		subscribers = append(subscribers, events)
		mu.Unlock()
		for {
			w.(http.Flusher).Flush()
			select {
			case event := <-events:
				w.Write(event)
			case <-r.Context().Done():
				return
			}
		}
	})))
}
