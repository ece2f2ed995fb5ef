package access

import (
	"fmt"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// Message IDs can be ahead of the clock, for example after a crash. A stream that began at the
// current time would then get messages that were pushed before it.
func TestResumeHidesOldMessagesWithFutureIDs(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, `namespace = [{prefix = "", subscribe = "everybody", history = "nobody", resume = "history"}]`)
	id := fmt.Sprint(time.Now().Add(10*time.Minute).UnixMilli(), "-0")
	expectContains(t, "the reply to XADD", n.AskRedis("XADD", "room", id, "msg", `"old"`), id)
	live := testkit.OpenStream(t, n.Public[0], "/v1/sub/room")
	n.Push("room", `"new"`, "")
	live.Expect("room", `"new"`)
}
