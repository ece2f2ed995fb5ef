package message

// AppendString appends text as a JSON string. Each byte that is not UTF-8 becomes U+FFFD.
func AppendString(dst, text []byte) []byte { return appendString(dst, text, false) }
