package config

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// minClusterSecret is the minimum length of the cluster secret in bytes. An attacker who records a
// handshake can guess a shorter secret offline.
const minClusterSecret = 16

// maxClusterWeight is the highest weight of a node. It equals the maximum of cluster.weight.
const maxClusterWeight = 1000

// storeRegistry is the value of cluster.registry with which nodes find each other through the
// store.
const storeRegistry = "store"

// checkCluster reports settings that would keep the node from joining a cluster.
func (c *Config) checkCluster(add func(name, text string)) {
	checkHostPorts("advertise_admin", c.AdvertiseAdmin, add)
	c.checkLegacyRPC(add)
	if c.ClusterRegistry == "" {
		return
	}
	checkRegistry(c.ClusterRegistry, c.Node, add)
	c.checkRegistryAccess(add)
	if c.Store == "pebble" || c.Store == "memory" {
		add("store", "the nodes of a cluster share one store, and only one node can use this one: set store = redis and redis.address, or store = postgres and postgres.url, or leave cluster.registry out to run a single node")
	}
	switch {
	case c.ClusterSecret == "" && c.ClusterRegistry == storeRegistry:
		// The nodes create a secret and keep it in the store.
	case c.ClusterSecret == "":
		add("cluster.secret", "missing: the nodes of a cluster prove it to each other; set cluster.secret or cluster.secret_file to the same 16 bytes or more on all, or leave cluster.registry out to run a single node")
	case len(c.ClusterSecret) < minClusterSecret:
		add("cluster.secret", "must be 16 bytes or more")
	}
	if c.ClusterOldSecret != "" && len(c.ClusterOldSecret) < minClusterSecret {
		add("cluster.old_secret", "must be 16 bytes or more, as cluster.secret")
	}
	c.checkReachability(add)
}

// checkReachability reports settings that would keep other nodes from connecting to this node.
func (c *Config) checkReachability(add func(name, text string)) {
	if len(c.Admin) == 0 {
		add("admin", "missing: other nodes of a cluster connect to an admin address")
	}
	for _, a := range c.Admin {
		if len(c.AdvertiseAdmin) > 0 {
			break
		}
		if a.isWildcard() && c.ClusterRegistry != storeRegistry {
			add("advertise_admin", "missing: admin = "+a.HostPort+" does not say where other nodes reach this one; set advertise_admin = HOST:PORT")
		}
		if a.TLS() && !c.ClusterTLS {
			add("cluster.tls", "must be true: admin = "+a.HostPort+" speaks TLS, and nodes that are set up as this one would not")
		}
		if !a.TLS() && c.ClusterTLS {
			add("admin", "must have ?tls_cert=FILE&tls_key=FILE behind "+a.HostPort+": with cluster.tls = true nodes speak TLS with each other, and this one would not answer; or set advertise_admin to where it does")
		}
	}
	c.checkTLSCA(add)
	c.checkTLSCert(add)
	if c.Node != "" && !isNodeName(c.Node) {
		add("node", nodeNameMessage)
	}
}

const nodeNameMessage = "the name of a node in a cluster must have no blank and none of / , = *, and must not be . or .."

func isNodeName(name string) bool { return isPathSegment(name) && !strings.ContainsAny(name, "/,=*") }

// isPathSegment reports whether the registries accept name as a part of a path. They all follow
// the rules of ZooKeeper.
func isPathSegment(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0
	})
}

// checkTLSCA checks that cluster.tls_ca, if set, is used and contains certificates.
func (c *Config) checkTLSCA(add func(name, text string)) {
	if c.ClusterTLSCA == "" {
		return
	}
	if !c.ClusterTLS {
		add("cluster.tls_ca", "is given, and cluster.tls = false: nodes would be dialled without TLS; set cluster.tls = true, or leave it out")
		return
	}
	checkCertificates("cluster.tls_ca", c.ClusterTLSCA, add)
}

// checkCertificates reports a mistake of the named setting if the file contains no certificates.
func checkCertificates(name, file string, add func(name, text string)) {
	if _, err := LoadCAs(file); err != nil {
		add(name, err.Error())
	}
}

// checkTLSCert checks the client certificate that this node sends to other nodes. If this node's
// own admin listener requires client certificates, the other nodes presumably do too, so the
// certificate must be set.
func (c *Config) checkTLSCert(add func(name, text string)) {
	switch {
	case (c.ClusterTLSCert == "") != (c.ClusterTLSKey == ""):
		add("cluster.tls_cert", "and cluster.tls_key are given together or not at all")
	case c.ClusterTLSCert == "":
		for _, a := range c.Admin {
			if a.ClientCA != "" && c.ClusterTLS {
				add("cluster.tls_cert", "missing: admin = "+a.HostPort+" has tls_client_ca, and nodes that are set up as this one would have no certificate to show; set cluster.tls_cert and cluster.tls_key")
			}
		}
	case !c.ClusterTLS:
		add("cluster.tls_cert", "is given, and cluster.tls = false: nodes would be dialled without TLS; set cluster.tls = true, or leave it out")
	default:
		if _, err := LoadPair(c.ClusterTLSCert, c.ClusterTLSKey); err != nil {
			add("cluster.tls_cert", err.Error())
		}
	}
}

// checkLegacyRPC checks that trusted_networks is set if net/rpc is served on an address other than
// loopback.
func (c *Config) checkLegacyRPC(add func(name, text string)) {
	if c.LegacyRPC != "on" || len(c.TrustedNetworks) > 0 {
		return
	}
	for _, a := range c.Admin {
		if !a.Loopback() {
			add("trusted_networks", "missing: legacy_rpc = on answers loopback and trusted_networks only, and admin = "+a.HostPort+" is beyond loopback; name the networks of the web processes")
		}
	}
}

// checkRegistryAccess validates the credentials and certificates for the registry.
func (c *Config) checkRegistryAccess(add func(name, text string)) {
	if c.RegistryUsername == "" && c.RegistryPassword != "" {
		add("cluster.registry_username", "missing: cluster.registry_password is the password of a user")
	}
	if c.RegistryUsername != "" && c.RegistryPassword == "" {
		add("cluster.registry_password", "missing: cluster.registry_username has one; set it or cluster.registry_password_file")
	}
	if strings.Contains(c.RegistryUsername, ":") {
		add("cluster.registry_username", "must have no colon")
	}
	if strings.HasPrefix(c.ClusterRegistry, "static:") && (c.RegistryUsername != "" || c.RegistryTLS) {
		add("cluster.registry", "is a list of nodes, which has no server: leave cluster.registry_username and cluster.registry_tls out")
	}
	if c.ClusterRegistry == storeRegistry && (c.RegistryUsername != "" || c.RegistryTLS) {
		add("cluster.registry", "uses the login and the TLS settings of the store: leave cluster.registry_username and cluster.registry_tls out")
	}
	if !c.RegistryTLS && c.RegistryTLSCA+c.RegistryTLSCert+c.RegistryTLSKey != "" {
		add("cluster.registry_tls", "must be true: with certificates the registry is spoken to with TLS")
		return
	}
	if (c.RegistryTLSCert == "") != (c.RegistryTLSKey == "") {
		add("cluster.registry_tls_key", "cluster.registry_tls_cert and cluster.registry_tls_key are given together or not at all")
	} else if c.RegistryTLSCert != "" {
		if _, err := LoadPair(c.RegistryTLSCert, c.RegistryTLSKey); err != nil {
			add("cluster.registry_tls_cert", err.Error())
		}
	}
	if c.RegistryTLSCA != "" {
		checkCertificates("cluster.registry_tls_ca", c.RegistryTLSCA, add)
	}
}

// checkRegistry checks the syntax of a registry URL. The servers that it names are not contacted
// until the node starts.
func checkRegistry(url, node string, add func(name, text string)) {
	const forms = "must be store, zookeeper://HOST:PORT,...[/PREFIX], etcd://HOST:PORT,...[/PREFIX] or static:NAME=HOST:PORT[*WEIGHT],..."
	if url == storeRegistry {
		return
	}
	if list, ok := strings.CutPrefix(url, "static:"); ok {
		checkStaticRegistry(list, node, add)
		return
	}
	scheme, rest, ok := strings.Cut(url, "://")
	hosts, prefix, _ := strings.Cut(rest, "/")
	if strings.HasPrefix(scheme, "http") || strings.HasPrefix(rest, "http") && strings.Contains(rest, "://") {
		add("cluster.registry", "write the endpoints of etcd as etcd://HOST:PORT,HOST:PORT, and for https set cluster.registry_tls = true")
		return
	}
	if !ok || scheme != "zookeeper" && scheme != "etcd" {
		add("cluster.registry", forms)
		return
	}
	if strings.Contains(hosts, "@") {
		add("cluster.registry", "must name no user: that is cluster.registry_username, and its password cluster.registry_password")
		return
	}
	for host := range strings.SplitSeq(hosts, ",") {
		if !isDialable(host) {
			add("cluster.registry", forms)
			return
		}
	}
	checkRegistryPrefix(prefix, add)
}

// checkRegistryPrefix checks the text after the first slash of a registry URL.
func checkRegistryPrefix(prefix string, add func(name, text string)) {
	if prefix == "" {
		return
	}
	segments := strings.Split(strings.TrimSuffix(prefix, "/"), "/")
	if slices.ContainsFunc(segments, func(s string) bool { return !isPathSegment(s) }) {
		add("cluster.registry", "the prefix must be names without blanks, with one slash between them, as /push/live")
	}
	if segments[0] == "zookeeper" {
		add("cluster.registry", "the prefix /zookeeper is reserved by ZooKeeper; choose another prefix")
	}
}

// checkStaticRegistry checks that a static registry is well formed, has no duplicates and includes
// this node.
func checkStaticRegistry(list, node string, add func(name, text string)) {
	seen, at := map[string]bool{}, map[string]string{}
	for element := range strings.SplitSeq(list, ",") {
		name, addr, _ := strings.Cut(element, "=")
		addr, weight, weighted := strings.Cut(addr, "*")
		switch {
		case name == "" || !isDialable(addr) || weighted && !isNumber(weight, maxClusterWeight):
			add("cluster.registry", "each node must be NAME=HOST:PORT, its admin address, perhaps with its weight, 1 to 1000, as static:a=10.0.0.1:6970,b=10.0.0.2:6970*2")
			return
		case !isNodeName(name):
			add("cluster.registry", nodeNameMessage)
			return
		case seen[name]:
			add("cluster.registry", "the node "+name+" is given twice")
			return
		case at[addr] != "":
			add("cluster.registry", "the nodes "+at[addr]+" and "+name+" have one address, "+addr)
			return
		}
		seen[name], at[addr] = true, name
	}
	if node != "" && !seen[node] {
		add("cluster.registry", "must name this node too: node = "+node)
	}
}

// isDialable reports whether addr is HOST:PORT with a port that can be dialled.
func isDialable(addr string) bool {
	port, ok := portOf(addr)
	return ok && isNumber(port, 65535)
}

// isNumber reports whether text is a number from 1 to maximum.
func isNumber(text string, maximum int) bool {
	n, err := strconv.Atoi(text)
	return err == nil && n >= 1 && n <= maximum
}

// isWildcard reports whether a is a wildcard address, which cannot be advertised to other nodes.
func (a Address) isWildcard() bool {
	host, _, err := net.SplitHostPort(a.HostPort)
	if err != nil || host == "" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsUnspecified()
}
