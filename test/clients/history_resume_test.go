package clients

import (
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

func TestHistorySettingAlsoLimitsResuming(t *testing.T) {
	t.Parallel()
	n := startPageNode(t, "--namespace", `[
		{"prefix":"", "subscribe":"users"},
		{"prefix":"meeting:", "history":"nobody"},
		{"prefix":"meeting:open:", "resume":"always"},
		{"prefix":"listed:", "history":"token"}]`)

	for key, mayResume := range map[string]bool{"chat": true, "meeting:1": false, "meeting:open:1": true, "listed:1": true, "listed:2": false} {
		n.Push(key, `"old"`, "")
		path := "/v1/sub/" + key + "?token=" + signPageToken("42", "listed:1")
		if mayResume {
			testkit.OpenStream(t, n.Public[0], path+"&after=0").Expect(key, `"old"`)
			continue
		}

		if got := testkit.DoHTTP(t, "GET", n.PublicURL(path+"&after=0"), ""); got.Status != http.StatusForbidden {
			t.Errorf("resuming in %s gets the status %d, want 403", key, got.Status)
		}
		present := testkit.OpenStream(t, n.Public[0], path)
		n.Push(key, `"new"`, "")
		present.Expect(key, `"new"`)
	}
}
