package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// startExpiringNode starts a node whose connect hook admits each client for two seconds. The
// client's data is the status with which the refresh hook then answers.
func startExpiringNode(t *testing.T) *testkit.Node {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			User json.Number
			Data int
		}
		_ = json.NewDecoder(r.Body).Decode(&request) // The node may have stopped.
		if status, err := request.User.Int64(); err == nil {
			w.WriteHeader(int(status))
		}
		fmt.Fprintf(w, `{"result":{"user":"%d","expire_at":%d}}`, request.Data, time.Now().Unix()+2)
	}))
	t.Cleanup(backend.Close)
	return testkit.StartNode(t, "--hooks.connect", backend.URL, "--hooks.refresh", backend.URL, "--hooks.timeout", "20s")
}

func TestRefreshHookThatAnswers401EndsAccess(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := startExpiringNode(t)
	clients := map[int]*testkit.WireClient{}
	for _, status := range []int{200, 500, 401, 403} {
		clients[status] = testkit.ConnectWire(t, n, fmt.Sprintf(`{"data":%d}`, status))
	}
	for _, status := range []int{401, 403} {
		if got := clients[status].Next(); got.CloseCode != 3005 {
			t.Errorf("after the status %d, the client gets %+v, want the close code 3005", status, got)
		}
	}
	testkit.Eventually(t, "the status names both kinds of failure", func() bool {
		problems := fmt.Sprint(n.Status().Problems)
		return strings.Contains(problems, "keeps its access") && strings.Contains(problems, "connect or subscribe again")
	})
	for _, status := range []int{200, 500} {
		if got := clients[status].Ask("subscribe", `{"channel":"news"}`); got.IsClosed {
			t.Errorf("after the status %d, the connection is closed: %+v", status, got)
		}
	}
}

func TestClientThatNeverPausesExpires(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := startExpiringNode(t)
	client := testkit.ConnectWire(t, n, `{"data":401}`)
	var sender sync.WaitGroup
	defer sender.Wait()
	defer client.Conn.CloseNow()
	sender.Go(func() {
		pongs := []byte(strings.Repeat("{}\n", 20_000))
		for err := error(nil); err == nil; {
			err = client.Conn.Write(t.Context(), websocket.MessageText, pongs)
		}
	})
	testkit.Eventually(t, "the node asks the refresh hook, and closes the connection", func() bool {
		isAsked := strings.Contains(fmt.Sprint(n.Status().Problems), "status 401")
		return isAsked && len(n.Connections("?user=401", "").Connections) == 0
	})
}
