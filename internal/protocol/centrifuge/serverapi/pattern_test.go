package serverapi

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestTranslatePattern(t *testing.T) {
	for pattern, want := range map[string]string{
		`a*`: `a*`, `{a,b}:{1,2}`: `a:1 a:2 b:1 b:2`, `a{,b}`: `a ab`, `{a,b{c,d}}`: `a bc bd`, `[!a]{x,[!,}]}`: `[^a][^,}] [^a]x`,
		`\{a,b}`: `\{a,b}`, `\[!a]`: `\[!a]`, `{a,b`: `{a,b`, `a,b}`: `a,b}`, `{a\,b,c}`: `a\,b c`,
	} {
		all, err := translatePattern(pattern)
		slices.Sort(all)
		if got := strings.Join(slices.Compact(all), " "); got != want || err != nil {
			t.Errorf("translatePattern(%q) = %q, %v, want %q", pattern, got, err, want)
		}
	}
}

func FuzzTranslatePattern(f *testing.F) {
	f.Add(`{a,[!b]{\},}}[`)
	f.Fuzz(func(t *testing.T, pattern string) {
		all, err := translatePattern(pattern[:min(len(pattern), 255)])
		if err == nil && (len(all) == 0 || len(all) > maxAlternatives) {
			t.Errorf("translatePattern(%q) returns %d patterns", pattern, len(all))
		}
	})
}

// endlessKeys is a Keys in which any number of keys have subscribers.
type endlessKeys struct{ Keys }

func (endlessKeys) FindSubscribed(_ context.Context, _ string, limit int) (keys []string, _ error) {
	for i := range limit {
		keys = append(keys, strconv.Itoa(1e6+i))
	}
	return keys, nil
}

func TestListOfChannelsIsNotTruncated(t *testing.T) {
	t.Parallel()
	keys, err := (&API{cfg: Config{Keys: endlessKeys{}}}).findSubscribed(t.Context(), "*")
	if e := toCommandError(err); e == nil || e.Code != codeLimit {
		t.Errorf("got %d keys and %v, want the error of the limit", len(keys), err)
	}
}
