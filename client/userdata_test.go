package client_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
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
