package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/rogpeppe/go-internal/testscript"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"gopush": main,
		"panics": func() { panic("as a bug would") },
	})
}

// TestScripts runs the scripts in testdata/*.txtar, which contain commands and their expected
// output.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata", Setup: func(env *testscript.Env) error {
		// Scripts inherit no variables, but "make mutate" removes conditions with this one.
		env.Setenv("TEST_CONDITIONS", os.Getenv("TEST_CONDITIONS"))
		return nil
	}})
}

// A cannedNode has the body of the response to each request, which is given as "METHOD TARGET". It
// refuses all other requests.
type cannedNode map[string]string

func (n cannedNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request := r.Method + " " + r.RequestURI
	body, ok := n[request]
	if !ok {
		w.WriteHeader(http.StatusBadRequest)
		body = fmt.Sprintf(`{"error":{"code":"unexpected","message":%q}}`, request)
	}
	io.WriteString(w, body)
}

// run runs a command with the address of n, and writes both of its streams to out.
func (n cannedNode) run(t *testing.T, command string, out io.Writer) error {
	t.Helper()
	server := httptest.NewServer(n)
	defer server.Close()
	line := commandLine(append(strings.Fields(command), "--addr", server.URL))
	_, parsed, err := line.parse(kong.Writers(out, out))
	if err != nil {
		t.Fatal(err)
	}
	parsed.BindTo(t.Context(), (*context.Context)(nil))
	return parsed.Run()
}

// expect checks everything that a command prints, followed by its error.
func (n cannedNode) expect(t *testing.T, command, want string) {
	t.Helper()
	var out strings.Builder
	if err := n.run(t, command, &out); err != nil {
		fmt.Fprint(&out, "error: ", err)
	}
	if out.String() != want {
		t.Errorf("gopush %s against %v printed\n%q, want\n%q", command, n, out.String(), want)
	}
}
