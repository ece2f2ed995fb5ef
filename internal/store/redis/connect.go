package redis

import (
	"time"

	"github.com/redis/rueidis"
)

const (
	// minMajorVersion is the oldest supported major version of Redis. Consumer groups count the
	// entries that they have read only since 7.0.
	minMajorVersion         = 7
	topologyRefreshInterval = 2 * time.Second
	// connectionsLog2 is the base-2 logarithm of the number of connections to each server. With two
	// connections, a large reply does not delay all other calls.
	connectionsLog2 = 1
)

// connect detects the kind of Redis deployment at the addresses and connects to it. Retries by
// rueidis are disabled, because only this package knows which calls are safe to repeat.
func connect(cfg *Config, conns *connTracker) (rueidis.Client, error) {
	o := rueidis.ClientOption{
		InitAddress: cfg.Addresses, Username: cfg.Username, Password: cfg.Password, TLSConfig: cfg.TLS, ClientName: "gopush",
		DisableCache: true, DisableRetry: true, AlwaysPipelining: true, PipelineMultiplex: connectionsLog2, BlockingPoolSize: 2 * maxWaitConns,
		ClusterOption: rueidis.ClusterOption{ShardsRefreshInterval: topologyRefreshInterval},
	}
	o.Dialer.Timeout = probeTimeout
	o.DialCtxFn = conns.dial
	if cfg.SentinelMaster != "" {
		o.Sentinel = rueidis.SentinelOption{
			MasterSet: cfg.SentinelMaster, TLSConfig: cfg.TLS, Dialer: o.Dialer, ClientName: "gopush", TopologyRefreshInterval: topologyRefreshInterval,
			Username: cfg.SentinelUsername, Password: cfg.SentinelPassword,
		}
		// By default, the Sentinels get the password of Redis. That is harmless for a Sentinel
		// without a password, which accepts any password.
		if cfg.Username == "" && cfg.SentinelPassword == "" {
			o.Sentinel.Password = cfg.Password
		}
	}
	client, err := rueidis.NewClient(o)
	if err != nil {
		return nil, describeOpenError(cfg, err)
	}
	return client, nil
}
