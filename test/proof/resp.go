package proof

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// encodeCommand encodes a command as a RESP array of bulk strings.
func encodeCommand(args ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b.String()
}

// respValue is a Redis reply. kind is the type byte with which the reply begins.
type respValue struct {
	kind byte
	text string // value of a string, an error or a number
	// elements of an array or RESP3 push; for a map, its keys and values in alternation
	list []respValue
	null bool

	id string // the attribute "id" that preceded the reply
}

// replyError is an error reply of Redis.
type replyError string

func (e replyError) Error() string { return string(e) }

// readReply reads one reply, including any RESP3 attribute that precedes it.
func (c *clientConn) readReply() (v respValue, err error) {
	if err := c.waitReadable(); err != nil {
		return v, err
	}
	v, err = c.readValue()
	if err != nil || v.kind != '|' {
		return v, err
	}
	attribute := v
	v, err = c.readValue()
	if err == nil && len(attribute.list) == 2 && attribute.list[0].text == "id" {
		v.id = attribute.list[1].text
	}
	return v, err
}

func (c *clientConn) readValue() (v respValue, err error) {
	head, err := c.readLine()
	if err != nil {
		return v, err
	}
	if head == "" {
		return v, errors.New("redis: an empty line")
	}
	v = respValue{kind: head[0], text: head[1:]}
	switch v.kind {
	case '+', '-', ':', '#', ',':
		return v, nil
	case '_':
		v.null = true
		return v, nil
	}
	size, err := strconv.Atoi(v.text)
	if err != nil {
		return v, fmt.Errorf("redis: unexpected reply %.60q", head)
	}
	v.null = size < 0
	if v.null {
		return v, nil
	}
	if v.kind == '$' || v.kind == '=' {
		v.text, err = c.readBytes(size, len("\r\n"))
		return v, err
	}
	return v, c.readElements(&v, size)
}

// readElements reads the elements of an array, push or map of the given size.
func (c *clientConn) readElements(v *respValue, size int) error {
	if v.kind == '%' || v.kind == '|' {
		size *= 2
	}
	for range size {
		element, err := c.readValue()
		if err != nil {
			return err
		}
		v.list = append(v.list, element)
	}
	return nil
}

// call sends a command and reads its reply. An error reply is returned as a replyError.
func (c *clientConn) call(args ...string) (respValue, error) {
	if err := c.send(encodeCommand(args...)); err != nil {
		return respValue{}, err
	}
	v, err := c.readReply()
	if err == nil && v.kind == '-' {
		err = replyError(v.text)
	}
	return v, err
}

// authenticate sends an API key or a connection JWT, unless key is empty.
func (c *clientConn) authenticate(key string) error {
	if key == "" {
		return nil
	}
	_, err := c.call("AUTH", key)
	return err
}
