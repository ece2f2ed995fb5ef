package clients

import (
	"gopush/internal/access/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// Stream checks that the client may use the stream at key. The client must subscribe to the key,
// and must be allowed to resume that subscription. The result "confirm" is that of History.
func (sv *Service) Stream(s gateway.Session, key string) (confirm func(first, last int64) error, err error) {
	if !s.Subscribes(key, gateway.Live) {
		return nil, ErrDenied
	}
	ref, client := s.Ref(key), accessRequest(s, auth.Subscribe, key, proofFor(s, key))
	if ref&deniedResume != 0 || !sv.guard.Access().MayResume(client, originOf(ref) == byClient, nil) {
		return nil, Explained{ErrDenied, auth.ErrResume}
	}
	report, isRemoved := s.ReadReport(), s.WatchRemoval(key)
	return func(first, last int64) error {
		if isRemoved() {
			return message.ErrRemoved
		}
		if first != 0 {
			report.Add(key, first, last)
		}
		return nil
	}, nil
}
