package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"gopush/internal/cluster/link"
	"gopush/internal/peers"
)

// sendFunc sends a request over a link and waits for the answer.
type sendFunc func(context.Context, *link.Link) error

// sendToAll calls "send" once for each other process that may have clients, and returns the sorted
// names of those for which that failed or was not possible. The calls are concurrent.
//
// A process that begins to serve later does not need the request, because it first learns from the
// store whose access has ended.
func (p *Peers) sendToAll(ctx context.Context, send sendFunc) []string {
	// The linked processes come first, so that a slow store does not delay their requests.
	linked, linksDown := p.linkStates()
	failedLinked := p.sendToEach(ctx, linked, send)

	// The store knows the remaining processes.
	listed, unsure := listOthers(ctx, p.processes, p.name)
	unlinked := p.unlinked(listed, linked)
	failedUnlinked := p.sendToEach(ctx, unlinked, send)

	// A node whose link is down is missing, unless its process has just been tried without that
	// link.
	untried := slices.DeleteFunc(linksDown, func(name string) bool { return hasName(unlinked, name) })
	return sortedSet(slices.Concat(failedLinked, failedUnlinked, untried, unsure))
}

// linkStates returns the processes to which a link is up, and the names of the other nodes to which
// it is down.
func (p *Peers) linkStates() (up []Process, down []string) {
	for _, l := range p.links.All() {
		if h, _ := l.Hello(); l.Up() {
			up = append(up, processOf(h))
		} else if l.Name() != p.name {
			down = append(down, l.Name())
		}
	}
	return up, down
}

// unlinked returns the listed processes and those that have dialled this node, without the linked
// ones. A process that has dialled may be too new to be listed.
func (p *Peers) unlinked(listed, linked []Process) (rest []Process) {
	for _, h := range p.links.AcceptedHellos() {
		listed = append(listed, processOf(h))
	}
	for _, proc := range listed {
		if !hasInstance(linked, proc.Instance) && !hasInstance(rest, proc.Instance) {
			rest = append(rest, proc)
		}
	}
	return rest
}

func processOf(h link.Hello) Process { return Process{h.Name, h.Instance, h.Admin} }

// sendToEach calls "send" concurrently for the given processes, and returns the names of those for
// which it has failed.
func (p *Peers) sendToEach(ctx context.Context, processes []Process, send sendFunc) (failed []string) {
	errs := make([]error, len(processes))
	var wg sync.WaitGroup
	for i, proc := range processes {
		wg.Go(func() { errs[i] = p.sendTo(ctx, proc, send) })
	}
	wg.Wait()
	for i, proc := range processes {
		if errs[i] != nil {
			p.log.Debug("a node has not confirmed a request", "node", proc.Name, "err", errs[i])
			failed = append(failed, proc.Name)
		}
	}
	return failed
}

// sendTo calls "send" with the link to proc. If there is none, it opens one for this call.
func (p *Peers) sendTo(ctx context.Context, proc Process, send sendFunc) error {
	if l := p.linkTo(proc); l != nil {
		return send(ctx, l)
	}
	dialCtx, cancel := context.WithTimeout(ctx, peers.AnswerTimeout)
	defer cancel()
	l, closeLink, err := p.links.Visit(dialCtx, link.Peer{Name: proc.Name, Addrs: p.list.addresses(proc.Name, proc.Admin)})
	if err != nil {
		return err
	}
	defer closeLink()
	if h, _ := l.Hello(); h.Instance != proc.Instance {
		return fmt.Errorf("node %s: another process of this name answers at its address", proc.Name)
	}
	return send(ctx, l)
}

// linkTo returns the link to proc if it is up, and otherwise nil.
func (p *Peers) linkTo(proc Process) *link.Link {
	if l := p.links.To(proc.Name); l != nil && l.Up() {
		if h, _ := l.Hello(); h.Instance == proc.Instance {
			return l
		}
	}
	return nil
}

// AskProcess is like Call, but also reaches a process to which this node has no link.
func (p *Peers) AskProcess(ctx context.Context, proc Process, topic, query string) (texts []string, err error) {
	err = p.sendTo(ctx, proc, func(ctx context.Context, l *link.Link) (err error) {
		texts, err = l.Inquire(ctx, topic, query)
		return err
	})
	return texts, err
}
