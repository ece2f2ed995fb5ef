package main

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"gopush/examples/lib/node"
)

// demo serves the buttons that add the crowd and kill the node. A real app has none of this.
type demo struct {
	node       *node.Node
	startCrowd func() context.CancelFunc

	mu        sync.Mutex
	stopCrowd context.CancelFunc // is nil without a crowd
}

// ServeHTTP applies the action in the request's body, if there is one, and responds with the state.
func (d *demo) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()

	switch r.PostFormValue("action") {
	case "add-crowd":
		if d.stopCrowd == nil {
			d.stopCrowd = d.startCrowd()
		}
	case "remove-crowd":
		if d.stopCrowd != nil {
			d.stopCrowd()
			d.stopCrowd = nil
		}
	case "kill-node":
		d.node.Kill()
	case "start-node":
		if err := d.node.Restart(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	}
	json.NewEncoder(w).Encode(map[string]bool{"hasCrowd": d.stopCrowd != nil, "isNodeRunning": d.node.IsRunning()})
}
