package pusher

import (
	"strings"
	"testing"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

func TestDeepInfoLeavesTheListOfMembersReadable(t *testing.T) {
	t.Parallel()
	const depth, readerDepth = maxInfoBytes / 2, 512
	identity := message.Identity{User: "pusher:1:42", Info: strings.Repeat("[", depth) + strings.Repeat("]", depth)}
	member, err := new(client).memberOf(identity, "")
	if err != nil {
		t.Fatal(err)
	}
	if list := appendMembers(nil, []gateway.Member{*member}); !message.IsJSONWithin(list, readerDepth) {
		t.Errorf("the list is not JSON of up to %d levels: %.100s", readerDepth, list)
	}
}

func TestChannelDataOverridesTheSignedInUser(t *testing.T) {
	t.Parallel()
	c := &client{app: NewApps(App{ID: "1"}).ByID("1")}
	member, err := c.memberOf(message.Identity{User: c.app.UserOf("42"), Info: "[1]"}, `{"user_id":7}`)
	if err != nil {
		t.Fatal(err)
	}
	const want = `{\"presence\":{\"ids\":[\"7\"],\"hash\":{\"7\":null},\"count\":1}}`
	if got := openConfirmation(nil, "presence-a", []gateway.Member{*member}); !strings.Contains(string(got), want) {
		t.Errorf("got %s, want %s in it", got, want)
	}
}
