package node

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestKeyThatIsListedTwiceGetsTheMessageOnce(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for name, tt := range map[string]struct {
		path, body string
		stored     int // the messages of the repeated key
	}{
		"batch":     {"/v1/push", `{"messages":[{"keys":["A","B","A"],"payload":1}]}`, 1},
		"two":       {"/v1/push", `{"messages":[{"keys":["A","B","A"],"payload":1},{"key":"A","payload":2}]}`, 2},
		"invalid":   {"/v1/push", `{"messages":[{"keys":["A","","A"],"payload":1}]}`, 1},
		"scheduled": {"/v1/push", `{"messages":[{"keys":["A","B","A"],"payload":1,"delay":3600}]}`, 0},
		"broadcast": {"/api/broadcast", `{"channels":["A","B","A"],"data":1}`, 1},
	} {
		got := testkit.DoHTTP(t, "POST", n.AdminURL(tt.path), strings.ReplaceAll(tt.body, "A", name))
		response := testkit.ParseJSON[struct {
			Results []json.RawMessage
			Result  struct{ Responses []json.RawMessage }
		}](t, got)
		all := append(response.Results, response.Result.Responses...)
		if got.Status != http.StatusOK || len(all) < 3 || string(all[0]) != string(all[2]) || string(all[0]) == string(all[1]) {
			t.Errorf("%s: got %d %s, want equal results in the first and third place", name, got.Status, got.Body)
		}
		if stored := len(n.History(name, "").Messages); stored != tt.stored {
			t.Errorf("%s: the key has %d messages, want %d", name, stored, tt.stored)
		}
	}
	if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/scheduled/scheduled"), "").Body; strings.Count(got, `"schedule":`) != 1 {
		t.Errorf("the scheduled pushes are %s, want one", got)
	}
}
