package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

// nodeSet has an item for each node that has served clients. Its value is empty while the node is
// in the cluster, and then the time at which another node has missed it, in the format of RFC 3339.
const nodeSet = "why:nodes"

// departures remembers when nodes have left the cluster, because their connection records leave
// with them. It uses the store, so that the knowledge outlasts a restart. Each node writes the
// items of all nodes that it sees, because a node that crashes cannot write its own.
type departures struct{ cfg *Config }

// present returns the sorted names of the nodes that may have clients.
func (d *departures) present() []string {
	return slices.Sorted(slices.Values(append(d.cfg.Nodes.Others(), d.cfg.Nodes.Self())))
}

// run saves each change of the nodes until ctx ends.
func (d *departures) run(ctx context.Context) {
	if d.cfg.Cluster == nil {
		return
	}

	var saved []string
	for range sleep.NowAndTicks(ctx, checkInterval) {
		present := d.present()
		if slices.Equal(present, saved) {
			continue
		}
		if err := d.save(ctx, saved, present); err != nil {
			d.cfg.Log.Debug("the list of nodes is not saved yet", "err", err)
			continue
		}
		saved = present
	}
}

// save updates the items after the nodes have changed from "before" to "present".
func (d *departures) save(ctx context.Context, before, present []string) error {
	stored, err := d.cfg.Items.ListItems(ctx, nodeSet, "", "", 0)
	if err != nil {
		return fmt.Errorf("read the nodes: %w", err)
	}

	var changed []store.Item
	for _, name := range present {
		changed = append(changed, store.Item{Set: nodeSet, Name: name})
	}

	// A node may also have left while no other node was running.
	left := slices.Clone(before)
	for _, item := range stored {
		if item.Value == nil && !slices.Contains(left, item.Name) {
			left = append(left, item.Name)
		}
	}
	now := d.cfg.Now()
	// The item must outlast the other nodes' records of that time, which are removed in whole files.
	expires := now.Add(2*d.cfg.RecordsKeep + time.Hour)
	for _, name := range left {
		if !slices.Contains(present, name) {
			changed = append(changed, store.Item{Set: nodeSet, Name: name, Value: now.AppendFormat(nil, time.RFC3339Nano), Expires: expires})
		}
	}
	return d.cfg.Items.PutItems(store.WithReserve(ctx), changed)
}

// list returns the nodes that have left, except those that were still asked and did not answer.
func (d *departures) list(ctx context.Context, missing []string) (all []why.Departure, err error) {
	if d.cfg.Cluster == nil {
		return nil, nil
	}
	stored, err := d.cfg.Items.ListItems(ctx, nodeSet, "", "", 0)
	if err != nil {
		return nil, fmt.Errorf("read the nodes that have left: %w", err)
	}

	asked := slices.Concat(d.present(), missing)
	for _, item := range stored {
		if slices.Contains(asked, item.Name) {
			continue
		}
		left, err := time.Parse(time.RFC3339Nano, string(item.Value))
		if err != nil { // The node has only just left.
			left = d.cfg.Now()
		}
		all = append(all, why.Departure{Node: item.Name, Time: left})
	}
	return all, nil
}
