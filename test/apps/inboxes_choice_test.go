package apps

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestReplacementOfASeenMessageWaitsForItsOwnDeadline(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	phone := n.newPhone("ios", "ada")
	id := n.PushID("inbox:%23ada", `"invitation"`, "?replace=a&wake_after=4")
	n.admin("POST", "/v1/keys/inbox:%23ada/inbox?user=ada", `{"seen":"`+id+`"}`, "")
	n.Push("inbox:%23ada", `"reminder"`, "?replace=a&wake_after=3600")
	n.Push("inbox:%23ada", `"later"`, "?wake_after=5")
	n.awaitScreen(phone, "later")
}

func TestReadMessagesOfABurstMakeRoomForOlderOnes(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	phone := n.newPhone("ios", "ada")
	var pushes []string
	for i := range 7 {
		pushes = append(pushes, fmt.Sprintf(`{"key":"inbox:#ada","payload":"text %d","wake_after":4}`, i))
	}
	got := n.send("POST", n.AdminURL("/v1/push"), `{"messages":[`+strings.Join(pushes, ",")+`]}`, 200, "")
	last := testkit.ParseJSON[struct{ Results []struct{ ID string } }](t, got).Results[6].ID
	n.admin("POST", "/v1/keys/inbox:%23ada/inbox?user=ada", `{"mark":"read","ids":["`+last+`"]}`, "")
	n.awaitScreen(phone, "text 1", "text 2", "text 3", "text 4", "text 5")
}

func TestNodeFromInitTakesUrgentMessagesAndWarnsOfMistakes(t *testing.T) {
	t.Parallel()
	n := phoneNode{Node: testkit.StartNode(t, initFlags(t, "", "")...)}
	for _, query := range []string{"?wake_after=1", "?wake_after=1&delay=60"} {
		n.admin("POST", "/v1/push/inbox:%23ada"+query, "1", "")
	}
	n.awaitStory("ada", `"state":"silent"`)
	for user, want := range map[string]int{"None": 1, "undefined": 1, "nina": 0} {
		for _, text := range []string{"hello", "-"} {
			_, stderr, _ := testkit.RunCommand(t, "a\nb\n", "push", "--addr", n.Admin[0], "inbox:#"+user, text)
			if strings.Count(stderr, "warning") != want {
				t.Errorf("pushing %q to %s prints %q, want %d warnings", text, user, stderr, want)
			}
		}
	}
}
