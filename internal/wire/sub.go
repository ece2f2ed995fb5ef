package wire

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"

	"gopush/internal/message"
)

// Sub is a request to subscribe to a key.
type Sub struct {
	Key       string
	Token     string // empty if the client sent no token
	Heartbeat time.Duration
	Old       bool  // the client sent no VERSION argument, so the field msg is always a JSON string
	Base64    bool  // VERSION is Base64Version
	Resume    bool  // the client sent a message ID (MID), so messages include the field prev
	ResumeID  int64 // the message ID after which to resume

	// Mistake describes an argument that is valid but probably not meant so. It is usually empty.
	Mistake string
}

// Variant returns the format bits that depend on the request: Old, Prev and Base64.
func (s *Sub) Variant() (v Variant) {
	if s.Old {
		v |= Old
	}
	if s.Resume {
		v |= Prev
	}
	if s.Base64 {
		v |= Base64
	}
	return v
}

// Limits holds the limits for a Sub. Both fields must be set: with the zero value, every key is too
// long.
type Limits struct {
	MaxKeyBytes  int           // at most message.MaxKeyBytes
	MinHeartbeat time.Duration // the shortest heartbeat interval; the longest is one day
}

const (
	maxHeartbeat = 24 * time.Hour
	subSyntax    = "sub KEY HEARTBEAT [TOKEN] [VERSION] [MID]"
)

// IsSub reports whether args[0] is "sub", ignoring case. It does not check the other arguments.
func IsSub(args [][]byte) bool {
	// The length keeps out Unicode's other forms of the letters, which EqualFold accepts.
	return len(args) > 0 && len(args[0]) == len("sub") && bytes.EqualFold(args[0], []byte("sub"))
}

// ParseSub parses the command "sub KEY HEARTBEAT [TOKEN] [VERSION] [MID]". An empty optional
// argument counts as absent. MID may have either form that message.ParseWholeID accepts. The result
// shares no memory with args. The caller should answer any error with TextParam.
func ParseSub(args [][]byte, lim Limits) (Sub, error) {
	if !IsSub(args) {
		return Sub{}, errors.New("not a sub command")
	}
	if len(args) < 3 || len(args) > 6 {
		return Sub{}, fmt.Errorf("%d arguments, want %s", len(args), subSyntax)
	}

	var text [6]string
	for i := 1; i < len(args); i++ {
		text[i] = string(args[i])
	}
	return subText{key: text[1], heartbeat: text[2], token: text[3], version: text[4], id: text[5]}.parse(lim)
}

// ParseSubQuery parses the query of /sub?key=K&heartbeat=S[&token=T][&ver=V][&mid=M] by the rules
// of ParseSub. It ignores other parameters. If a parameter is repeated, the first value counts.
func ParseSubQuery(q url.Values, lim Limits) (Sub, error) {
	return subText{
		key:       q.Get("key"),
		heartbeat: q.Get("heartbeat"),
		token:     q.Get("token"),
		version:   q.Get("ver"),
		id:        q.Get("mid"),
	}.parse(lim)
}

// subText has the arguments of a Sub as the client has sent them. An absent one is empty.
type subText struct{ key, heartbeat, token, version, id string }

func (text subText) parse(lim Limits) (Sub, error) {
	if err := message.CheckKey(text.key, lim.MaxKeyBytes); err != nil {
		return Sub{}, err
	}
	heartbeat, err := parseHeartbeat(text.heartbeat, lim.MinHeartbeat)
	if err != nil {
		return Sub{}, err
	}
	resumeID, err := parseResumeID(text.id)
	if err != nil {
		return Sub{}, err
	}

	s := Sub{
		Key:       text.key,
		Token:     text.token,
		Heartbeat: heartbeat,
		Old:       text.version == "",
		Base64:    text.version == Base64Version,
		Resume:    text.id != "",
		ResumeID:  resumeID,
	}
	s.Mistake = s.findMistake(text.version, text.id)
	return s, nil
}

func parseHeartbeat(s string, minimum time.Duration) (time.Duration, error) {
	if s == "" {
		return 0, fmt.Errorf("heartbeat is missing: give seconds, %d to %d", minimum/time.Second, maxHeartbeat/time.Second)
	}
	seconds, err := parseDigits(s)
	if err != nil {
		return 0, fmt.Errorf("heartbeat %.20q: %w", s, err)
	}
	if seconds > int64(maxHeartbeat/time.Second) || time.Duration(seconds)*time.Second < minimum {
		return 0, fmt.Errorf("heartbeat %d s: give %d to %d", seconds, minimum/time.Second, maxHeartbeat/time.Second)
	}
	return time.Duration(seconds) * time.Second, nil
}

func parseResumeID(s string) (int64, error) {
	if s == "" {
		return 0, nil
	}
	id, err := message.ParseWholeID(s)
	if err != nil {
		return 0, fmt.Errorf("mid: %w", err)
	}
	return id, nil
}

// parseDigits parses an int64 that consists of decimal digits only, without a sign or spaces. The
// text must not be empty.
func parseDigits(s string) (int64, error) {
	if strings.Trim(s, "0123456789") != "" {
		return 0, errors.New("not decimal digits")
	}
	v, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("above %d", int64(math.MaxInt64))
	}
	return v, nil
}
