package measure

import (
	"encoding/json"
	"fmt"
	"io"
)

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
