package server

import (
	"fmt"
	"strings"
)

// LeakProfile is the path at which an ops listener lists the goroutines that wait for something
// which nothing else can reach. A request costs a garbage collection.
const LeakProfile = "/debug/pprof/goroutineleak?debug=1"

// CheckLeaks returns an error with the stacks unless the given LeakProfile is empty.
func CheckLeaks(profile string) error {
	if !strings.HasPrefix(profile, "goroutineleak profile: total 0\n") {
		return fmt.Errorf("the profile of leaked goroutines is not empty: %s", profile)
	}
	return nil
}
