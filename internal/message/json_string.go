package message

// AppendString appends text as a JSON string. Each byte that is not UTF-8 becomes U+FFFD.
func AppendString(dst, text []byte) []byte { return appendString(dst, text, false) }

// AppendValue appends text as one JSON value in valid UTF-8, by the rules for a payload: text that
// fails IsJSON becomes a string.
func AppendValue(dst, text []byte) []byte { return appendValue(dst, text, false) }
