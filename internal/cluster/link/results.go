package link

import (
	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// The frame "receipts" has three words for the result of each push:
//
//	MID STORED SUBSCRIBERS      a message was published
//	=ANSWER STORED SUBSCRIBERS  a request for a stream was answered
//	-ERROR 0 0                  the push has failed; see encodeError

// wordsPerResult is the number of words that the frame "receipts" has for each push.
const wordsPerResult = 3

// answerPrefix marks a result that has a text (message.Result.Answer) in place of the message ID.
// That is the result of a request for a stream, which is sent as a push with a Meta.
const answerPrefix = "="

// Values of the STORED field of a result.
const (
	notStored    = 0
	storedNow    = 1
	storedBefore = 2 // a message with the same idempotency key was stored before
)

// appendResult appends the words MID STORED SUBSCRIBERS. An error or an answer replaces MID.
func appendResult(b []byte, r *message.Result) []byte {
	if r.Err != nil {
		b = resp.AppendBulk(b, encodeError(r.Err))
		return append(b, "$1\r\n0\r\n$1\r\n0\r\n"...)
	}
	if r.Answer != "" {
		b = resp.AppendBulk(b, answerPrefix+r.Answer)
	} else {
		b = appendInt(b, r.ID)
	}
	stored := int64(notStored)
	switch {
	case r.Duplicate:
		stored = storedBefore
	case r.Stored:
		stored = storedNow
	}
	return appendInt(appendInt(b, stored), int64(r.Subscribers))
}

// parseResult parses the words MID STORED SUBSCRIBERS into r, and reports whether they are valid.
func parseResult(r *message.Result, args [][]byte) bool {
	if len(args[0]) > 0 && args[0][0] == '-' {
		r.Err = decodeError(string(args[0]))
		return true
	}
	var stored, subscribers int64
	ok := parseIDOrAnswer(r, args[0]) && parseNumbers(args[1:], &stored, &subscribers)
	r.Stored = stored != notStored
	r.Duplicate = stored == storedBefore
	r.Subscribers = int(subscribers)
	return ok
}

// parseIDOrAnswer parses the first word of a successful result, and reports whether it is valid.
func parseIDOrAnswer(r *message.Result, word []byte) (ok bool) {
	if len(word) > 0 && word[0] == answerPrefix[0] {
		r.Answer = string(word[1:])
		return true
	}
	r.ID, ok = parseNumber(word)
	return ok
}
