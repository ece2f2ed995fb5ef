package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
)

const (
	addressPrefix = "10.77.0" // address prefix of all hosts; not visible outside the lab
	maxHosts      = 250
)

// Lab is a network of hosts that can reach each other.
type Lab struct {
	home     *os.File   // the original network namespace of the test process
	switchNS *namespace // the namespace of the switch
	delayer  *delayer   // delays packets
	mu       sync.Mutex // guards the fields below; held while ip or nft runs, for a few milliseconds
	hosts    []*Host
	rules    []*Rule // active rules, in the order in which they were added
}

// New returns a network without hosts. If a prerequisite is missing, the error names it.
func New() (*Lab, error) {
	if err := CheckPrerequisites(); err != nil {
		return nil, err
	}
	home, err := os.Open(threadNamespacePath)
	if err != nil {
		return nil, err
	}
	l := &Lab{home: home, delayer: newDelayer()}
	l.switchNS, err = unshare(home)
	if err == nil {
		err = l.switchNS.ip("link add switch type bridge\nlink set switch up")
	}
	if err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// CheckPrerequisites returns an error if a prerequisite of a Lab is missing. Even if it returns
// nil, New can still fail.
func CheckPrerequisites() error {
	var missing []string
	for program, debianPackage := range map[string]string{"ip": "iproute2", "nft": "nftables", "nsenter": "util-linux"} {
		if _, err := exec.LookPath(program); err != nil {
			missing = append(missing, debianPackage)
		}
	}
	slices.Sort(missing)
	switch {
	case len(missing) > 0:
		return fmt.Errorf("no %s here, make deps installs it", strings.Join(missing, ", no "))
	case os.Geteuid() != 0:
		return errors.New("network namespaces need root")
	}
	return nil
}

// Host adds a host.
func (l *Lab) Host(name string) (*Host, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.hosts) == maxHosts {
		return nil, fmt.Errorf("host %s: the limit of %d hosts is reached", name, maxHosts)
	}
	h := &Host{Name: name, lab: l}
	err := h.attach(len(l.hosts) + 1)
	if err != nil {
		h.close()
		return nil, fmt.Errorf("host %s: %w", name, err)
	}
	l.hosts = append(l.hosts, h)
	return h, nil
}

// Close removes the network. Processes on its hosts keep running, but are disconnected.
func (l *Lab) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range l.hosts {
		h.close()
	}
	l.delayer.close()
	if l.switchNS != nil {
		l.switchNS.close()
	}
	l.home.Close()
}

// Hosts returns all hosts in the order in which they were added.
func (l *Lab) Hosts() []*Host {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.hosts)
}

// updateRules adds and removes rules, and reconfigures the affected hosts.
func (l *Lab) updateRules(ctx context.Context, add, remove []*Rule) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rules = slices.DeleteFunc(l.rules, func(r *Rule) bool { return slices.Contains(remove, r) })
	l.rules = append(l.rules, add...)
	var errs []error
	for _, h := range l.hosts {
		affectsHost := func(r *Rule) bool { return r.From == h || r.To == h }
		if slices.ContainsFunc(add, affectsHost) || slices.ContainsFunc(remove, affectsHost) {
			errs = append(errs, h.applyRules(l.rules))
		}
	}
	return errors.Join(append(errs, ctx.Err())...)
}
