package registry

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"gopush/internal/cluster"
)

// Kind is the kind of a registry.
type Kind string

// The supported kinds of registry.
const (
	ZooKeeper Kind = "zookeeper"
	Etcd      Kind = "etcd"
	Static    Kind = "static"
	Store     Kind = "store" // the shared store
)

// MaxWeight is the largest weight of a node. Entries with a larger weight are rejected.
const MaxWeight = 1000

// Setting is the parsed value of cluster.registry.
type Setting struct {
	Kind    Kind
	Servers []string       // HOST:PORT of at least one server; empty for Static and Store
	Prefix  string         // path prefix; empty, or with a leading and no trailing slash
	Nodes   []cluster.Node // name, weight and admin address of each node; only for Static
}

// Parse parses the value of cluster.registry, which has one of these forms:
//
//	store
//	zookeeper://HOST:PORT,...[/PREFIX]
//	etcd://HOST:PORT,...[/PREFIX]
//	static:NAME=HOST:PORT[*WEIGHT],...
func Parse(setting string) (Setting, error) {
	if Kind(setting) == Store {
		return Setting{Kind: Store}, nil
	}
	if list, ok := strings.CutPrefix(setting, "static:"); ok {
		return parseStatic(list)
	}
	scheme, rest, _ := strings.Cut(setting, "://")
	kind := Kind(scheme)
	if kind != ZooKeeper && kind != Etcd {
		return Setting{}, fmt.Errorf("%q must be store, or begin with static:, zookeeper:// or etcd://", setting)
	}
	hosts, prefix, slash := strings.Cut(rest, "/")
	s := Setting{Kind: kind, Servers: strings.Split(hosts, ",")}
	for _, server := range s.Servers {
		if err := checkHostPort(server); err != nil {
			return Setting{}, fmt.Errorf("server %q: %w", server, err)
		}
	}
	if slash && prefix != "" {
		s.Prefix = "/" + strings.TrimSuffix(prefix, "/")
	}
	return s, checkPrefix(s.Prefix)
}

// checkPrefix returns an error if ZooKeeper would reject prefix as a path.
func checkPrefix(prefix string) error {
	if prefix == "" {
		return nil
	}
	for segment := range strings.SplitSeq(prefix[1:], "/") {
		if segment == "" || !isValidSegment(segment) {
			return fmt.Errorf("prefix %q must be names with one slash between them, as /push/live", prefix)
		}
	}
	if prefix == "/zookeeper" || strings.HasPrefix(prefix, "/zookeeper/") {
		return errors.New("prefix /zookeeper is reserved by ZooKeeper; choose another prefix")
	}
	return nil
}

// CheckName returns an error if a node cannot be registered under name.
func CheckName(name string) error {
	if name == "" || !isValidSegment(name) || strings.ContainsAny(name, "/,=*") {
		return fmt.Errorf("the name of a node, %q, must not be empty, . or .., and must not contain spaces or any of / , = *", name)
	}
	return nil
}

// isValidSegment reports whether s is allowed as an element of a path.
func isValidSegment(s string) bool {
	return s != "." && s != ".." && !strings.ContainsFunc(s, isForbiddenInPath)
}

// isForbiddenInPath reports whether c is a space, or a character that ZooKeeper rejects in a path.
func isForbiddenInPath(c rune) bool {
	isSurrogateOrPrivate := c >= 0xd800 && c <= 0xf8ff
	isSpecialOrAbove := c >= 0xfff0
	return c == ' ' || unicode.IsControl(c) || isSurrogateOrPrivate || isSpecialOrAbove
}

func parseStatic(list string) (Setting, error) {
	s := Setting{Kind: Static}
	for element := range strings.SplitSeq(list, ",") {
		n, err := parseNode(element)
		if err != nil {
			return Setting{}, fmt.Errorf("node %q: %w", element, err)
		}
		if slices.ContainsFunc(s.Nodes, func(other cluster.Node) bool { return other.Name == n.Name }) {
			return Setting{}, fmt.Errorf("the node %s is given twice", n.Name)
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s, nil
}

// parseNode reads NAME=HOST:PORT[*WEIGHT].
func parseNode(element string) (cluster.Node, error) {
	name, addr, found := strings.Cut(element, "=")
	if !found {
		return cluster.Node{}, errors.New("must be NAME=HOST:PORT, with the port of the node's admin listener")
	}
	n := cluster.Node{Name: name, Weight: 1}
	addr, weight, hasWeight := strings.Cut(addr, "*")
	if hasWeight {
		w, err := strconv.Atoi(weight)
		if err != nil || w < 1 || w > MaxWeight {
			return n, fmt.Errorf("the weight after * must be a number from 1 to %d", MaxWeight)
		}
		n.Weight = w
	}
	n.Admin = []string{addr}

	if err := CheckName(name); err != nil {
		return n, err
	}
	return n, checkHostPort(addr)
}

func checkHostPort(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" || strings.ContainsAny(host, " \t@/") {
		return errors.New("must be HOST:PORT")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return errors.New("the port must be a number from 1 to 65535")
	}
	return nil
}

// Access holds the credentials for a registry's servers. The zero value means no login and no TLS.
type Access struct {
	Username string // user in etcd or in ZooKeeper's digest scheme; may be empty
	Password string
	TLS      *tls.Config // nil disables TLS; ServerName defaults to the server's host
}
