// Package registry contains the code that all node registries share: the setting that selects a
// registry, the format of a node's record, the reporting of nodes, and the registry's health.
//
//	setting ──Parse──> kind of registry, servers
//	records ──Decode──> serving nodes ──View──> see
//
// A registry compares states instead of following events. One goroutine reads what is registered,
// corrects the entry of this process, and reports the serving nodes if they have changed. Watches,
// sessions, leases and callers only wake that goroutine, and it also reads everything periodically.
// So late, repeated or lost watches, lost replies and lost sessions need no code of their own. A
// process finds its own entry by an ID. If several processes have the same name, the first one
// serves.
//
// A registry that was unreachable for more than a fifth of the session timeout may have ended all
// sessions. The known nodes are then kept for one more session timeout, in which they register
// again, so that an outage of the registry moves no key. If the registry has several servers, a
// process abandons a silent server early enough to continue its session on another one. With
// credentials, the entries belong to the nodes' user, and a refused login counts as an unreachable
// registry.
//
// This package does no I/O.
package registry
