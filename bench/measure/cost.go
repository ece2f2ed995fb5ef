package measure

// Cost is the resource use of a server during a measurement, summed over its threads.
type Cost struct {
	CPU      float64 `json:"cpu_us"`           // user and system time in microseconds
	Seconds  float64 `json:"seconds"`          // elapsed time
	Switches float64 `json:"context_switches"` // voluntary and involuntary context switches
	// allocated objects; 0 for a server without an ops address
	Allocs float64 `json:"allocs,omitempty"`
	RSS    float64 `json:"resident_bytes"` // resident memory at the end, in bytes
}

// add adds the cost d, which another process had during the same period.
func (c *Cost) add(d Cost) {
	c.CPU += d.CPU
	c.Seconds = max(c.Seconds, d.Seconds)
	c.Switches += d.Switches
	c.Allocs += d.Allocs
	c.RSS += d.RSS
}

// divide returns the quotient of its arguments, or 0 if the divisor is 0.
func divide(what, each float64) float64 {
	if each == 0 {
		return 0
	}
	return what / each
}
