package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/config"
)

// clusterArgs has valid settings for a node in a cluster.
var clusterArgs = []string{"--store=redis", "--redis.address=127.0.0.1:6379", "--cluster.registry=etcd://127.0.0.1:2379", "--cluster.secret=0123456789abcdef"}

func TestSectionSettingsComeFromEverySource(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, file string
		environ    []string
		args       []string
		want       int
	}{
		{"default", "", nil, nil, 1},
		{"a line", "cluster.weight = 2", nil, nil, 2},
		{"a table", "loops = 1\n[cluster]\nweight = 3", nil, nil, 3},
		{"an inline table", "cluster = { weight = 3 }", nil, nil, 3},
		{"two tables", "[redis]\ntls = true\n[cluster]\nweight = 4", nil, nil, 4},
		{"a variable over a table", "[cluster]\nweight = 3", []string{"GOPUSH_CLUSTER_WEIGHT=5"}, nil, 5},
		{"a flag over a variable", "", []string{"GOPUSH_CLUSTER_WEIGHT=5"}, []string{"--cluster.weight=6"}, 6},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			c, err := config.Load(append([]string{"--config", writeFile(t, "gopush.toml", row.file)}, row.args...), row.environ)
			if err != nil || c.ClusterWeight != row.want {
				t.Errorf("file %q, environment %q, flags %q: cluster.weight = %d, %v; want %d", row.file, row.environ, row.args, c.ClusterWeight, err, row.want)
			}
		})
	}
}

// TestClusterMistakesAreReported has a row for each validation rule. Each error must name the
// setting and say what to do.
func TestClusterMistakesAreReported(t *testing.T) {
	t.Parallel()
	peers := newCertificateQuery(t)
	peers += "&tls_client_ca=" + certFileOf(peers)
	for _, row := range []struct {
		name string
		args []string // appended to clusterArgs
		want string
	}{
		{"embedded store", []string{"--store=pebble"}, `store = "pebble" (--store): the nodes of a cluster share one store, and only one node can use this one: set store = redis and redis.address`},
		{"store in memory", []string{"--store=memory"}, `store = "memory" (--store): the nodes of a cluster share one store`},
		{"no secret", []string{"--cluster.secret="}, "cluster.secret (--cluster.secret): missing: the nodes of a cluster prove it to each other; set cluster.secret or cluster.secret_file"},
		{"short secret", []string{"--cluster.secret=fifteen-bytes.."}, `cluster.secret = "***" (--cluster.secret): must be 16 bytes or more`},
		{"secret twice", []string{"--cluster.secret-file=/no/file"}, "cluster.secret (--cluster.secret): is given, and so is cluster.secret_file"},
		{"missing password file", []string{"--redis.password-file=/no/file"}, "redis.password (redis.password_file): open /no/file"},
		{"address without port", []string{"--redis.address=redis"}, `redis.address = ["127.0.0.1:6379", "redis"] (--redis.address): each must be HOST:PORT`},
		{"braces in the prefix", []string{"--redis.prefix={a}"}, "redis.prefix"},
		{"a user with an odd password", []string{"--cluster.registry=etcd://root:hu/s,h=1@a:1"}, `cluster.registry = "etcd://***@a:1" (--cluster.registry): must be store, zookeeper://`},
		{"a user in the registry", []string{"--cluster.registry=etcd://root:hush@a:1"}, `cluster.registry = "etcd://***@a:1" (--cluster.registry): must name no user: that is cluster.registry_username`},
		{"a user without a password", []string{"--cluster.registry-username=a"}, "cluster.registry_password: missing: cluster.registry_username has one"},
		{"a password without a user", []string{"--cluster.registry-password=hush"}, "cluster.registry_username: missing"},
		{"a user for a static registry", []string{"--cluster.registry=static:a=h:1", "--node=a", "--cluster.registry-username=a", "--cluster.registry-password=hush"}, "is a list of nodes, which has no server"},
		{"TLS for the registry in the store", []string{"--cluster.registry=store", "--cluster.registry-tls"}, "uses the login and the TLS settings of the store"},
		{"short secret for the registry in the store", []string{"--cluster.registry=store", "--cluster.secret=fifteen-bytes.."}, "must be 16 bytes or more"},
		{"certificates without TLS", []string{"--cluster.registry-tls-ca=ca.pem"}, "cluster.registry_tls: must be true"},
		{"half of a certificate", []string{"--cluster.registry-tls", "--cluster.registry-tls-cert=a"}, "cluster.registry_tls_key: cluster.registry_tls_cert and cluster.registry_tls_key are given together"},
		{"no certificate", []string{"--cluster.registry-tls", "--cluster.registry-tls-cert=/no/a", "--cluster.registry-tls-key=/no/b"}, "cluster.registry_tls_cert = \"/no/a\" (--cluster.registry-tls-cert): open /no/a"},
		{"unknown registry", []string{"--cluster.registry=consul://a:1"}, "cluster.registry = \"consul://a:1\" (--cluster.registry): must be store, zookeeper://"},
		{"registry without port", []string{"--cluster.registry=zookeeper://a,b:2181"}, "must be store, zookeeper://"},
		{"static without names", []string{"--cluster.registry=static:10.0.0.1:6970"}, "each node must be NAME=HOST:PORT"},
		{"static with a name twice", []string{"--cluster.registry=static:a=h:1,a=h:2"}, "the node a is given twice"},
		{"static without a weight", []string{"--cluster.registry=static:a=h:1*0"}, "its weight, 1 to 1000"},
		{"static with too much weight", []string{"--cluster.registry=static:a=h:1*1001"}, "its weight, 1 to 1000"},
		{"static without a port", []string{"--cluster.registry=static:a=h:0"}, "each node must be NAME=HOST:PORT"},
		{"static without a host", []string{"--cluster.registry=static:a=:1"}, "each node must be NAME=HOST:PORT"},
		{"static with an address twice", []string{"--cluster.registry=static:a=h:1,b=h:1*2"}, "the nodes a and b have one address, h:1"},
		{"registry with an invalid port", []string{"--cluster.registry=etcd://a:http"}, "must be store, zookeeper://"},
		{"TLS without certificates", []string{"--cluster.tls"}, "admin = [\"127.0.0.1:6970\"]: must have ?tls_cert=FILE"},
		{"missing CA file", []string{"--cluster.tls", "--advertise-admin=a:1", "--cluster.tls-ca=/no/ca.pem"}, "cluster.tls_ca = \"/no/ca.pem\" (--cluster.tls-ca): open /no/ca.pem"},
		{"CA file without a certificate", []string{"--cluster.tls", "--advertise-admin=a:1", "--cluster.tls-ca=cluster_test.go"}, "no certificate (PEM) is in cluster_test.go"},
		{"client certificate without its key", []string{"--cluster.tls", "--advertise-admin=a:1", "--cluster.tls-cert=c.pem"}, "and cluster.tls_key are given together"},
		{"client certificate without TLS", []string{"--cluster.tls-cert=c.pem", "--cluster.tls-key=k.pem"}, "cluster.tls_cert = \"c.pem\" (--cluster.tls-cert): is given, and cluster.tls = false"},
		{"missing client certificate file", []string{"--cluster.tls", "--advertise-admin=a:1", "--cluster.tls-cert=/no/c.pem", "--cluster.tls-key=/no/k.pem"}, "open /no/c.pem"},
		{"other nodes require a client certificate", []string{"--cluster.tls", "--advertise-admin=a:1", "--admin=127.0.0.1:6970" + peers}, "cluster.tls_cert: missing"},
		{"CA file without TLS", []string{"--cluster.tls-ca=ca.pem"}, "cluster.tls_ca = \"ca.pem\" (--cluster.tls-ca): is given, and cluster.tls = false"},
		{"static without this node", []string{"--cluster.registry=static:a=h:1", "--node=b"}, "must name this node too: node = b"},
		{"weight", []string{"--cluster.weight=0"}, "cluster.weight (--cluster.weight): must be 1 or more"},
		{"no admin listener", []string{"--admin="}, "admin = [] (--admin): missing: other nodes"},
		{"admin on all addresses", []string{"--admin=:6970", "--api-keys=a:12345678"}, "advertise_admin: missing: admin = :6970 does not say where"},
		{"admin on all IPv6 addresses", []string{"--admin=[::]:6970", "--api-keys=a:12345678"}, "advertise_admin: missing: admin = [::]:6970 does not say where"},
		{"name with a slash", []string{"--node=a/b"}, `node = "a/b" (--node): the name of a node in a cluster`},
		{"net/rpc without trusted networks", []string{"--legacy-rpc=on", "--admin=10.0.0.1:6970", "--api-keys=a:12345678"}, "trusted_networks: missing: legacy_rpc = on"},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			_, err := config.Load(append(clusterArgs[:len(clusterArgs):len(clusterArgs)], row.args...), nil)
			if got := fmt.Sprint(err); !strings.Contains(got, row.want) || strings.Count(got, "\n") > 1 {
				t.Errorf("%q:\n%s\nwant one line with\n  %s", row.args, got, row.want)
			}
		})
	}
}

func TestRedisStoreRequiresAddress(t *testing.T) {
	t.Parallel()
	_, err := config.Load([]string{"--store=redis"}, nil)
	if want := "redis.address: missing: store = redis needs the HOST:PORT"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%v, want %s", err, want)
	}
}

func TestRedisAddressRequiresRedisStore(t *testing.T) {
	t.Parallel()
	_, err := config.Load([]string{"--redis.address=a:6379"}, nil)
	if want := "redis.address = [\"a:6379\"] (--redis.address): is given, and store = pebble: nothing would be kept in that Redis; set store = redis"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%v, want %s", err, want)
	}
}

func TestValidClusterSettingsLoad(t *testing.T) {
	t.Parallel()
	pair := newCertificateQuery(t)
	for _, args := range [][]string{
		nil,
		{"--cluster.registry=store", "--cluster.secret=", "--admin=:6970", "--api-keys=backend:0123456789abcdef"},
		{"--cluster.registry=zookeeper://a:2181,b:2181/prefix"},
		{"--cluster.registry=static:a=10.0.0.1:6970*3,b=[::1]:6970", "--node=a"},
		{"--admin=:6970", "--api-keys=a:12345678", "--advertise-admin=10.0.0.1:6970", "--legacy-rpc=on", "--trusted-networks=10.0.0.0/8"},
		{"--cluster.tls", "--admin=127.0.0.1:6970" + pair},
		// These settings are valid for a node behind a proxy that terminates TLS.
		{"--cluster.tls", "--advertise-admin=push.example.com:6970"},
		{"--redis.address=a:1", "--redis.address=b:1", "--redis.sentinel-master=m", "--redis.wait-replicas=1", "--relay=off"},
	} {
		if _, err := config.Load(append(clusterArgs[:len(clusterArgs):len(clusterArgs)], args...), nil); err != nil {
			t.Errorf("%q: %v", args, err)
		}
	}
}

func TestUnknownSettingsInSectionAreReported(t *testing.T) {
	t.Parallel()
	file := writeFile(t, "gopush.toml", "[cluster]\nregistri = 'x'\n[cluster.weight]\na = 1\n[clutter]\nb = 1")
	_, err := config.Load([]string{"--config", file}, nil)
	want := `3 mistakes in the configuration:
  cluster.registri (FILE:2): no such setting; did you mean cluster.registry?
  cluster.weight (FILE:3): must be a string, a number, true or false, or a list of strings; the only sections are ` + sections + `
  clutter (FILE:5): no such setting; the only sections are ` + sections
	if diff := cmp.Diff(want, strings.ReplaceAll(fmt.Sprint(err), file, "FILE")); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestSecretsMayBeInFiles(t *testing.T) {
	t.Parallel()
	c, err := config.Load([]string{"--cluster.secret-file", writeFile(t, "cluster", "0123 456789abcdef\r\n"), "--redis.password-file", writeFile(t, "redis", "pass word")}, nil)
	if err != nil || c.ClusterSecret != "0123 456789abcdef" || c.RedisPassword != "pass word" {
		t.Errorf("cluster.secret, redis.password = %q, %q, %v", string(c.ClusterSecret), string(c.RedisPassword), err)
	}
	for name, text := range map[string]string{"an empty file": "\n", "two lines": "hush-1\nhush-2\n"} {
		_, err := config.Load([]string{"--cluster.secret-file", writeFile(t, "cluster", text)}, nil)
		if got := fmt.Sprint(err); !strings.Contains(got, "must hold one line, the secret") || strings.Contains(got, "hush") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestClusterSecretsAreNeverPrinted(t *testing.T) {
	t.Parallel()
	c, err := config.Load(append(clusterArgs[:len(clusterArgs):len(clusterArgs)], "--cluster.secret=hush-hush-hush-hush", "--redis.password=hush",
		"--cluster.registry-username=a", "--cluster.registry-password=hush"), nil)
	if err != nil {
		t.Fatal(err)
	}
	_, short := config.Load(append(clusterArgs[:len(clusterArgs):len(clusterArgs)], "--cluster.secret=hush"), nil)
	for what, output := range map[string]string{
		"TOML": c.TOML(), "Map": fmt.Sprint(c.Map()), "%v": fmt.Sprintf("%v", c), "%#v": fmt.Sprintf("%#v", c), "a short one": fmt.Sprint(short),
	} {
		if strings.Contains(output, "hush") {
			t.Errorf("%s reveals a secret: %s", what, output)
		}
	}
	if want := "cluster.secret = \"***\""; !strings.Contains(c.TOML(), want) {
		t.Errorf("TOML has no line %s:\n%s", want, c.TOML())
	}
}
