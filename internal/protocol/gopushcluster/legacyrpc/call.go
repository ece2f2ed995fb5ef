package legacyrpc

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"

	"gopush/internal/message"
)

// Errors of calls, with the same texts as in gopush-cluster.
var (
	errParam = errors.New("parameter error")
	errToken = errors.New("token exist")
	errNode  = errors.New("key not belong this comet")
)

// Errors that gopush-cluster does not have.
var (
	errHistory  = errors.New("too many messages for one answer, read them with /1/msg/get of a node")
	errBusy     = errors.New("too many messages are being read now, try again later")
	errInternal = errors.New("internal error, the log of the node has it")
	// errPartial means that a push failed for some of its keys. It is not sent to the caller,
	// because the reply already lists those keys.
	errPartial = errors.New("some keys failed")
)

// runCall runs a call, counts it, and returns the error to send to the caller.
func (s *Server) runCall(method string, work func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	err := s.publicError(method, work(ctx))
	s.cfg.Metrics.countCall(method, outcomeOf(err))
	if err == errPartial {
		return nil
	}
	return err
}

// publicError converts err to the error that the caller gets. It hides details of the store, such
// as its address, and logs unexpected errors.
func (s *Server) publicError(method string, err error) error {
	switch {
	case err == nil, err == errHistory, err == errBusy, err == errPartial:
		return err
	case errors.Is(err, message.ErrKey):
		return errParam
	case isCallerError(err):
		return err
	case errors.Is(err, message.ErrUnavailable):
		return message.ErrUnavailable
	case errors.Is(err, message.ErrUnknown), errors.Is(err, context.DeadlineExceeded):
		return message.ErrUnknown
	}
	s.cfg.Log.Error("net/rpc call failed", "method", method, "err", err)
	return errInternal
}

func outcomeOf(err error) string {
	switch {
	case err == nil:
		return outcomeOK
	case err == errPartial:
		return outcomePartial
	case isCallerError(err):
		return outcomeRefused
	}
	return outcomeFailed
}

// isCallerError reports whether err is the caller's fault rather than a failure of the node.
func isCallerError(err error) bool {
	callerErrors := []error{errParam, errToken, errNode, message.ErrTooLarge, message.ErrIDTooLow, message.ErrIDAhead, message.ErrStream}
	return slices.ContainsFunc(callerErrors, func(callerErr error) bool { return errors.Is(err, callerErr) })
}

func (s *Server) checkKey(key string) error {
	return message.CheckKey(key, s.cfg.Settings().MaxKeyBytes)
}

// newPush returns a push with the payload msg and no key. The lifetime is given in seconds and must
// fit in 32 bits. The payload may be any bytes, because backends of gopush-cluster also push plain
// text. Clients that expect JSON receive plain text as a JSON string.
func newPush(msg json.RawMessage, expire uint) (message.Push, error) {
	if expire > math.MaxUint32 || len(msg) == 0 {
		return message.Push{}, errParam
	}
	return message.Push{Payload: msg, Expire: time.Duration(expire) * time.Second}, nil
}

// publish pushes p once to each distinct key, and returns the keys that failed and one of their
// errors. It skips empty keys, which result when backends of gopush-cluster send a comma-separated
// list of keys with an extra comma.
func (s *Server) publish(ctx context.Context, keys []string, p message.Push) (failed []string, reason error) {
	valid := make([]string, 0, len(keys))
	seen := make(map[string]bool, len(keys))
	for _, key := range keys {
		if key == "" || seen[key] {
			continue
		}
		seen[key] = true
		err := s.checkKey(key)
		if err == nil && p.Expire == 0 && s.cfg.BelongsToComet != nil && s.cfg.BelongsToComet(ctx, key) {
			err = errNode
		}
		if err != nil {
			failed, reason = append(failed, key), err
			continue
		}
		valid = append(valid, key)
	}
	var rejected []string
	for chunk := range slices.Chunk(valid, maxPushes) {
		pushes := pushesForKeys(chunk, p)
		results := s.cfg.Keys.Publish(ctx, pushes)
		s.messageProcesses.save(ctx, pushes, results)
		for i, result := range results {
			switch {
			case result.Err == nil:
			case p.IDs != message.IDRange{} && (errors.Is(result.Err, message.ErrIDTooLow) || errors.Is(result.Err, message.ErrIDAhead)):
				rejected = append(rejected, chunk[i])
			default:
				failed, reason = append(failed, chunk[i]), result.Err
			}
		}
	}
	if rejected == nil {
		return failed, reason
	}
	return s.publishWithoutID(ctx, rejected, p, failed, reason)
}

// publishWithoutID repeats the push p for the keys in "rejected", and lets gopush choose the
// message ID. The first attempt requested a specific ID, and failed because the key already had a
// later message or the ID was too far ahead of the clock.
func (s *Server) publishWithoutID(ctx context.Context, rejected []string, p message.Push, failed []string, reason error) ([]string, error) {
	p.IDs = message.IDRange{}
	more, err := s.publish(ctx, rejected, p)
	if err != nil {
		reason = err
	}
	return append(failed, more...), reason
}

func pushesForKeys(keys []string, p message.Push) []message.Push {
	pushes := make([]message.Push, len(keys))
	for i, key := range keys {
		pushes[i] = p
		pushes[i].Key = key
	}
	return pushes
}

// pushOne is like publish, for a single key.
func (s *Server) pushOne(ctx context.Context, key string, p message.Push) error {
	if err := s.checkKey(key); err != nil {
		return err
	}
	_, err := s.publish(ctx, []string{key}, p)
	return err
}

// pushMany is like publish, for calls whose reply lists the failed keys.
func (s *Server) pushMany(ctx context.Context, method string, keys []string, p message.Push) (failed []string, err error) {
	failed, reason := s.publish(ctx, keys, p)
	if reason == nil {
		return nil, nil
	}
	s.publicError(method, reason) // The result is unused: the call only logs an unexpected error.
	return failed, errPartial
}
