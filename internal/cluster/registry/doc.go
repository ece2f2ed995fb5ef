// Package registry contains the code that all node registries share: the setting that selects a
// registry, the format of a node's record, the reporting of nodes, and the registry's health.
//
//	setting ──Parse──> kind of registry, servers
//	records ──Decode──> serving nodes ──Reporter──> callback of Run
//
// A registry compares states instead of following events. One goroutine reads all entries, corrects
// the entry of this process, and reports the serving nodes if they have changed. Watches, sessions,
// leases and callers only wake that goroutine, and it also reads everything periodically. Late,
// repeated or lost watches, lost replies and lost sessions therefore need no special handling. A
// process recognizes its own entry by an ID. If several processes have the same name, the one that
// registered first serves clients under that name. The serving nodes are these processes, one for
// each name.
//
// A registry that was unreachable for more than a fifth of the session timeout may have ended all
// sessions. The known nodes are then kept for one more session timeout, which gives them time to
// register again. An outage of the registry thus moves no key to another node.
//
// If the registry has several servers, a process abandons a silent server early enough to continue
// its session on another one. If credentials are configured, the entries belong to the user that
// the nodes log in as, and a refused login counts as an unreachable registry.
//
// This package does no I/O.
package registry
