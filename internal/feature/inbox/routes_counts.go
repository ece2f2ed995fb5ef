package inbox

import (
	"errors"
	"net/http"

	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/web"
)

// serveCounts returns a client's unread counts.
func (h publicHandlers) serveCounts(r *http.Request) (any, error) {
	if _, err := web.ParseQuery(r, "token"); err != nil {
		return nil, err
	}
	return h.service.answerCounts(r, func(key string) (g grant.Grant, holder message.Holder, err error) {
		g, err = h.authorize(r, key)
		if err == nil {
			holder, err = h.service.cfg.Positions.HolderOf("", g.Credential(), "")
		}
		return g, holder, err
	})
}

// serveUserCounts returns the unread counts of any user to a backend.
func (s *Service) serveUserCounts(r *http.Request) (any, error) {
	if _, err := web.ParseQuery(r); err != nil {
		return nil, err
	}
	holder := message.Holder{User: r.PathValue("user")}
	if err := checkUser(holder.User); err != nil {
		return nil, err
	}
	return s.answerCounts(r, func(key string) (grant.Grant, message.Holder, error) {
		return grant.OnBehalfOf(holder.User, key, s.cfg.Removals), holder, nil
	})
}

// answerCounts returns the counts of the keys in the body of r.
func (s *Service) answerCounts(r *http.Request, holderOf HolderFunc) (any, error) {
	var request CountsRequest
	if err := web.ReadSmallJSON(r, &request); err != nil {
		return nil, err
	}
	if err := request.Check(s.cfg.MaxKeyBytes()); errors.Is(err, message.ErrKey) {
		return nil, err
	} else if err != nil {
		return nil, web.BadBody("%v", err)
	}
	return s.Count(r.Context(), request.Keys, holderOf)
}
