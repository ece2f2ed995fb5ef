package apps

import (
	"time"

	"gopush/internal/testkit"
)

// peerTimeout is the shortest time for which a node waits for the answers of the other nodes. After
// that time, it may respond without their data, or with an error.
const peerTimeout = time.Second

// answersAtOnce reports whether the function "ask", which sends a request to a node, gets the
// expected response. The first response counts, unless it took so long that the node may have given
// up on another node. In that case, answersAtOnce waits until the response is the expected one.
func answersAtOnce(ask func() (isExpected bool)) bool {
	start := time.Now()
	return ask() || time.Since(start) >= peerTimeout && testkit.Poll(ask)
}
