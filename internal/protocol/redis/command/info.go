package command

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"time"
)

// section is a section of the reply to INFO.
type section struct {
	name      string
	adminOnly bool // shown only to admins
	lines     func(s *Server, f *NodeInfo) []string
}

// sections returns all sections, in the same order as Redis.
func sections() []section {
	return []section{
		{"Server", false, infoServer},
		{"Clients", true, infoClients},
		{"Memory", true, infoMemory},
		{"Persistence", false, infoPersistence},
		{"Stats", true, infoStats},
		{"Replication", false, infoReplication},
		{"Cluster", false, func(*Server, *NodeInfo) []string { return []string{"cluster_enabled:0"} }},
		{"Keyspace", true, func(*Server, *NodeInfo) []string { return nil }},
	}
}

// info is INFO [section …].
func info(c *call) {
	node := c.server.cfg.NodeInfo()
	if !c.session.is(admin) {
		node = NodeInfo{Version: node.Version, Started: node.Started}
	}
	var text strings.Builder
	for _, s := range sections() {
		if s.adminOnly && !c.session.is(admin) || !selectsSection(c.args[1:], s.name) {
			continue
		}
		if text.Len() > 0 {
			text.WriteString("\r\n")
		}
		text.WriteString("# " + s.name + "\r\n")
		for _, line := range s.lines(c.server, &node) {
			text.WriteString(line + "\r\n")
		}
	}
	c.verbatim(text.String())
}

// selectsSection reports whether the arguments of INFO select the given section. If there are no
// arguments, all sections are selected.
func selectsSection(names [][]byte, section string) bool {
	if len(names) == 0 {
		return true
	}
	return slices.ContainsFunc(names, func(name []byte) bool {
		return equalFold(name, section) || equalFold(name, "default") || equalFold(name, "all") || equalFold(name, "everything")
	})
}

func infoServer(s *Server, f *NodeInfo) []string {
	now := s.cfg.Now()
	up := int64(max(0, now.Sub(f.Started)) / time.Second)
	_, port, _ := net.SplitHostPort(f.Addr)
	lines := []string{
		"redis_version:" + redisVersion,
		"gopush_version:" + f.Version,
		"redis_mode:standalone",
		"os:" + runtime.GOOS,
		fmt.Sprint("arch_bits:", 32<<(^uint(0)>>63)),
		fmt.Sprint("server_time_usec:", now.UnixMicro()),
		fmt.Sprint("uptime_in_seconds:", up),
		fmt.Sprint("uptime_in_days:", up/(24*60*60)),
	}
	if f.Addr == "" {
		return lines
	}
	return append(lines, "gopush_node:"+f.Node, fmt.Sprint("process_id:", os.Getpid()), "tcp_port:"+port)
}

func infoClients(_ *Server, f *NodeInfo) []string {
	return []string{fmt.Sprint("connected_clients:", f.Connections), fmt.Sprint("blocked_clients:", f.Blocked)}
}

func infoMemory(*Server, *NodeInfo) []string {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	objects, total, released := samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()
	return []string{
		fmt.Sprint("used_memory:", objects),
		"used_memory_human:" + formatBytes(objects),
		fmt.Sprint("used_memory_rss:", total-released),
		"used_memory_rss_human:" + formatBytes(total-released),
		"maxmemory:0",
		"maxmemory_human:0B",
		"maxmemory_policy:noeviction",
	}
}

// formatBytes formats a number of bytes like the *_human fields of Redis.
func formatBytes(n uint64) string {
	if n < 1024 {
		return fmt.Sprintf("%dB", n)
	}
	v, units := float64(n)/1024, "KMGTPE"
	for v >= 1024 && len(units) > 1 {
		v, units = v/1024, units[1:]
	}
	return fmt.Sprintf("%.2f%c", v, units[0])
}

func infoPersistence(*Server, *NodeInfo) []string {
	return []string{"loading:0", "async_loading:0"}
}

func infoStats(s *Server, f *NodeInfo) []string {
	return []string{
		fmt.Sprint("total_connections_received:", f.Accepted),
		fmt.Sprint("total_commands_processed:", s.Stats.Commands.Load()),
		fmt.Sprint("total_error_replies:", s.Stats.totalErrors()),
		fmt.Sprint("gopush_subscriptions:", f.Subscribers),
		fmt.Sprint("gopush_pushed:", f.Pushed),
		fmt.Sprint("gopush_stored:", f.Stored),
	}
}

func infoReplication(*Server, *NodeInfo) []string {
	return []string{"role:master", "connected_slaves:0", "master_failover_state:no-failover", "master_repl_offset:0"}
}
