package redis

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/redis/rueidis"
)

// A candidate is what a server that is or can become a master has said about itself.
type candidate struct {
	address string
	// settings uses the names of redis.conf. It lacks the settings that the server's host hides.
	settings     map[string]string
	isReplica    bool
	hidesConfig  bool // the server does not show with CONFIG GET whether it saves its data
	knowsReplica bool // it is part of a Redis Cluster that has a replica, even one that is down
}

// askCandidates asks every server that is or can become a master, and returns the answers in the
// order of the addresses. It leaves out the servers that do not answer, and fails if none does.
func (p *pool) askCandidates(ctx context.Context) ([]candidate, error) {
	var mu sync.Mutex
	var all []candidate
	var failure error
	ask := func(address string, server rueidis.Client) {
		c, err := p.askCandidate(ctx, address, server)
		mu.Lock()
		defer mu.Unlock()
		// Sentinel never promotes a replica with the priority 0.
		neverMaster := c.isReplica && !p.isCluster() && c.settings["replica-priority"] == "0"
		if err != nil {
			failure = err
		} else if !neverMaster {
			all = append(all, c)
		}
	}

	var asking sync.WaitGroup
	for address, server := range p.Nodes() { // In a Redis Cluster, these include the replicas.
		asking.Go(func() { ask(address, server) })
	}
	for _, address := range p.listSentinelReplicas(ctx) {
		asking.Go(func() {
			if replica, err := p.connectTo(address); err == nil {
				defer replica.Close()
				ask(address, replica)
			}
		})
	}
	asking.Wait()

	if len(all) == 0 {
		return nil, cmp.Or(failure, errors.New("no server is known"))
	}
	slices.SortFunc(all, func(a, b candidate) int { return strings.Compare(a.address, b.address) })
	return all, nil
}

// askCandidate returns the settings and the role of one server. It returns an error if the server
// does not answer, but not if the server refuses a command.
func (p *pool) askCandidate(ctx context.Context, address string, server rueidis.Client) (candidate, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	names := append(slices.Collect(maps.Keys(durableSettings())), "maxmemory", "replica-priority")
	commands := append(p.buildInfo("memory persistence replication"), p.B().ConfigGet().Parameter(names...).Build())
	if p.isCluster() {
		commands = append(commands, p.B().ClusterShards().Build())
	}
	results := server.DoMulti(ctx, commands...)
	for _, result := range results {
		if err := result.NonRedisError(); err != nil {
			return candidate{}, err
		}
	}

	info := parseInfoFields(results[:3])
	config, _ := results[3].AsStrMap()
	c := candidate{address: address, isReplica: info["role"] == "slave", hidesConfig: config["appendonly"] == ""}
	// Most hosts that forbid CONFIG still show these settings in INFO.
	c.settings = map[string]string{
		"maxmemory": info["maxmemory"], "maxmemory-policy": info["maxmemory_policy"], "replica-priority": info["slave_priority"],
	}
	if info["aof_enabled"] == "0" {
		c.settings["appendonly"] = "no"
	}
	maps.Copy(c.settings, config)
	c.knowsReplica = p.isCluster() && listsReplica(results[4])
	return c, nil
}

// parseInfoFields returns the fields in replies to INFO. It skips forbidden sections.
func parseInfoFields(sections []rueidis.RedisResult) map[string]string {
	fields := map[string]string{}
	for _, section := range sections {
		text, _ := section.ToString()
		for line := range strings.Lines(text) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
			fields[name] = value
		}
	}
	return fields
}

// listsReplica reports whether the reply to CLUSTER SHARDS lists a replica. If the host refuses
// that command, monitor.UnawaitedReplicas reports the replicas.
func listsReplica(reply rueidis.RedisResult) bool {
	shards, _ := reply.ToArray()
	return slices.ContainsFunc(shards, func(shard rueidis.RedisMessage) bool {
		fields, _ := shard.AsMap()
		nodes := fields["nodes"]
		servers, _ := nodes.ToArray()
		return len(servers) > 1
	})
}

// listSentinelReplicas returns the addresses of the connected replicas if the master is found
// through Sentinel. It asks the master, as the Sentinels do, because gopush's user may not ask the
// Sentinels.
func (p *pool) listSentinelReplicas(ctx context.Context) (addresses []string) {
	if p.Mode() != rueidis.ClientModeSentinel {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// The reply is "master", an offset, and the host, port and offset of each replica.
	role, _ := p.Do(ctx, p.B().Role().Build()).ToArray()
	if len(role) != 3 {
		return nil
	}
	replicas, _ := role[2].ToArray()
	for _, replica := range replicas {
		if fields, _ := replica.AsStrSlice(); len(fields) == 3 {
			addresses = append(addresses, net.JoinHostPort(fields[0], fields[1]))
		}
	}
	return addresses
}

// connectTo opens a connection to one server, with the credentials of the pool.
func (p *pool) connectTo(address string) (rueidis.Client, error) {
	o := p.direct.options
	return rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{address}, Username: o.Username, Password: o.Password, TLSConfig: o.TLSConfig, Dialer: o.Dialer,
		ClientName: o.ClientName, ForceSingleClient: true, DisableCache: true, DisableRetry: true, PipelineMultiplex: -1,
	})
}
