package js

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"testing/fstest"
)

func TestOnlyACurrentBundleIsServed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, source, removed, want string }{
		{"current", "first", "", "bell"},
		{"changed source", "second", "", "advice"},
		{"removed source", "first", "src/a.ts", "advice"},
		{"never built", "first", "embedded/gopush.js", "advice"},
	} {
		files := fstest.MapFS{
			"embedded/gopush.js":  {Data: fmt.Appendf(nil, "// {\"src/a.ts\":\"%x\"}\nbell", sha256.Sum256([]byte("first")))},
			"embedded/missing.js": {Data: []byte("advice")},
			"src/a.ts":            {Data: []byte(tt.source)},
		}
		delete(files, tt.removed)
		if got, ok := readBell(files); string(got) != tt.want || ok != (tt.want == "bell") {
			t.Errorf("%s: readBell() = %q, %t, want %q", tt.name, got, ok, tt.want)
		}
	}
}
