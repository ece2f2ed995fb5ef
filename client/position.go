package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"

	"gopush/internal/message"
)

// maxTimeResponseBytes limits how many bytes are read of the response to a time request.
const maxTimeResponseBytes = 4 << 10

// registerDevice makes Config.Device known to the server before the first connection. Delivery then
// begins after the device's saved position, unless Config.After is set.
func (s *subscription) registerDevice(ctx context.Context) error {
	if s.acks == nil || s.isRegistered {
		return nil
	}
	saved, err := s.acks.register(ctx, s.addrIndex)
	s.isRegistered = err == nil
	if s.isRegistered && !s.hasPosition {
		s.lastID, s.hasPosition = saved, true
	}
	return err
}

// initPosition sets s.lastID, the ID after which delivery begins, from the server's current time.
// It does nothing if that ID is already known. The server derives message IDs from the same clock,
// and the IDs of a key only grow. So every message that is pushed later has a higher ID. See
// docs/migrate/gopush-cluster.md.
func (s *subscription) initPosition(ctx context.Context) error {
	if s.hasPosition {
		return nil
	}
	conn, err := s.addr().dial(ctx, &s.cfg)
	if err != nil {
		return err // err already contains the address.
	}
	defer conn.Close()
	now, err := s.serverTime(conn)
	if err != nil {
		return fmt.Errorf("ask %s for its time: %w", s.addr().host, err)
	}
	s.lastID, s.hasPosition = now&^(message.IDStep-1)-message.IDStep, true
	return nil
}

// serverTime asks the node for its clock, in ticks of 100 ns since the Unix epoch.
func (s *subscription) serverTime(conn net.Conn) (int64, error) {
	resp, _, err := roundTrip(conn, s.addr().newRequest("1/time/get"))
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return 0, withRetryAfter(fmt.Errorf("HTTP status %s: this is no public listener of a node (an admin listener takes pushes, a public one subscribers)", resp.Status), resp)
	default:
		return 0, withRetryAfter(fmt.Errorf("HTTP status %s", resp.Status), resp)
	}
	var response struct {
		Ret  int `json:"ret"`
		Data struct {
			TimeID int64 `json:"timeid"`
		} `json:"data"`
	}
	body := io.LimitReader(resp.Body, maxTimeResponseBytes)
	if err := json.NewDecoder(body).Decode(&response); err != nil {
		return 0, fmt.Errorf("%w: time: %w", errProtocol, err)
	}
	if response.Ret != 0 || response.Data.TimeID < message.IDStep {
		return 0, fmt.Errorf("%w: time %d, ret %d", errProtocol, response.Data.TimeID, response.Ret)
	}
	return response.Data.TimeID, nil
}
