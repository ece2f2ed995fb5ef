package serverapi

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"

	"gopush/internal/message"
	"gopush/internal/web"
)

// reply is the outcome of a command.
type reply struct {
	ID     uint32        `json:"id,omitempty"`
	Error  *commandError `json:"error,omitempty"`
	Result any           `json:"result,omitempty"`
}

func newReply(result any, err error) reply {
	if err != nil {
		return reply{Error: toCommandError(err)}
	}
	return reply{Result: result}
}

// serveMethod serves POST /api/{method}.
func (a *API) serveMethod(w http.ResponseWriter, r *http.Request) error {
	name := methodName(r.PathValue("method"))
	if name != "batch" && !isKnown(name) {
		return &web.Error{Status: http.StatusNotFound, Code: "not_found", Message: fmt.Sprintf("the server API has no method %.40q", name)}
	}
	body, err := readBody(w, r)
	if err != nil {
		return err
	}
	if name == "batch" {
		return a.serveBatch(w, r, body)
	}
	// The quick check comes first, because the method parses the body again.
	if isObject := body[0] == '{' && message.IsJSON(body); !isObject {
		if err := parseParams(body, &struct{}{}); err != nil {
			return web.BadBody("%v", err)
		}
	}
	// The caller gets an HTTP status for a missing right, as on all other routes.
	if err := web.CallerOf(r).CheckRight(methods[name].right); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	a.run(r, []command{{Method: name, Params: body}}, func(_ int, result reply) {
		var response any = result
		if result.Error != nil && wantsErrorStatus(r) {
			w.WriteHeader(errorCodes[result.Error.Code].status)
			response = result.Error
		}
		_, _ = w.Write(message.EncodeJSON(response)) // An error means that the caller has disconnected.
	})
	return nil
}

// wantsErrorStatus reports whether the caller has asked for an HTTP status in place of the status
// 200 with an error in the body.
func wantsErrorStatus(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("X-Centrifugo-Error-Mode"), "transport")
}

// serveBatch serves POST /api/batch. Each reply is written when it is ready, so that a long batch
// needs no more memory than its largest reply.
func (a *API) serveBatch(w http.ResponseWriter, r *http.Request, body []byte) error {
	commands, err := parseBatch(body)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	out := bufio.NewWriter(w)
	defer out.Flush()
	out.WriteString(`{"replies":[`)
	a.run(r, commands, func(i int, result reply) {
		if i > 0 {
			out.WriteByte(',')
		}
		if result.Error != nil {
			out.Write(message.EncodeJSON(result))
		} else {
			out.Write(message.EncodeJSON(map[methodName]any{commands[i].Method: result.Result}))
		}
	})
	out.WriteString("]}")
	return nil
}

// serveLines serves POST /api, the old form of the API. The last reply has no line break, because
// cent.js would parse the empty line after it as another reply.
func (a *API) serveLines(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(w, r)
	if err != nil {
		return err
	}
	commands, err := parseLines(body)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	out := bufio.NewWriter(w)
	defer out.Flush()
	a.run(r, commands, func(i int, result reply) {
		if i > 0 {
			out.WriteByte('\n')
		}
		result.ID = commands[i].ID
		out.Write(message.EncodeJSON(result))
	})
	return nil
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if contentType := r.Header.Get("Content-Type"); strings.Contains(contentType, "grpc") || strings.Contains(contentType, "protobuf") {
		return nil, &web.Error{Status: http.StatusUnsupportedMediaType, Code: "encoding", Message: "the server API takes only JSON"}
	}
	body, err := web.CallerOf(r).ReadBody(w)
	if err != nil {
		return nil, err
	}
	return checkBody(body)
}
