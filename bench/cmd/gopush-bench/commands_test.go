package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"gopush/bench/measure"
)

type fakeReport struct {
	Lost int `json:"lost"`
}

func (r fakeReport) WriteTable(w io.Writer) error {
	_, err := fmt.Fprintf(w, "%d lost\n", r.Lost)
	return err
}

func TestBenchPrintsReportAndFailsAfterFailedCheck(t *testing.T) {
	t.Parallel()
	failed := fmt.Errorf("%w: 3 lost", measure.ErrFailed)
	for _, tt := range []struct {
		name string
		json bool
		err  error
		want string
	}{
		{"a table", false, failed, "3 lost\n"},
		{"JSON", true, failed, "{\n  \"lost\": 3\n}\n"},
		{"no report if the measurement did not finish", false, io.ErrUnexpectedEOF, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			err := (&commonFlags{JSON: tt.json}).print(&out, fakeReport{Lost: 3}, tt.err)
			if out.String() != tt.want || !errors.Is(err, tt.err) {
				t.Errorf("print wrote %q and returned %v, want %q and %v", out.String(), err, tt.want, tt.err)
			}
		})
	}
}

func TestSubjectsCombineServersAndProtocols(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		servers   []string
		protocols []measure.Protocol
		want      string
	}{
		{[]string{"gopush", "redis", "nats"}, []measure.Protocol{measure.TCP}, "gopush tcp, redis, nats"},
		{[]string{"nats", "gopush"}, []measure.Protocol{measure.TCP, measure.WebSocket}, "nats, gopush tcp, gopush ws"},
		{[]string{"gopush", "redis"}, []measure.Protocol{measure.Redis}, "gopush redis, redis"},
		{[]string{"redis", "gopush"}, []measure.Protocol{measure.Streams}, "redis streams, gopush streams"},
		{[]string{"redis"}, []measure.Protocol{measure.Redis, measure.Streams}, "redis, redis streams"},
		{[]string{"centrifuge"}, []measure.Protocol{measure.TCP, measure.Centrifuge, measure.Presence}, "centrifuge, centrifuge presence"},
	} {
		f := commonFlags{Subject: tt.servers, Protocol: tt.protocols}
		if got := strings.Join(f.subjects(), ", "); got != tt.want {
			t.Errorf("%v in %v are %s, want %s", tt.servers, tt.protocols, got, tt.want)
		}
	}
}
