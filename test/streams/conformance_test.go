package streams

import (
	"encoding/json"
	"io"
	"log"
	"math/rand/v2"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	suiteDir   = "../clients/durablestreams"
	suiteTests = 332 // the tests that the suite runs by default
)

// conformanceFlags allows the origin of the suite's preflight request. Several tests wait for a
// long poll to time out.
var conformanceFlags = []string{"--admin-origins", "https://example.com", "--namespace", `{"prefix":"","stream_poll_timeout":"2s"}`}

func TestAloneConformance(t *testing.T) {
	node := needSuite(t)
	t.Parallel()
	for _, store := range []struct {
		kind         string
		isRepetition bool
	}{
		{kind: "pebble"},
		{kind: "redis", isRepetition: true}, // The cluster of the next test also uses Redis.
		{kind: "postgres"},
	} {
		t.Run(store.kind, func(t *testing.T) {
			if store.isRepetition {
				testenv.Repetition(t)
			}
			t.Parallel()
			flags := append(testkit.StoreFlags(t, store.kind), conformanceFlags...)
			runSuite(t, node, testkit.StartNode(t, flags...).AdminURL(""))
		})
	}
}

func TestAloneConformanceOfAClusterWithRequestsToRandomNodes(t *testing.T) {
	t.Parallel()
	node := needSuite(t)
	c := testkit.NewCluster(t, testkit.ClusterConfig{Flags: conformanceFlags})
	proxy := httptest.NewServer(&httputil.ReverseProxy{FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", c.Members[rand.N(len(c.Members))].Admin[0]
	}})
	t.Cleanup(proxy.Close)
	runSuite(t, node, proxy.URL)
	for _, m := range c.Members {
		if m.MetricValue(`gopush_http_requests_total{code="204",route="/v1/stream/{key}"}`) == 0 {
			t.Errorf("the node %s has served no append", m.Name)
		}
	}
}

// needSuite returns the path of Node.js.
func needSuite(t *testing.T) string {
	t.Helper()
	testenv.Slow(t)
	node := testenv.Program(t, "node")
	testenv.File(t, "the conformance suite of Durable Streams", suiteDir+"/node_modules")
	return node
}

func runSuite(t *testing.T, node, url string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "report.json")
	cmd := exec.CommandContext(t.Context(), node, "node_modules/vitest/vitest.mjs", "run", "--no-cache", "--pool=threads", "--testTimeout=60000",
		"--reporter=json", "--outputFile="+file)
	cmd.Dir, cmd.Env = suiteDir, append(os.Environ(), "STREAMS_URL="+url)
	output, runErr := cmd.CombinedOutput()
	var report struct {
		NumPassedTests int
		TestResults    []struct {
			AssertionResults []struct {
				FullName        string
				FailureMessages []string
			}
		}
	}
	if text, err := os.ReadFile(file); err != nil || json.Unmarshal(text, &report) != nil {
		t.Fatalf("the suite has written no report: %v\n%s", runErr, output)
	}
	for _, result := range report.TestResults {
		for _, test := range result.AssertionResults {
			for _, text := range test.FailureMessages {
				t.Errorf("%s: %.600s", test.FullName, text)
			}
		}
	}
	if report.NumPassedTests != suiteTests || runErr != nil {
		t.Errorf("%d tests have passed, want %d: %v\n%s", report.NumPassedTests, suiteTests, runErr, output)
	}
}
