package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"likewise/regions/status"
	"likewise/routing"
)

// healthPath is the page at which a node serves its status.Health to other nodes. The page takes the node's name,
// because another node may have taken over the address.
const healthPath = "/health/"

func (r *Router) serveHealth(w http.ResponseWriter, _ *http.Request) {
	_ = json.NewEncoder(w).Encode(r.deps.Health()) // fails only if the other node has disconnected
}

// ReadHealth asks another node for its health.
func (r *Router) ReadHealth(ctx context.Context, node routing.Node) (*status.Health, error) {
	if r.client == nil {
		return nil, errors.New("this node runs alone")
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+node.PeerAddr+healthPath+node.Name, http.NoBody)
	if err != nil {
		return nil, err
	}

	resp, err := r.client.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s returned %s", node.PeerAddr, resp.Status)
	}

	var health status.Health
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxMessageBytes)).Decode(&health); err != nil {
		return nil, fmt.Errorf("read the reply: %w", err)
	}
	return &health, nil
}
