package redistest

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// reply is a RESP2 or RESP3 reply, as it was received.
type reply struct {
	kind byte   // the type byte
	null bool   // whether the reply is $-1 or *-1
	text string // the content of a simple or bulk type
	// elems holds the elements of an aggregate. In a map, names and values alternate. In an
	// attribute, the annotated reply comes last.
	elems []reply
}

// readReply reads one reply.
func readReply(r *bufio.Reader) (reply, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return reply{}, err
	}
	head, ok := strings.CutSuffix(line, "\r\n")
	if !ok || head == "" {
		return reply{}, fmt.Errorf("a reply begins with the line %q", line)
	}
	got := reply{kind: head[0], text: head[1:]}
	switch got.kind {
	case '+', '-', ':', '_', '#', ',', '(':
		return got, nil
	case '$', '!', '=':
		return got.readText(r)
	case '*', '~', '>', '%', '|':
		return got.readElements(r)
	}
	return got, fmt.Errorf("a reply begins with the line %q", line)
}

// readText reads the content of a bulk reply. On entry, r.text holds the length from the reply's
// first line.
func (r reply) readText(in *bufio.Reader) (reply, error) {
	n, err := r.size()
	if r.null || err != nil {
		return r, err
	}
	data := make([]byte, n+2)
	if _, err := io.ReadFull(in, data); err != nil {
		return r, err
	}
	r.text = string(data[:n])
	if end := string(data[n:]); end != "\r\n" {
		return r, fmt.Errorf("%q follows %d bytes of text", end, n)
	}
	return r, nil
}

// readElements reads the elements of an aggregate reply. On entry, r.text holds the count from the
// reply's first line.
func (r reply) readElements(in *bufio.Reader) (reply, error) {
	n, err := r.size()
	if r.null || err != nil {
		return r, err
	}
	switch r.kind {
	case '%':
		n *= 2
	case '|':
		n = 2*n + 1
	}
	r.text = ""
	for range n {
		e, err := readReply(in)
		if err != nil {
			return r, err
		}
		r.elems = append(r.elems, e)
	}
	return r, nil
}

// size parses r.text as a length. For a length of -1, it marks r as null.
func (r *reply) size() (int, error) {
	n, err := strconv.Atoi(r.text)
	if n == -1 && (r.kind == '$' || r.kind == '*') {
		r.null, r.text = true, ""
		return 0, nil
	}
	if err != nil || n < 0 || n > 64<<20 || strconv.Itoa(n) != r.text {
		return 0, fmt.Errorf("the size %q", r.text)
	}
	return n, nil
}

// is reports whether r is a string that equals one of texts.
func (r reply) is(texts ...string) bool {
	if r.kind != '$' && r.kind != '+' || r.null {
		return false
	}
	return slices.Contains(texts, r.text)
}

// isDelivery reports whether r is a message for a subscriber rather than the reply to a command.
func (r reply) isDelivery() bool {
	return (r.kind == '>' || r.kind == '*') && len(r.elems) >= 3 && r.elems[0].is("message", "pmessage", "smessage") ||
		r.kind == '|' && r.elems[len(r.elems)-1].isDelivery()
}

// String shows r in one line: +OK, $"text", :1, *[:1 :2], %[…], $nil.
func (r reply) String() string {
	switch {
	case r.null:
		return string(r.kind) + "nil"
	case r.kind == '$', r.kind == '!', r.kind == '=':
		return string(r.kind) + strconv.Quote(r.text)
	case r.text != "" || r.kind == '+' || r.kind == '_':
		return string(r.kind) + r.text
	}
	elems := make([]string, len(r.elems))
	for i, e := range r.elems {
		elems[i] = e.String()
	}
	return string(r.kind) + "[" + strings.Join(elems, " ") + "]"
}
