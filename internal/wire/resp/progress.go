package resp

// Progress remembers how far an incomplete array of bulk strings has been checked. With it, a
// request that arrives in many pieces costs time linear in its size. The zero value is the start of
// a request.
type Progress struct {
	Offset int // start of the next argument; 0 until the count has been read
	Left   int // number of arguments that remain from Offset on
}

// Incomplete reports whether ParseRequest would need more bytes than buf contains. It skips the
// arguments that earlier calls found complete, so buf must begin with the same bytes in each call.
// If Incomplete returns false, the caller parses buf, which may still turn out to be incomplete.
func (p *Progress) Incomplete(buf []byte, lim Limits) bool {
	// ParseRequest decides about all other input, and reports all errors.
	isArray := len(buf) > 0 && buf[0] == '*'
	if !isArray || len(buf) >= lim.MaxBytes {
		return false
	}

	if p.Offset == 0 {
		count, n, _ := parseCountHeader(buf)
		if n == 0 || count > lim.MaxArgs {
			return false
		}
		p.Offset = n
		p.Left = count
	}

	for ; p.Left > 0; p.Left-- {
		length, head, err := parseLengthHeader(buf[p.Offset:])
		if err != nil {
			return false
		}
		if head == 0 {
			return true // The header of this argument is incomplete.
		}

		end := p.Offset + head + length + len(crlf)
		if length > lim.MaxArgBytes || end > lim.MaxBytes {
			return false
		}
		if end > len(buf) {
			return true // The data of this argument is incomplete.
		}
		p.Offset = end
	}
	return false // All arguments have arrived.
}
