package resp

import (
	"strconv"
)

// AppendArray appends the header of an array. The caller must then append n elements.
func AppendArray(dst []byte, n int) []byte {
	return appendNumber(dst, '*', int64(n))
}

// AppendBulk appends data, which may be any bytes, as a bulk string.
func AppendBulk[T []byte | string](dst []byte, data T) []byte {
	dst = appendNumber(dst, '$', int64(len(data)))
	dst = append(dst, data...)
	return append(dst, crlf...)
}

// AppendSimple appends text as a simple string. It replaces CR and LF with spaces, because they
// would end the string.
func AppendSimple(dst []byte, text string) []byte {
	return appendLine(dst, '+', text)
}

// AppendError appends text as an error reply. The text must begin with the error's kind, as in "ERR
// …". CR and LF are replaced with spaces, because they would end the reply.
func AppendError(dst []byte, text string) []byte {
	return appendLine(dst, '-', text)
}

// AppendInt appends v as an integer.
func AppendInt(dst []byte, v int64) []byte {
	return appendNumber(dst, ':', v)
}

// AppendNull appends RESP3's null.
func AppendNull(dst []byte) []byte { return append(dst, "_\r\n"...) }

// AppendNullBulk appends the null bulk string of RESP2.
func AppendNullBulk(dst []byte) []byte { return append(dst, "$-1\r\n"...) }

// AppendNullArray appends the null array of RESP2.
func AppendNullArray(dst []byte) []byte { return append(dst, "*-1\r\n"...) }

// AppendMap appends the header of a RESP3 map. The caller must then append n key-value pairs.
func AppendMap(dst []byte, n int) []byte {
	return appendNumber(dst, '%', int64(n))
}

// AppendSet appends the header of a RESP3 set. The caller must then append n elements.
func AppendSet(dst []byte, n int) []byte {
	return appendNumber(dst, '~', int64(n))
}

// AppendPush appends the header of a RESP3 push, which is data that the server sends without a
// request. The caller must then append n elements, of which the first is the kind of the push.
func AppendPush(dst []byte, n int) []byte {
	return appendNumber(dst, '>', int64(n))
}

// AppendAttribute appends the header of a RESP3 attribute. The caller must then append n key-value
// pairs, followed by the value that they describe.
func AppendAttribute(dst []byte, n int) []byte {
	return appendNumber(dst, '|', int64(n))
}

// AppendVerbatim appends text as a RESP3 verbatim string. format must be three bytes long: "txt"
// for plain text or "mkd" for Markdown.
func AppendVerbatim[T []byte | string](dst []byte, format string, text T) []byte {
	dst = appendNumber(dst, '=', int64(len(format)+1+len(text)))
	dst = append(dst, format...)
	dst = append(dst, ':')
	dst = append(dst, text...)
	return append(dst, crlf...)
}

func appendNumber(dst []byte, kind byte, v int64) []byte {
	dst = append(dst, kind)
	dst = strconv.AppendInt(dst, v, 10)
	return append(dst, crlf...)
}

func appendLine(dst []byte, kind byte, text string) []byte {
	dst = append(dst, kind)
	for i := range len(text) {
		c := text[i]
		if c == '\r' || c == '\n' {
			c = ' '
		}
		dst = append(dst, c)
	}
	return append(dst, crlf...)
}

// WrapBulk turns dst[from:] into a bulk string in place and returns the extended slice.
func WrapBulk(dst []byte, from int) []byte {
	length := len(dst) - from
	var scratch [24]byte
	head := appendNumber(scratch[:0], '$', int64(length))

	// Appending the header only makes room for it. The data then moves to the right, up to the CR LF,
	// and the header is copied before it.
	dst = append(append(dst, head...), crlf...)
	copy(dst[from+len(head):], dst[from:from+length])
	copy(dst[from:], head)
	return dst
}
