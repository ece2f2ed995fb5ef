package main

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"

	"gopush/internal/config"
	"gopush/internal/node"
)

// announceReady reports that the node has started. It prints a greeting, or logs one line if the
// log format is JSON.
func announceReady(w io.Writer, log *slog.Logger, c config.Config, n *node.Node) {
	addrs := n.Addrs()
	var hints []string
	if isInContainer() {
		hints = containerHints(&c)
	}
	if c.LogFormat != "json" {
		state := "ready"
		if n.IsWaitingToJoin() {
			state = "waiting to join (the log says why)"
		}
		printGreeting(w, state, c, addrs, hints...)
		return
	}
	if len(hints) > 0 {
		log = log.With("hint", strings.Join(hints, " "))
	}
	log.Info("ready", "version", strings.TrimPrefix(version(), "gopush "), "public", addrStrings(addrs.Public), "admin", addrStrings(addrs.Admin), "ops", addrStrings(addrs.Ops))
}

func addrStrings(addrs []net.Addr) []string {
	all := make([]string, len(addrs))
	for i, a := range addrs {
		all[i] = a.String()
	}
	return all
}

// printGreeting prints the node's state, the addresses of the listeners, any hints about them, and
// commands to try next.
func printGreeting(w io.Writer, state string, c config.Config, addrs node.Addrs, hints ...string) {
	where := c.Store
	if c.Store == "pebble" {
		where = c.Data
	}
	fmt.Fprintf(w, "gopush is %s: store %s, auth %s%s\n", state, where, c.Auth, clusterNote(c))
	printListeners(w, "public", "clients subscribe", c.Public, addrs.Public)
	printListeners(w, "admin", "backends push", c.Admin, addrs.Admin)
	if url := consoleURL(c, addrs); url != "" {
		fmt.Fprintf(w, "  %-7s %-22s who is connected, what is wrong, what became of a message\n", "console", url)
	}
	printListeners(w, "ops", "health and metrics", c.Ops, addrs.Ops)
	if len(hints) > 0 {
		fmt.Fprintln(w, strings.Join(hints, "\n  "))
	}
	if commands := suggestCommands(c, addrs); len(commands) > 0 {
		fmt.Fprintf(w, "Try in another terminal:\n  %s\n", strings.Join(commands, "\n  "))
	}
}

// consoleURL returns the URL of the console for a browser on this machine, or "" if there is no
// console.
func consoleURL(c config.Config, addrs node.Addrs) string {
	if c.Console != "on" || len(addrs.Admin) == 0 {
		return ""
	}
	admin, ok := firstListener(c.Admin, addrs.Admin)
	if !ok {
		admin.hostPort = addrs.Admin[0].String() // The browser will warn about the certificate.
	}
	if admin.TLS() {
		return "https://" + admin.hostPort + "/"
	}
	return "http://" + admin.hostPort + "/"
}

// clusterNote returns the part of the startup message that says whether the node is in a cluster.
// It points out a node that has a shared store but is in no cluster, which is a mistake if other
// nodes use the same store.
func clusterNote(c config.Config) string {
	switch {
	case c.ClusterRegistry != "":
		return ", in a cluster"
	case c.Store == "redis", c.Store == "postgres":
		return ", no cluster (cluster.registry is not set)"
	}
	return ""
}

// printListeners prints a line for each listener of one kind. The configured address shows whether
// it uses TLS, and the bound address has the actual port.
func printListeners(w io.Writer, kind, purpose string, configured []config.Address, bound []net.Addr) {
	for i, addr := range bound {
		suffix := ""
		if i < len(configured) && configured[i].TLS() {
			suffix = ", TLS"
		}
		fmt.Fprintf(w, "  %-7s %-22s %s%s\n", kind, addr, purpose, suffix)
	}
}
