package generated_test

import (
	"os"
	"path/filepath"
	"testing"

	"gopush/tools/generated"
)

func TestUpdateRequiresMarks(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"", generated.Begin("x") + "no end", generated.End} {
		file := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}

		err := generated.Update(file, map[string]string{"x": "results"})
		if got, _ := os.ReadFile(file); err == nil || string(got) != page {
			t.Errorf("Update changed %q to %q with the error %v, want an error and no change", page, got, err)
		}
	}
}

func TestNumber(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		v      float64
		digits int
		want   string
	}{{0, 0, "0"}, {999.4, 0, "999"}, {1000, 0, "1,000"}, {1234567.891, 2, "1,234,567.89"}, {-1234, 0, "-1,234"}, {-123, 0, "-123"}} {
		if got := generated.Number(tt.v, tt.digits); got != tt.want {
			t.Errorf("Number(%v, %d) = %q, want %q", tt.v, tt.digits, got, tt.want)
		}
	}
}

func TestMedian(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		values []float64
		want   float64
	}{{[]float64{2}, 2}, {[]float64{3, 1}, 2}, {[]float64{9, 1, 2}, 2}} {
		if got := generated.Median(tt.values); got != tt.want {
			t.Errorf("Median(%v) = %v, want %v", tt.values, got, tt.want)
		}
	}
}
