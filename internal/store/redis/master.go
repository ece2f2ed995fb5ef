package redis

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/rueidis"
)

const (
	runLength = 12 // letters of a run_id, which tell processes apart
	mostLag   = 3  // seconds since a replica said something: it does so every second
)

// masterState is what INFO says of a master.
type masterState struct {
	run     string // the process
	evicted int64  // keys, since the process began
	policy  string // maxmemory-policy; "": not known
	used    int64  // bytes of memory
	limit   int64  // maxmemory; 0: none
	machine int64  // bytes of memory that its machine has; 0: not known

	replicas int // that follow it now
}

// evicts reports whether the server evicts keys when it is full. It may have no limit now and be given one at any time.
func (m *masterState) evicts() bool { return m.policy != "noeviction" && m.policy != "" }

// endangers reports whether that may happen as the server is configured now.
func (m *masterState) endangers() bool { return m.evicts() && (m.limit > 0 || m.evicted > 0) }

// isNearlyFull reports whether the server may evict keys before it is asked again. One that has done so does it again.
func (m *masterState) isNearlyFull() bool {
	return m.evicts() && (m.evicted > 0 || m.limit > 0 && m.used > m.limit/4*3)
}

// String is what scripts compare: "RUN=EVICTED!" if the server evicts keys now, or will soon, "RUN=EVICTED+" if it does when it is full, else "RUN=EVICTED-".
func (m *masterState) String() string {
	sign := "-"
	switch {
	case m.isNearlyFull():
		sign = "!"
	case m.evicts():
		sign = "+"
	}
	return m.run + "=" + strconv.FormatInt(m.evicted, 10) + sign
}

// readMaster asks a server for its state. The error is why the server takes no commands. Where the user may not ask, nothing is known.
func readMaster(ctx context.Context, server rueidis.Client) (*masterState, error) {
	b := server.B()
	results := server.DoMulti(ctx, b.Ping().Build(), b.Info().Section("server", "stats", "memory", "replication").Build())
	info, err := results[1].ToString()
	if _, answered := rueidis.IsRedisErr(err); answered {
		return &masterState{}, results[0].Error()
	}
	return parseMaster(info), cmp.Or(results[0].Error(), err)
}

// askMasters asks the masters for their state, before watch does.
func (s *Store) askMasters(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if s.client.Mode() == rueidis.ClientModeCluster {
		s.askServers(ctx)
	} else if state, err := readMaster(ctx, s.client); err == nil { // else readFormat says why
		s.setMasters(masters{strings.Join(s.cfg.Addresses, ", "): state})
	}
}

// parseMaster reads what INFO replies.
func parseMaster(info string) *masterState {
	m := &masterState{}
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch name {
		case "run_id":
			m.run = value[:min(len(value), runLength)]
		case "evicted_keys":
			m.evicted, _ = strconv.ParseInt(value, 10, 64)
		case "maxmemory":
			m.limit, _ = strconv.ParseInt(value, 10, 64)
		case "total_system_memory":
			m.machine, _ = strconv.ParseInt(value, 10, 64)
		case "used_memory":
			m.used, _ = strconv.ParseInt(value, 10, 64)
		case "maxmemory_policy":
			m.policy = value
		default:
			if strings.HasPrefix(name, "slave") && follows(value) {
				m.replicas++
			}
		}
	}
	return m
}

// follows reports whether a replica has what its master has, or will soon: "ip=10.0.0.7,port=6379,state=online,offset=1234,lag=0".
func follows(replica string) bool {
	online, lag := false, mostLag+1
	for field := range strings.SplitSeq(replica, ",") {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "state":
			online = value == "online"
		case "lag":
			lag, _ = strconv.Atoi(value)
		}
	}
	return online && lag <= mostLag
}

// lonely is why stored pushes are refused while a master has fewer replicas than must have a message.
type lonely struct {
	address        string
	replicas, want int
}

func (e *lonely) Error() string {
	return fmt.Sprintf("redis at %s has %d replicas that answer, redis.wait_replicas asks for %d: stored pushes fail", e.address, e.replicas, e.want)
}

// findLonely returns a *lonely if any master is that.
func (s *Store) findLonely() error {
	for addr, m := range s.seen() {
		if m.run != "" && m.replicas < s.cfg.WaitReplicas {
			return &lonely{addr, m.replicas, s.cfg.WaitReplicas}
		}
	}
	return nil
}
