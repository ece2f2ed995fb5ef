package proof

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"gopush/internal/testkit/server"
)

// getOps returns the body of a path of a node's ops listener. A status other than 200 is an error.
func (r *run) getOps(ctx context.Context, n *Node, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Ops+path, nil)
	if err != nil {
		return "", err
	}
	r.authorize(req)
	resp, err := r.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s of %s answers %s: %s", path, n.Name, resp.Status, body)
	}
	return string(body), err
}

// checkLeaks returns an error if a node has leaked a goroutine since its last start.
func (r *run) checkLeaks(ctx context.Context) error {
	for _, n := range r.cfg.Topology.Nodes {
		profile, err := r.getOps(ctx, n, server.LeakProfile)
		if err != nil {
			return fmt.Errorf("get the leaked goroutines of %s: %w", n.Name, err)
		}
		if err := server.CheckLeaks(profile); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	return nil
}
