// Command sdks measures how many messages a second a backend stores with the ordinary call of one
// client library. "make bench-sdks" runs it for each library, from the root of the repository.
//
//	bin/sdks [-callers 1,16,256,5000] [-seconds 1] LANGUAGE CLIENT
//
// LANGUAGE is go, javascript, asyncio or threads. CLIENT is gopush, gopush-unshared, or the name of
// a Redis library for that language. Each run gets a new node or Redis server, which syncs every
// message to disk. The report has the format of "gopush-bench --json".
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"

	"gopush/bench/measure"
)

// A load describes the calls to make. Call number n, counted from 0 over all steps, stores a JSON
// string of 128 bytes in the key "k" + n % Keys.
type load struct {
	Language string  `json:"language"`
	Client   string  `json:"client"`
	Address  string  `json:"address"`
	Keys     int     `json:"keys"`
	Callers  []int   `json:"callers"` // the concurrent callers of each step
	Seconds  float64 `json:"seconds"` // for how long the callers of a step start new calls
}

// A step is the result of one element of load.Callers.
type step struct {
	Calls   int     `json:"calls"`
	Seconds float64 `json:"seconds"` // until the last call has returned
}

// warmUpCallers make the calls of a first step, which only warms up the client and the server.
const warmUpCallers = 16

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "sdks:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	l, err := parseArguments()
	if err != nil {
		return err
	}

	server := "redis streams"
	if strings.HasPrefix(l.Client, "gopush") {
		server = "gopush streams"
	}
	const maxStored = 100_000 // Nothing is trimmed.
	cfg := measure.Config{Binary: "bin/gopush", Store: measure.Disk}
	target, stop, err := cfg.StartServer(ctx, server, maxStored)
	if err != nil {
		return err
	}
	defer stop()
	l.Address = target.Admin

	steps, err := l.push(ctx)
	if err != nil {
		return fmt.Errorf("push with %s: %w", l.Client, err)
	}
	tally, err := l.countStored(ctx, steps)
	if err != nil {
		return fmt.Errorf("count the stored messages: %w", err)
	}

	rates := map[string]float64{}
	for i, s := range steps[1:] {
		rates[fmt.Sprint("pushes_per_second_", l.Callers[i+1])] = float64(s.Calls) / s.Seconds
	}
	if err := json.NewEncoder(os.Stdout).Encode(map[string]any{"runs": []any{rates}, "tally": tally}); err != nil {
		return err
	}
	return tally.Err()
}

func parseArguments() (load, error) {
	callers := flag.String("callers", "1,16,256,5000", "the numbers of concurrent callers")
	seconds := flag.Float64("seconds", 1, "how long to measure with each number of callers")
	flag.Parse()
	if flag.NArg() != 2 {
		return load{}, errors.New("want a language and a client, such as: go gopush")
	}

	l := load{Language: flag.Arg(0), Client: flag.Arg(1), Keys: 2000, Callers: []int{warmUpCallers}, Seconds: *seconds}
	for text := range strings.SplitSeq(*callers, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return load{}, fmt.Errorf("-callers has %q, want a number above 0", text)
		}
		l.Callers = append(l.Callers, n)
	}
	return l, nil
}

// push makes the calls. It fails if one of them fails.
func (l load) push(ctx context.Context) (steps []step, err error) {
	var cmd *exec.Cmd
	switch l.Language {
	case "go":
		return l.pushInGo(ctx)
	case "javascript":
		cmd = exec.CommandContext(ctx, "node", "bench/sdks/push.mjs")
	case "asyncio", "threads":
		cmd = exec.CommandContext(ctx, "bin/python-bench/bin/python", "bench/sdks/push.py")
		cmd.Env = append(os.Environ(), "PYTHONPATH=sdk/python/src")
	default:
		return nil, fmt.Errorf("the language is %q, want go, javascript, asyncio or threads", l.Language)
	}

	input, err := json.Marshal(l)
	if err != nil {
		return nil, err
	}
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	output, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(output, &steps)
	return steps, err
}

// countStored compares the number of messages in each key with the number of calls for that key. A
// node also answers the Redis command.
func (l load) countStored(ctx context.Context, steps []step) (tally measure.Tally, err error) {
	calls := 0
	for _, s := range steps {
		calls += s.Calls
	}

	server := redis.NewClient(&redis.Options{Addr: l.Address})
	defer server.Close()
	pipeline, lengths := server.Pipeline(), make([]*redis.IntCmd, l.Keys)
	for i := range lengths {
		lengths[i] = pipeline.XLen(ctx, l.keyOf(i))
	}
	if _, err := pipeline.Exec(ctx); err != nil {
		return tally, err
	}

	for i, length := range lengths {
		got, want := int(length.Val()), calls/l.Keys
		if i < calls%l.Keys {
			want++
		}
		tally.Received += got
		tally.Lost += max(0, want-got)
		tally.Duplicated += max(0, got-want)
	}
	return tally, nil
}

func (l load) keyOf(call int) string { return "k" + strconv.Itoa(call%l.Keys) }
