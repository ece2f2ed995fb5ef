package wire

import (
	"bytes"
	"errors"
	"strings"

	"gopush/internal/message"
)

// Ack is the receipt of a subscriber: its device has handled all messages up to ID.
type Ack struct {
	ID     int64
	Device string

	idText string // the ID as the client has written it
}

const (
	ackPrefix     = "ack "
	maxAckIDBytes = 32
	maxAckBytes   = len(ackPrefix) + maxAckIDBytes + len(" ") + message.MaxDeviceBytes + len("\r\n")
)

// These errors are logged, so they do not quote the input, which could be a token.
var (
	errNotAck = errors.New("after sub, a client may send only the single byte h, as its heartbeat, or the line ack MID DEVICE")
	errAckID  = errors.New("in ack MID DEVICE, MID is not the ID of a message")
)

// ParseAckLine parses the line "ack MID DEVICE" at the start of a stream, and returns its length.
// The line ends with CR LF or LF. If it is incomplete, n is 0 and err is nil. Input that begins
// differently is an error at once.
func ParseAckLine(in []byte) (a Ack, n int, err error) {
	line, _, isComplete := bytes.Cut(in[:min(len(in), maxAckBytes)], []byte("\n"))
	if isComplete {
		a, err = ParseAck(bytes.TrimSuffix(line, []byte("\r")))
		return a, len(line) + 1, err
	}

	start := line[:min(len(line), len(ackPrefix))]
	if !strings.HasPrefix(ackPrefix, string(start)) || len(line) == maxAckBytes {
		return Ack{}, 0, errNotAck
	}
	return Ack{}, 0, nil
}

// ParseAck parses "ack MID DEVICE" without a line ending. DEVICE is the rest of the text, and may
// contain spaces. The result shares no memory with text.
func ParseAck(text []byte) (Ack, error) {
	arguments, isAck := bytes.CutPrefix(text, []byte(ackPrefix))
	if !isAck {
		return Ack{}, errNotAck
	}

	idText, device, _ := strings.Cut(string(arguments), " ")
	id, err := message.ParseWholeID(idText)
	if err != nil || len(idText) > maxAckIDBytes {
		return Ack{}, errAckID
	}
	if err := message.CheckDevice(device); err != nil {
		return Ack{}, err
	}
	return Ack{ID: id, Device: device, idText: idText}, nil
}

// AppendAnswer appends the reply to a, given the result of storing the receipt:
//
//	+k MID        err is nil
//	-k MID CODE   otherwise
//
// CODE is the code that POST /v1/ack has for the same cause. If that cause is a limit of the node,
// its description follows.
func (a Ack) AppendAnswer(dst []byte, err error) []byte {
	code := "unavailable"
	switch {
	case err == nil:
		return append(dst, "+k "+a.idText+"\r\n"...)
	case errors.Is(err, message.ErrNotIssued):
		code = "bad_id"
	case errors.Is(err, message.ErrAnonymous):
		code = "anonymous"
	case errors.Is(err, message.ErrToken):
		code = "token"
	case errors.As(err, new(message.Exhausted)):
		code += " " + err.Error()
	}
	return append(dst, "-k "+a.idText+" "+code+"\r\n"...)
}
