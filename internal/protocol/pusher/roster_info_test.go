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
