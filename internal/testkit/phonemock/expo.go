package phonemock

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"regexp"
)

var expoToken = regexp.MustCompile(`^Expo(nent)?PushToken\[.+\]$`)

func (s *Services) serveExpo(r *http.Request, body []byte) (int, any) {
	switch {
	case r.Header.Get("Content-Type") != "application/json":
		return http.StatusBadRequest, errors.New("the content type must be JSON")
	case r.Header.Get("Authorization") != "Bearer "+AccessToken:
		return expoError(http.StatusUnauthorized, "UNAUTHORIZED")
	case r.PathValue("call") == "send":
		return s.serveExpoSend(r, body)
	case r.PathValue("call") == "getReceipts":
		return s.serveExpoReceipts(body)
	}
	return http.StatusNotFound, errors.New("the path is unknown")
}

func expoError(status int, code string) (int, any) {
	return status, object{"errors": []object{{"code": code, "message": "The request has failed."}}}
}

func (s *Services) serveExpoSend(r *http.Request, body []byte) (int, any) {
	var messages []struct {
		To, Title, Subtitle, Body, Priority, Sound string
		ChannelID, CategoryID, CollapseID, Tag     string
		TTL                                        uint
		Badge                                      *int
		Data                                       object
	}
	if err := decodeStrictly(body, &messages); err != nil || len(messages) != 1 {
		return http.StatusBadRequest, errors.Join(err, errors.New("the mock takes a list of one message"))
	}
	m := messages[0]
	if err := errors.Join(
		require(expoToken.MatchString(m.To), "the recipient must be a token of Expo"),
		require(len(body) <= maxPayloadBytes, "the message must have at most 4096 bytes"),
		require(isOneOf(m.Priority, "", "default", "normal", "high"), "priority must be default, normal or high"),
	); err != nil {
		return http.StatusBadRequest, err
	}
	n := Notification{App: "expo", Token: m.To, Title: m.Title, Body: m.Body, Badge: m.Badge, CollapseID: m.CollapseID}
	n.Key, _ = m.Data["key"].(string)
	n.ID, _ = m.Data["id"].(string)
	f, id := s.record(n, r, body), rand.Text()
	ticket := object{"status": "ok", "id": id}
	// Expo quotes the token in its errors.
	problem := object{"status": "error", "message": fmt.Sprintf("%q cannot be notified", m.To), "details": object{"error": f.reason, "expoPushToken": m.To}}
	switch {
	case f.status == 0:
		s.receipts[id] = object{"status": "ok"}
	case f.inReceipt:
		s.receipts[id] = problem
	case f.status == http.StatusOK:
		ticket = problem
	default:
		return expoError(f.status, f.reason)
	}
	return http.StatusOK, object{"data": []object{ticket}}
}

func (s *Services) serveExpoReceipts(body []byte) (int, any) {
	var request struct{ IDs []string }
	if err := decodeStrictly(body, &request); err != nil || len(request.IDs) == 0 || len(request.IDs) > 1000 {
		return http.StatusBadRequest, errors.Join(err, errors.New("ids must list 1 to 1000 tickets"))
	}
	found := object{}
	for _, id := range request.IDs {
		if receipt := s.receipts[id]; receipt != nil {
			found[id] = receipt
		}
	}
	return http.StatusOK, object{"data": found}
}
