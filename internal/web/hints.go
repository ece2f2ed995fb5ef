package web

import "strings"

// pathHint returns a hint if path would match a route without its extra slashes or without a
// prefix, and "" otherwise. Such a path is still not served, because a proxy that filters paths
// decides by the path as it was sent.
func (l *listener) pathHint(path string) string {
	const slashes = `the path has "//" or a slash at its end: leave that out, and write a slash at the end of a key as %2F; `
	var parts []string
	for part := range strings.SplitSeq(path, "/") {
		if part != "" {
			parts = append(parts, part)
		}
	}
	for i := range min(len(parts), maxSegments) {
		rt, _ := l.findPath(splitPath("/" + strings.Join(parts[i:], "/")))
		switch {
		case rt == nil:
		case i == 0:
			return slashes
		default:
			return "the path has something before " + rt.pattern + ": a proxy that serves gopush below a path has to cut that off (in nginx, with a slash at the end of proxy_pass); "
		}
	}
	return ""
}
