package instore

import (
	"encoding/json"
	"fmt"
	"slices"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
	"gopush/internal/store"
)

// leaseData is the content of a lease. Unknown fields are ignored.
type leaseData struct {
	Name   string          `json:"name"`
	Host   string          `json:"host"`
	Record json.RawMessage `json:"record"` // the result of registry.Encode
}

// process is a process that has a lease.
type process struct {
	cluster.Node
	host string
}

func encodeLease(n cluster.Node, host, id string) []byte {
	data, err := json.Marshal(leaseData{n.Name, host, registry.Encode(n, id)})
	if err != nil {
		panic("instore: encode a lease: " + err.Error())
	}
	return data
}

func decodeLease(l store.Lease) (process, error) {
	var data leaseData
	if err := json.Unmarshal([]byte(l.Data), &data); err != nil {
		return process{}, err
	}
	if err := registry.CheckName(data.Name); err != nil {
		return process{}, err
	}
	p, err := registry.Decode(data.Name, data.Record)
	if err == nil && p.ID != l.ID {
		err = fmt.Errorf("the lease describes another process, %q", p.ID)
	}
	return process{p.Node, data.Host}, err
}

// servingProcesses returns the first process of each name, in the order of the leases.
func (r *Registry) servingProcesses(leases []store.Lease) (serving []process) {
	for _, l := range leases {
		p, err := decodeLease(l)
		if err != nil {
			r.cfg.Log.Debug("an invalid lease in the store is ignored", "id", l.ID, "error", err)
			continue
		}
		p.Self = l.ID == r.id
		if indexOf(serving, p.Name) < 0 {
			serving = append(serving, p)
		}
	}
	return serving
}

// indexOf returns the index of the process with the given node name, or -1.
func indexOf(processes []process, name string) int {
	return slices.IndexFunc(processes, func(p process) bool { return p.Name == name })
}

func nodesOf(processes []process) (nodes []cluster.Node) {
	for _, p := range processes {
		nodes = append(nodes, p.Node)
	}
	return nodes
}
