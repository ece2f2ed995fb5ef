package server

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

const hashSlots = 16384 // the number of hash slots in Redis Cluster

// RedisCluster is a Redis Cluster of three masters.
type RedisCluster struct {
	Masters  []*Server
	Replicas []*Server // Replicas[i] replicates Masters[i]; nil without replicas
}

// StartRedisCluster starts a Redis Cluster, optionally with one replica per master, and waits until
// all members know each other. A master that is unreachable for one second is failed over. The
// arguments are the same as for StartRedis.
func StartRedisCluster(t testing.TB, withReplicas bool, args ...string) *RedisCluster {
	t.Helper()
	var busPorts []string
	startMember := func() *Server {
		_, port, _ := net.SplitHostPort(testenv.FreeAddress(t))
		busPorts = append(busPorts, port)
		return StartRedis(t, append([]string{"--cluster-port", port, "--cluster-enabled", "yes", "--cluster-node-timeout", "1000"}, args...)...)
	}
	c := &RedisCluster{}
	for i := range 3 {
		s := startMember()
		s.mustCall("CLUSTER ADDSLOTSRANGE %d %d", i*hashSlots/3, (i+1)*hashSlots/3-1)
		s.mustCall("CLUSTER SET-CONFIG-EPOCH %d", i+1)
		c.Masters = append(c.Masters, s)
		if withReplicas {
			c.Replicas = append(c.Replicas, startMember())
		}
	}
	host, port, _ := net.SplitHostPort(c.Masters[0].Addr)
	for _, s := range c.members()[1:] {
		s.mustCall("CLUSTER MEET %s %s %s", host, port, busPorts[0])
	}
	for i, s := range c.Replicas {
		id := c.Masters[i].clusterID()
		s.waitUntil("knows its master", func() bool { return s.call("CLUSTER REPLICATE %s", id).isOK() })
		s.waitForMaster(c.Masters[i])
	}
	for _, s := range c.members() {
		s.waitForField("CLUSTER INFO", fmt.Sprint("cluster_known_nodes:", len(c.members())))
		// Unless full coverage is required, the state is "ok" even before all slots are known.
		s.waitForField("CLUSTER INFO", fmt.Sprint("cluster_slots_ok:", hashSlots))
		s.waitForField("CLUSTER INFO", "cluster_state:ok")
	}
	return c
}

// StartStableRedisCluster is like StartRedisCluster, but a long script or a pause of a busy machine
// does not make a master count as failed. Use it unless the test is about a failed master.
func StartStableRedisCluster(t testing.TB, withReplicas bool) *RedisCluster {
	t.Helper()
	c := StartRedisCluster(t, withReplicas) // With the short timeout, the members meet sooner.
	for _, s := range c.members() {
		s.mustCall("CONFIG SET cluster-node-timeout 15000")
	}
	for _, s := range c.members() {
		s.waitForField("CLUSTER INFO", "cluster_state:ok")
	}
	return c
}

func (c *RedisCluster) members() []*Server { return slices.Concat(c.Masters, c.Replicas) }

func (s *Server) clusterID() string {
	s.t.Helper()
	return strings.TrimSpace(s.mustCall("CLUSTER MYID").text)
}

// Addrs returns the addresses of all servers.
func (c *RedisCluster) Addrs() (addrs []string) {
	for _, s := range c.members() {
		addrs = append(addrs, s.Addr)
	}
	return addrs
}

// WaitFailover waits until replica n has been promoted and the other masters report a healthy
// cluster.
func (c *RedisCluster) WaitFailover(n int) {
	c.Replicas[n].t.Helper()
	c.Replicas[n].waitForField("INFO replication", "role:master")
	for i, s := range c.Masters {
		if i != n {
			s.waitForField("CLUSTER INFO", "cluster_state:ok")
		}
	}
}

// MoveSlot migrates a slot and its Redis keys from one master to another, as redis-cli does. It
// calls the function "halfway" when half of the Redis keys have been moved.
func (c *RedisCluster) MoveSlot(slot, from, to int, halfway func()) {
	source, target := c.Masters[from], c.Masters[to]
	source.t.Helper()
	targetID := target.clusterID()
	target.mustCall("CLUSTER SETSLOT %d IMPORTING %s", slot, source.clusterID())
	source.mustCall("CLUSTER SETSLOT %d MIGRATING %s", slot, targetID)
	host, port, _ := net.SplitHostPort(target.Addr)
	countKeys := func() int { return source.mustCall("CLUSTER COUNTKEYSINSLOT %d", slot).number() }
	half := countKeys() / 2
	for left := 2 * half; left > 0; left = countKeys() {
		if left <= half && halfway != nil {
			halfway()
			halfway = nil
		}
		var keys []string
		for _, key := range source.mustCall("CLUSTER GETKEYSINSLOT %d 3", slot).elements {
			keys = append(keys, key.text)
		}
		if len(keys) == 0 {
			break
		}
		source.mustCall(`MIGRATE %s %s "" 0 5000 KEYS "%s"`, host, port, strings.Join(keys, `" "`))
	}
	for _, s := range []*Server{target, source} {
		s.mustCall("CLUSTER SETSLOT %d NODE %s", slot, targetID)
	}
	for i, s := range c.Masters {
		if i != from && i != to {
			s.mustCall("CLUSTER SETSLOT %d NODE %s", slot, targetID)
		}
	}
}
