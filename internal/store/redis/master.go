package redis

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	// runIDLength is how many characters of run_id are used to tell Redis processes apart.
	runIDLength   = 12
	maxReplicaLag = 3 // seconds that a replica may be silent; it normally reports every second
)

// masterState contains the fields of a master's INFO that the store uses.
type masterState struct {
	runID        string // prefix of run_id, which identifies the process
	evicted      int64  // number of Redis keys evicted since the process started
	policy       string // maxmemory-policy; empty if unknown
	usedMemory   int64  // used memory in bytes
	maxMemory    int64  // maxmemory in bytes; 0 if there is none, or the host hides it
	isUnlimited  bool   // the server says that it has no maxmemory
	systemMemory int64  // memory of the machine in bytes; 0 if unknown

	replicas int // number of replicas that are online and up to date

	// promotion is a prefix of master_replid2, which changes when a replica becomes a master. A
	// master that has loaded a snapshot may also have one. It is empty otherwise.
	promotion         string
	isReplica         bool
	hasAppendOnlyFile bool
	offset            int64   // the length of the replication stream in bytes
	replicaOffsets    []int64 // how much of that stream each replica has acknowledged

	uptime   time.Duration
	isDirect bool // scripts cannot call INFO, so the command was sent directly
	isCached bool // the state is from an earlier health check; see infoCache
}

// id identifies the period for which one process has been a master. The server's data cannot revert
// to an earlier state within that period.
func (m *masterState) id() string { return m.runID + "/" + m.promotion }

// countReplicasAt returns how many replicas have acknowledged the given offset.
func (m *masterState) countReplicasAt(offset int64) (n int) {
	for _, acknowledged := range m.replicaOffsets {
		if acknowledged >= offset {
			n++
		}
	}
	return n
}

// hasEvictionPolicy reports whether the server's policy evicts keys when it is full. It ignores
// maxmemory, which can be set at any time. If the host hides the policy, only an eviction shows it.
func (m *masterState) hasEvictionPolicy() bool {
	if m.policy == "" {
		return m.evicted > 0
	}
	return m.policy != "noeviction"
}

// mayEvict reports whether the server may evict keys with its current configuration.
func (m *masterState) mayEvict() bool {
	mayFill := !m.isUnlimited || m.evicted > 0
	return m.hasEvictionPolicy() && mayFill
}

// isNearlyFull reports whether the server may evict Redis keys before the next health check. A
// server that has evicted before is expected to do so again.
func (m *masterState) isNearlyFull() bool {
	if !m.hasEvictionPolicy() {
		return false
	}
	isNearLimit := m.maxMemory > 0 && m.usedMemory > m.maxMemory/4*3
	return isNearLimit || m.evicted > 0
}

// String formats the state for the scripts: the run ID, "=", the number of evictions, and a sign.
// The sign is "!" if the server evicts Redis keys now or soon, "+" if it will evict when it is
// full, and otherwise "-".
func (m *masterState) String() string {
	sign := "-"
	switch {
	case m.isNearlyFull():
		sign = "!"
	case m.hasEvictionPolicy():
		sign = "+"
	}
	return m.runID + "=" + formatInt(m.evicted) + sign
}

// parseMaster parses the reply of INFO.
func parseMaster(info string) *masterState {
	m := &masterState{}
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		m.setField(name, value)
	}
	return m
}

// setField applies one field of INFO. A new field must also be added to infoFields.
func (m *masterState) setField(name, value string) {
	switch name {
	case "uptime_in_seconds":
		seconds, _ := strconv.ParseInt(value, 10, 32)
		m.uptime = time.Duration(seconds) * time.Second
	case "run_id":
		m.runID = value[:min(len(value), runIDLength)]
	case "evicted_keys":
		m.evicted, _ = strconv.ParseInt(value, 10, 64)
	case "maxmemory":
		m.maxMemory, _ = strconv.ParseInt(value, 10, 64)
		m.isUnlimited = m.maxMemory == 0
	case "total_system_memory":
		m.systemMemory, _ = strconv.ParseInt(value, 10, 64)
	case "used_memory":
		m.usedMemory, _ = strconv.ParseInt(value, 10, 64)
	case "maxmemory_policy":
		m.policy = value
	case "master_replid2":
		m.promotion = strings.TrimLeft(value[:min(len(value), runIDLength)], "0")
	case "role":
		m.isReplica = value != "master"
	case "aof_enabled":
		m.hasAppendOnlyFile = value == "1"
	case "master_repl_offset":
		m.offset, _ = strconv.ParseInt(value, 10, 64)
	default:
		if strings.HasPrefix(name, "slave") {
			m.addReplica(value)
		}
	}
}

// addReplica counts a replica if it is online and up to date. The argument is its line of INFO,
// such as "ip=10.0.0.7,port=6379,state=online,offset=1234,lag=0".
func (m *masterState) addReplica(replica string) {
	var offset int64
	online, lag := false, maxReplicaLag+1
	for field := range strings.SplitSeq(replica, ",") {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "state":
			online = value == "online"
		case "offset":
			offset, _ = strconv.ParseInt(value, 10, 64)
		case "lag":
			lag, _ = strconv.Atoi(value)
		}
	}
	if online && lag <= maxReplicaLag {
		m.replicas++
		m.replicaOffsets = append(m.replicaOffsets, offset)
	}
}

// tooFewReplicasError is the error for a master that has fewer replicas than Config.WaitReplicas.
type tooFewReplicasError struct {
	address        string
	replicas, want int
}

func (e *tooFewReplicasError) Error() string {
	return fmt.Sprintf("redis at %s has %d replicas that answer, redis.wait_replicas asks for %d: stored pushes fail", e.address, e.replicas, e.want)
}

// masterStates contains the state of each master that answers, by address. It is immutable.
type masterStates map[string]*masterState

// formatStates returns the state of each master as text (see masterState.String), which the scripts
// compare with earlier states.
func (m masterStates) formatStates() []string {
	texts := make([]string, 0, len(m))
	for _, state := range m {
		if state.runID != "" {
			texts = append(texts, state.String())
		}
	}
	return texts
}

// joinStates joins the results of masterState.String, each preceded by a space, as the scripts
// expect them. It returns "" if no master has an eviction policy, or none identifies itself.
func (m masterStates) joinStates(texts ...string) string {
	if len(m.formatStates()) == 0 || !m.anyMaster((*masterState).hasEvictionPolicy) {
		return ""
	}
	return " " + strings.Join(texts, " ")
}

// anyMaster reports whether predicate holds for any master.
func (m masterStates) anyMaster(predicate func(*masterState) bool) bool {
	for _, state := range m {
		if predicate(state) {
			return true
		}
	}
	return false
}

// evictedKeys returns how many Redis keys the masters have evicted.
func (m masterStates) evictedKeys() (n int64) {
	for _, state := range m {
		n += state.evicted
	}
	return n
}

func (m masterStates) spaceOfFullest() (free, capacity int64) {
	minShare := 2.0 // the smallest share of free memory so far
	for _, state := range m {
		limit := cmp.Or(state.maxMemory, state.systemMemory)
		if limit <= 0 {
			continue
		}
		left := max(limit-state.usedMemory, 0)
		if share := float64(left) / float64(limit); share < minShare {
			minShare, free, capacity = share, left, limit
		}
	}
	return free, capacity
}
