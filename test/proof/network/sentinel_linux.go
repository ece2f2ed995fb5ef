package network

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit/server"
)

// masterName is the name under which the Sentinels know the master.
const masterName = "proof"

// sentinelGroup is one master with its replicas and Sentinels. In Network.store, the servers that
// hold data come before the Sentinels. The first server is the initial master.
type sentinelGroup struct {
	n          *Network
	allStarted atomic.Bool
}

// dataServers returns the number of servers that are not Sentinels.
func (s *sentinelGroup) dataServers() int { return 1 + s.n.setup.Replicas }

// configure gives the ith server a configuration file. The server writes its current role to that
// file, so the role survives a restart.
func (s *sentinelGroup) configure(p *server.Process, i int) {
	h, first := s.n.store[i], s.n.store[0].IP
	file := filepath.Join(s.n.setup.Dir, h.Name+".conf")
	settings, program, args := "", p.Command().Args[0], p.Command().Args[1:]
	switch {
	case i >= s.dataServers():
		settings = fmt.Sprintf("sentinel monitor %[1]s %s %d %d\n"+
			"sentinel down-after-milliseconds %[1]s %[5]s\nsentinel failover-timeout %[1]s 3000\n",
			masterName, first, redisPort, s.n.setup.Sentinels/2+1, failAfter)
		args = []string{"--sentinel", "--bind", h.IP, "--port", fmt.Sprint(redisPort), "--protected-mode", "no"}
	case i > 0:
		settings = fmt.Sprintf("replicaof %s %d\n", first, redisPort)
	}
	write := sync.OnceFunc(func() {
		// If writing fails, the server reports the missing file when it starts.
		_ = os.WriteFile(file, []byte(settings), 0o600)
	})
	p.Command = func() *exec.Cmd {
		write()
		return exec.Command(program, slices.Concat([]string{file}, args)...)
	}
}

// checkReady implements serverGroup. Once all servers were started, it returns nil only if the
// master has all its replicas and every Sentinel is ready for a failover.
func (s *sentinelGroup) checkReady(ctx context.Context, i int) error {
	if i == len(s.n.store)-1 {
		s.allStarted.Store(true)
	}
	if !s.allStarted.Load() {
		return s.checkData(ctx, min(i+1, s.dataServers()))
	}
	if err := s.checkData(ctx, s.dataServers()); err != nil {
		return err
	}
	master, err := s.findMaster(ctx, 0)
	for i := s.dataServers(); i < len(s.n.store) && err == nil; i++ {
		err = s.checkSentinel(ctx, i, s.n.store[master].IP)
	}
	return err
}

// checkData checks the given number of servers at the start of Network.store. It returns nil if one
// of these servers is the master and all other servers replicate that master.
func (s *sentinelGroup) checkData(ctx context.Context, count int) error {
	for i, h := range s.n.store[:count] {
		c := s.n.redisClient(i)
		defer c.Close()
		role, err := replicationInfo(ctx, c)
		switch {
		case err != nil:
			return err
		case role["role"] == "master" && role["connected_slaves"] != fmt.Sprint(count-1):
			return fmt.Errorf("%s has %s replicas", h.Name, role["connected_slaves"])
		case role["role"] != "master" && role["master_link_status"] != "up":
			return fmt.Errorf("%s is not up to date", h.Name)
		}
	}
	return nil
}

// checkSentinel returns nil if the ith server knows the master, its replicas and the other
// Sentinels.
func (s *sentinelGroup) checkSentinel(ctx context.Context, i int, masterIP string) error {
	c := s.n.redisClient(i)
	defer c.Close()
	cmd := redis.NewMapStringStringCmd(ctx, "SENTINEL", "MASTER", masterName)
	if err := c.Process(ctx, cmd); err != nil {
		return err
	}
	for field, want := range map[string]string{
		"ip": masterIP, "flags": "master",
		"num-slaves": fmt.Sprint(s.n.setup.Replicas), "num-other-sentinels": fmt.Sprint(s.n.setup.Sentinels - 1),
	} {
		if got := cmd.Val()[field]; got != want {
			return fmt.Errorf("%s reports %s = %q, want %q", s.n.store[i].Name, field, got, want)
		}
	}
	return nil
}

// findMaster implements serverGroup.
func (s *sentinelGroup) findMaster(ctx context.Context, _ int) (int, error) {
	for i := range s.dataServers() {
		c := s.n.redisClient(i)
		defer c.Close()
		if role, err := replicationInfo(ctx, c); err == nil && role["role"] == "master" {
			return i, nil
		}
	}
	return 0, errors.New("no server is the master")
}
