package measure

import (
	"context"
	"fmt"
)

// startRegistry starts a registry for a cluster and returns the value for cluster.registry. For
// "store" and "static" it starts nothing, and for "static" it returns "".
func startRegistry(ctx context.Context, kind string) (setting string, stop func(), err error) {
	var p *peer
	switch kind {
	case "store":
		return kind, func() {}, nil
	case "static":
		return "", func() {}, nil
	case "zookeeper":
		p = zooKeeper()
	case "etcd":
		p = etcd()
	default:
		return "", nil, fmt.Errorf("registry %q: want store, static, zookeeper or etcd", kind)
	}
	server, err := p.start(ctx, serverOptions{})
	if err != nil {
		return "", nil, err
	}
	return kind + "://" + server.Public + "/bench", server.stop, nil
}

// zooKeeper returns the ZooKeeper server of Debian's package, whose jar file lists its own
// dependencies. tickTime is short, because a session timeout must be at least two ticks.
func zooKeeper() *peer {
	return &peer{
		label: "zookeeper", program: "java",
		args: []string{"-Xmx256m", "-cp", "/usr/share/java/zookeeper.jar", "org.apache.zookeeper.server.ZooKeeperServerMain"},
		config: `
clientPort=PORT
clientPortAddress=127.0.0.1
dataDir=DIR/data
tickTime=500
admin.enableServer=false
`,
	}
}

// etcd returns the etcd server of Debian's package etcd-server.
func etcd() *peer {
	return &peer{
		label: "etcd", program: "etcd", args: []string{"--config-file"},
		config: `
data-dir: DIR/data
listen-client-urls: http://127.0.0.1:PORT
advertise-client-urls: http://127.0.0.1:PORT
listen-peer-urls: unix://peer:1
initial-advertise-peer-urls: unix://peer:1
initial-cluster: default=unix://peer:1
unsafe-no-fsync: true
`,
	}
}
