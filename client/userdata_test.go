package client_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"gopush/client"
)

func TestExportThatIsCutOffFailsWithoutARetry(t *testing.T) {
	t.Parallel()
	const part = `{"type":"user","data":{}}` + "\n"
	p := observe(t, start(t), func(_ *http.Request, resp *http.Response) error {
		resp.Body.Close()
		resp.Body = io.NopCloser(strings.NewReader(part))
		return nil
	})
	var out strings.Builder
	if _, err := p.ExportUser(t.Context(), "ada", &out); err == nil || !strings.Contains(err.Error(), "cut off") {
		t.Errorf("ExportUser returns %v, want an error about the missing end", err)
	}
	equal(t, "the output", out.String(), part)
}

func TestExportReportsRefusal(t *testing.T) {
	t.Parallel()
	p := newSimulatedPublisher(func(w http.ResponseWriter, _ *http.Request) { respondError(http.StatusForbidden, "api_key_rights")(w) })
	_, err := p.ExportUser(t.Context(), "ada", io.Discard)
	wantError(t, "ExportUser", err, client.ErrAPIKey)
}

func TestUserKeysReportsIncompletePageAtTheEnd(t *testing.T) {
	t.Parallel()
	pages := map[string]string{"": `{"keys":["a"],"next":"a","incomplete":true}`, "a": `{"keys":["b"]}`}
	p := newSimulatedPublisher(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, pages[r.URL.Query().Get("after")]) })
	var keys []string
	var last error
	for key, err := range p.UserKeys(t.Context(), "ada", "") {
		keys, last = append(keys, key), err
	}
	equal(t, "the keys", keys, []string{"a", "b", ""})
	wantError(t, "the last element", last, client.ErrIncompleteKeys)

	for key := range p.UserKeys(t.Context(), "ada", "") {
		equal(t, "the key before a break", key, "a")
		break
	}
}
