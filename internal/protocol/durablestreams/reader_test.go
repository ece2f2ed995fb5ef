package durablestreams

import (
	"net/http"
	"strings"
	"testing"
	"unique"

	"gopush/internal/web"
)

func TestOnlyTemporaryErrorsTellAReaderToRetry(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]bool{http.StatusServiceUnavailable: true, http.StatusForbidden: false} {
		rd := &reader{headers: unique.Make("")}
		if got := string(rd.appendEnd(nil, &web.Error{Status: status})); strings.Contains(got, "\r\nRetry-After: 1\r\n") != want {
			t.Errorf("the response is %q; want Retry-After: %t", got, want)
		}
	}
}
