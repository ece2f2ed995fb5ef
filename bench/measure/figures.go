package measure

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"
)

// DeadlinesConfig configures Deadlines. The subjects must be gopush with the protocol Devices.
type DeadlinesConfig struct {
	Config
	Keys int           // keys, each with one deadline
	Lead time.Duration // time from the first measured push until the deadlines
}

// RoomConfig configures Room. The subjects must be gopush with the protocol Devices, and the store
// must be shared.
type RoomConfig struct {
	Config
	Small, Large int  // the numbers of members
	Phones       bool // the members have iPhones instead of browsers
}

// FigureReport is the result of a measurement whose runs each yield the same few named figures.
type FigureReport struct {
	Title string      `json:"title"`
	Runs  []FigureRun `json:"runs"`
	Tally Tally       `json:"tally"` // sum of all runs
}

// FigureRun is one run in a FigureReport.
type FigureRun struct {
	Subject string  `json:"subject"`
	Figures figures `json:"figures"`
	Tally   Tally   `json:"tally"`
}

type figure struct {
	key     string // name in JSON
	heading string // name in the table
	format  string
	value   float64
}

// figures is encoded in JSON as an object.
type figures []figure

func (all figures) MarshalJSON() ([]byte, error) {
	values := map[string]float64{}
	for _, f := range all {
		values[f.key] = f.value
	}
	return json.Marshal(values)
}

// measureFigures measures all subjects in turn. The report is also returned if the error wraps
// ErrFailed.
func (c *Config) measureFigures(ctx context.Context, title string, measure func(context.Context, subject) (FigureRun, error)) (*FigureReport, error) {
	runs, err := measureInTurn(ctx, c, func(ctx context.Context, s subject, runName string) (FigureRun, error) {
		c.progress(runName)
		run, err := measure(ctx, s)
		run.Subject = s.name()
		return run, err
	})
	if err != nil {
		return nil, err
	}
	report := &FigureReport{Title: title, Runs: runs}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

// WriteTable writes the report as a human-readable table.
func (r *FigureReport) WriteTable(w io.Writer) error {
	fmt.Fprintln(w, r.Title)
	var columns []column[FigureRun]
	for i, f := range r.Runs[0].Figures {
		columns = append(columns, column[FigureRun]{f.heading, f.format, func(run FigureRun) float64 { return run.Figures[i].value }})
	}
	if err := writeTable(w, func(run FigureRun) string { return run.Subject }, r.Runs, columns); err != nil {
		return err
	}
	return writeTally(w, "counted", r.Tally)
}
