package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// figures holds the numbers of one run, keyed by their names in the JSON of gopush-bench. Names
// in nested objects are joined with a dot, as in "latency.p99_us".
type figures map[string]float64

// flatten adds all numbers of a decoded JSON object to f. Lists are left out.
func (f figures) flatten(prefix string, object map[string]any) {
	for name, value := range object {
		switch value := value.(type) {
		case float64:
			f[prefix+name] = value
		case map[string]any:
			f.flatten(prefix+name+".", value)
		}
	}
}

// series holds the results of one subject under one workload, for all rounds.
type series struct {
	Subject string    `json:"subject"`
	Command string    `json:"command"`
	Runs    []figures `json:"runs"`             // one per round; null if the round failed
	Errors  []string  `json:"errors,omitempty"` // errors of the failed rounds
}

// add notes one more run.
func (s *series) add(f figures, err error) {
	s.Runs = append(s.Runs, f)
	if err != nil {
		s.Errors = append(s.Errors, err.Error())
	}
}

// values returns a figure of all rounds that have it.
func (s *series) values(name string) (all []float64) {
	for _, run := range s.Runs {
		if v, ok := run[name]; ok {
			all = append(all, v)
		}
	}
	return all
}

// workloadResult holds the results of one workload, as saved in a file in bench/results. The zero
// value means that the workload was not measured.
type workloadResult struct {
	Taken   string   `json:"taken"` // date and time, UTC
	Args    string   `json:"args"`  // arguments of gopush-bench
	Machine machine  `json:"machine"`
	Series  []series `json:"series"`
}

// seriesOf returns the series of a subject, or an empty series if the subject was not measured.
func (o *workloadResult) seriesOf(subject string) *series {
	for i := range o.Series {
		if o.Series[i].Subject == subject {
			return &o.Series[i]
		}
	}
	return &series{Subject: subject}
}

// ratios returns, for each round, the named figure of subject divided by that of the subject by.
func (o *workloadResult) ratios(subject, by, name string) (all []float64) {
	numerator, denominator := o.seriesOf(subject), o.seriesOf(by)
	for i := range min(len(numerator.Runs), len(denominator.Runs)) {
		a, ok1 := numerator.Runs[i][name]
		b, ok2 := denominator.Runs[i][name]
		if ok1 && ok2 && b > 0 {
			all = append(all, a/b)
		}
	}
	return all
}

// read reads a file written by generated.Save. If the file does not exist, v is unchanged.
func read(dir, name string, v any) error {
	text, err := os.ReadFile(filepath.Join(dir, name+".json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
