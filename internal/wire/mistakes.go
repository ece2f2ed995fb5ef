package wire

import (
	"strings"
	"time"

	"gopush/internal/message"
)

// This file finds the mistakes in the arguments of a Sub. Such a request is served nevertheless,
// because released clients may make it. No description contains a value, which could be a token.

// These bounds tell message IDs from other numbers. An ID counts ticks of 100 ns since 1970.
const (
	idOf2001 = 1e16
	idOf2096 = 4e16
	// A client may send a small number, such as 0 or 1, on purpose, to get all stored messages.
	maxSmallNumber = 1e8
)

// findMistake describes an argument of s that is valid but probably not meant so, or returns "".
// The parameters are the arguments VERSION and MID, as the client has written them.
func (s *Sub) findMistake(version, id string) string {
	switch {
	case !s.Resume && looksLikeID(version):
		return "the version is a message ID, so the client does not resume; want " + subSyntax
	case !s.Resume && looksLikeID(s.Token):
		return "the token is a message ID, so the client does not resume; want " + subSyntax
	case looksDamaged(s.ResumeID, id):
		return "mid is not the ID of a message; send it unchanged, and keep it in 64 bits"
	case looksLikeMilliseconds(s.Heartbeat):
		return "heartbeat seems to count milliseconds instead of seconds, so a dead connection stays open for hours"
	}
	return ""
}

// looksLikeID reports whether text is a message ID from the years 2001 to 2096.
func looksLikeID(text string) bool {
	if text == "" || strings.Trim(text, "-0123456789") != "" {
		return false // The error of ParseWholeID would cost each subscriber allocations.
	}
	id, _ := message.ParseWholeID(text) // The ID is 0 after an error.
	return idOf2001 <= id && id < idOf2096
}

// looksDamaged reports whether an ID, which the client has written as text, is a large number that
// is no message ID. For example, a client that should send 17979642194297236 may send its time in
// milliseconds, 1797964219429, or its low 32 bits, 2855141780. A small number or the form "MS-SEQ" is
// taken to be meant so.
func looksDamaged(id int64, text string) bool {
	isLargeNumber := id > maxSmallNumber && !strings.Contains(text, "-")
	return isLargeNumber && !looksLikeID(text)
}

// looksLikeMilliseconds reports whether a heartbeat would be a usual one, in whole seconds, if its
// number counted milliseconds. For example, a client that sends 30000 probably means 30 seconds, but
// gets 30,000 seconds. A whole number of hours is taken to be meant so.
func looksLikeMilliseconds(heartbeat time.Duration) bool {
	const millisecondsPerSecond = 1000
	meant := heartbeat / millisecondsPerSecond
	isUsual := meant >= 10*time.Second && meant%time.Second == 0
	return isUsual && heartbeat%time.Hour != 0
}
