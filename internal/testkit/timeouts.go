package testkit

import (
	"strings"
	"time"
)

// timeoutFlags returns flags that raise the default timeouts which a busy machine or disk can
// exceed. They must precede the given flags of the node, so that a test of one of these timeouts
// can set it. A timeout that the node's configuration file sets gets no flag.
func timeoutFlags(flags []string) (raised []string) {
	file := readConfigFile(flags)
	raise := func(setting string, timeout time.Duration) {
		if !strings.Contains(file, setting) {
			raised = append(raised, "--"+strings.ReplaceAll(setting, "_", "-"), timeout.String())
		}
	}
	raise("store_timeout", WaitTimeout)
	raise("first_packet_timeout", 2*WaitTimeout)
	return raised
}
