package message

// AppendJSON appends s in the format of the HTTP API. It leaves out info and key_info if they are
// empty:
//
//	{"user":"42","client":"…","info":JSON,"key_info":JSON}
func (s *Sender) AppendJSON(dst []byte) []byte {
	dst = appendString(append(dst, `{"user":`...), []byte(s.User), false)
	dst = appendString(append(dst, `,"client":`...), []byte(s.Client), false)
	if s.Info != "" {
		dst = appendValue(append(dst, `,"info":`...), []byte(s.Info), false)
	}
	if s.KeyInfo != "" {
		dst = appendValue(append(dst, `,"key_info":`...), []byte(s.KeyInfo), false)
	}
	return append(dst, '}')
}
