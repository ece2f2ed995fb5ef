package main

import (
	"fmt"

	"gopush/tools/generated"
)

// sdksID names the file in bench/results, and the generated part of the manual.
const sdksID = "sdks"

// sdkWorkload compares the SDKs with the Redis libraries of their languages.
func sdkWorkload() workload {
	w := workload{load: load{sdksID, "bin/sdks"}, progress: sdkRate(16)}
	for _, language := range []struct {
		flags, label string
		rivals       []string
	}{
		{"go", "Go", []string{"go-redis", "rueidis"}},
		{"javascript", "Node.js", []string{"ioredis"}},
		{"asyncio", "Python with asyncio", []string{"redis-py"}},
		{"-callers 1,16 threads", "Python with threads", []string{"redis-py"}},
	} {
		add := func(client, label string) {
			label = language.label + ": " + label
			w.subjects = append(w.subjects, subject{id: label, label: label, flags: language.flags + " " + client})
		}
		add("gopush", "gopush")
		add("gopush-unshared", "gopush without sharing")
		for _, rival := range language.rivals {
			add(rival, rival)
		}
	}
	return w
}

func sdkRate(callers int) metric {
	return perSecond(fmt.Sprint("pushes_per_second_", callers), "Pushes")
}

// formatSDKs returns the table of sdkWorkload, followed by its conditions.
func formatSDKs(o *workloadResult) string {
	if len(o.Series) == 0 {
		return "Not measured."
	}

	rows := [][]string{{"Client", "1 caller", "16 callers", "256 callers", "5,000 callers"}}
	for _, s := range sdkWorkload().subjects {
		series := o.seriesOf(s.id)
		cells := []string{s.label + series.describeFailures()}
		for _, callers := range []int{1, 16, 256, 5000} {
			cell := "–"
			if rates := sdkRate(callers).valuesOf(series); len(rates) > 0 {
				cell = generated.Number(generated.Median(rates), 0)
			}
			cells = append(cells, cell)
		}
		rows = append(rows, cells)
	}
	m := o.Machine
	return generated.Table(rows) + fmt.Sprintf("\nMeasured on %s with %s, on %s.\n", m.Date, m.Versions[0], m.CPU)
}
