package proof

import (
	"context"
	"fmt"
	"net/http"

	"gopush/internal/testkit/server"
)

// getOps returns the body of a path of a node's ops listener.
func (r *run) getOps(ctx context.Context, n *Node, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Ops+path, nil)
	if err != nil {
		return "", err
	}
	body, err := r.fetch(r.http, req)
	if err != nil {
		return "", fmt.Errorf("get %s of %s: %w", path, n.Name, err)
	}
	return string(body), nil
}

// checkLeaks returns an error if a node has leaked a goroutine since its last start.
func (r *run) checkLeaks(ctx context.Context) error {
	for _, n := range r.cfg.Topology.Nodes {
		profile, err := r.getOps(ctx, n, server.LeakProfile)
		if err != nil {
			return err
		}
		if err := server.CheckLeaks(profile); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	return nil
}
