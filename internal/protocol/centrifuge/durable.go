package centrifuge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/actions"
	"gopush/internal/feature/streams"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/protocol/durablestreams"
)

// A client can read durable streams on its connection; see docs/features/streams.md. It subscribes
// to the stream's key, which decides its access and delivers the new parts. It asks for the stored
// parts with readMethod. Each part names its offsets, so the client notices a missing part, and the
// node keeps no state for a reader besides the subscription.
const (
	// streamsOption is a member of the data of a connect or subscribe command. For connections
	// without it, the two methods belong to the rpc hook.
	streamsOption = "gopush_streams"
	readMethod    = "gopush.read_stream"
	stopMethod    = "gopush.stop_stream"

	// partBytes limits the stored data in one part, unless a single append is larger. Everything
	// else on the connection waits behind a part.
	partBytes = 256 << 10
)

var (
	errStreamData = errors.New(`the data is a JSON object with "key", and optionally "offset"`)
	errStopDenied = errors.New("readers may not stop this stream; set stream_stop = true in its namespace")
)

// partFormat is the gateway.Encoding of the clients that read streams.
type partFormat struct {
	format
	onlyParts bool // the client does not also want each append as a publication
}

// Append implements gateway.Encoding.
func (f partFormat) Append(dst []byte, key string, m *message.Message) []byte {
	if m.Meta.StreamKind() != message.NoStream {
		dst = f.appendPart(dst, func(dst []byte) []byte { return durablestreams.AppendPartOf(dst, key, m) })
		if f.onlyParts || m.IsControl() {
			return dst
		}
	}
	return f.format.Append(dst, key, m)
}

// appendPart appends a push with the part that the function "part" appends. The SDKs pass it to the
// handler of the event "message".
func (f format) appendPart(dst []byte, part func(dst []byte) []byte) []byte {
	if f.isProtobuf() {
		return f.appendReply(dst, &reply{Push: &push{Message: &messagePush{append(part([]byte(`{"stream":`)), '}')}}})
	}
	if f == eventJSON {
		dst = append(dst, "data: "...)
	}
	// appendReply would scan and copy the data again, and its encoder limits the nesting.
	line := part(append(dst, `{"push":{"message":{"data":{"stream":`...))
	return f.appendSeparator(append(message.EscapeLineBreaks(line, len(dst)), "}}}}"...))
}

var _ gateway.StreamReading = (*Protocol)(nil)

// WantsControlMessages implements gateway.StreamReading.
func (*Protocol) WantsControlMessages(s gateway.Session) bool {
	return s.State().(*client).has(readsStreams)
}

// parseStreamCall parses the data of a call of readMethod or stopMethod.
func parseStreamCall(data []byte, maxKeyBytes int) (key string, offset int64, err error) {
	var r struct{ Key, Offset string }
	if json.Unmarshal(data, &r) != nil {
		return "", 0, errStreamData
	}
	offset, err = durablestreams.ParseOffset(cmp.Or(r.Offset, "-1"))
	return r.Key, offset, cmp.Or(err, message.CheckKey(r.Key, maxKeyBytes))
}

// callStream answers a call of readMethod or stopMethod, unless it returns an error.
func (p *Protocol) callStream(s gateway.Session, c *client, cmd *command, do *gateway.Step) error {
	key, offset, err := parseStreamCall(cmd.RPC.Data, s.Limits().MaxKeyBytes)
	if err != nil {
		return invalid(err)
	}
	g, err := p.cfg.Clients.Stream(s, key)
	if err != nil {
		return err
	}
	call := streamCall{&p.cfg, c.format, cmd.ID, g, offset, s.ReadReport()}
	switch {
	case cmd.RPC.Method == readMethod:
		do.Job.Work, do.Job.MaxReply = call.read, max(partBytes, message.MaxStreamBatchBytes(s.Limits().MaxMessageBytes))
	case s.Limits().Namespaces.For(key).Streams.AllowsStop:
		do.Job.Work = call.stop
	default:
		return actions.Explained{Code: actions.ErrDenied, Cause: errStopDenied}
	}
	do.Job.Key, do.Job.MaxWait = key, maxWait
	do.Job.Busy = c.format.appendAnswer(nil, cmd.ID, nil, actions.ErrBusy)
	return nil
}

// A streamCall is a call that the client may make. Its methods read and stop are values for
// gateway.Job.Work.
type streamCall struct {
	cfg    *Config
	format format
	id     uint32
	grant  grant.Grant
	offset int64
	report gateway.ReadReport
}

// read appends a part, and then the answer. The part is not inside the answer, because SDKs discard
// an answer that comes after their timeout, so a slow link would never get a large part.
func (c streamCall) read(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
	page, err := grant.Use(c.grant, grant.Resume, func(key string) (streams.Page, error) {
		return c.cfg.Streams.Read(ctx, key, c.offset, partBytes)
	})
	if err != nil {
		return c.appendError(dst, err), nil
	}
	if len(page.Chunks) > 0 {
		c.report.Add(c.grant.Key(), page.Chunks[0].Offset, page.Next)
	}
	if c.offset == streams.AtTail {
		c.offset = page.Next
	}
	dst = c.format.appendPart(dst, func(dst []byte) []byte { return durablestreams.AppendPart(dst, c.grant.Key(), c.offset, &page) })
	result := fmt.Appendf(nil, `{"recheck_ms":%d}`, durablestreams.RecheckInterval(&page.State, time.Now()).Milliseconds())
	return c.format.appendAnswer(dst, c.id, &reply{RPC: &rpcResult{result}}, nil), nil
}

func (c streamCall) stop(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
	_, err := grant.Use(c.grant, grant.Resume, func(key string) (streams.Result, error) {
		return c.cfg.Streams.Stop(ctx, key)
	})
	if err != nil {
		return c.appendError(dst, err), nil
	}
	return c.format.appendAnswer(dst, c.id, &reply{RPC: &rpcResult{}}, nil), nil
}

// appendError appends the answer for a failed call. The code of a refusal is its HTTP status.
func (c streamCall) appendError(dst []byte, err error) []byte {
	e := ToError(err)
	if r := durablestreams.Refusal(err); r != nil {
		e = &Error{uint32(r.Status), r.Message, r.Status >= http.StatusInternalServerError}
	}
	c.cfg.Log.Debug("call for a stream failed", "key", c.grant.Key(), "err", err)
	return c.format.appendAnswer(dst, c.id, &reply{Error: e}, nil)
}
