package measure

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// rss returns the resident memory of the process, in bytes. It reads smaps_rollup in /proc, which
// is exact. The files stat and status are not, because the kernel gathers their numbers per CPU.
func (t *Target) rss() (int64, error) {
	kib, err := procField(fmt.Sprintf("/proc/%d/smaps_rollup", t.PID), "Rss:")
	return kib << 10, err
}

// switches returns the number of context switches of the current threads of the process.
func (t *Target) switches() (sum int64, err error) {
	tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", t.PID))
	if err != nil {
		return 0, err
	}
	for _, task := range tasks {
		for _, field := range []string{"voluntary_ctxt_switches:", "nonvoluntary_ctxt_switches:"} {
			n, err := procField(task, field)
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // A thread may have ended.
				return 0, err
			}
			sum += n
		}
	}
	return sum, nil
}

// procField returns the value of the named field of a file in /proc.
func procField(file, name string) (int64, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, fmt.Errorf("measure the server: %w", err)
	}
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, name); ok {
			return strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
		}
	}
	return 0, fmt.Errorf("measure the server: no %s in %s", name, file)
}

// mallocs returns how many objects the node has allocated since it started, or 0 for a server
// without an ops address.
func (t *Target) mallocs() (objects float64, err error) {
	if t.Ops == "" {
		return 0, nil
	}
	var stat struct{ Mallocs float64 }
	err = getJSON("http://"+t.Ops+"/stat?type=memory", &stat)
	return stat.Mallocs, err
}

// meter measures the resources that a server uses between the calls of newMeter and meter.read. It
// can be read only once.
type meter struct {
	start  time.Time
	gauges []*gauge // one per process
}

// gauge holds the counters of one process at the start of a measurement.
type gauge struct {
	target        Target
	cpu           *CPUClock
	switches      int64
	mallocs       float64 // allocations at the start
	requestAllocs float64 // allocations that the node makes to answer one request for /stat
}

func newMeter(p *process) (*meter, error) {
	m := &meter{}
	for _, t := range p.targets() {
		g, err := newGauge(t)
		if err != nil {
			return nil, err
		}
		m.gauges = append(m.gauges, g)
	}
	m.start = time.Now()
	return m, nil
}

// read returns what all processes have used together.
func (m *meter) read() (sum Cost, err error) {
	all, err := m.readEach()
	for _, c := range all {
		sum.add(c)
	}
	return sum, err
}

// readEach returns what each process has used.
func (m *meter) readEach() (all []Cost, err error) {
	seconds := time.Since(m.start).Seconds()
	for _, g := range m.gauges {
		c, err := g.read()
		if err != nil {
			return nil, err
		}
		c.Seconds = seconds
		all = append(all, c)
	}
	return all, nil
}

func newGauge(t Target) (*gauge, error) {
	m := &gauge{target: t}
	// Asking the node for its allocation count causes allocations too. The first request also has
	// one-time costs, so the cost per request is taken from the later requests.
	for range 3 {
		mallocs, err := t.mallocs()
		if err != nil {
			return nil, err
		}
		m.requestAllocs, m.mallocs = mallocs-m.mallocs, mallocs
	}
	var err error
	if m.switches, err = t.switches(); err != nil {
		return nil, err
	}
	m.cpu, err = t.StartCPU()
	return m, err
}

func (m *gauge) read() (c Cost, err error) {
	defer m.cpu.Close()
	cpu, err := m.cpu.Read()
	if err != nil {
		return c, err
	}
	switches, err := m.target.switches()
	if err != nil {
		return c, err
	}
	mallocs, err := m.target.mallocs()
	if err != nil {
		return c, err
	}
	rss, err := m.target.rss()
	c.CPU = float64(cpu.Nanoseconds()) / 1000
	c.Switches = float64(switches - m.switches)
	c.Allocs = max(0, mallocs-m.mallocs-m.requestAllocs)
	c.RSS = float64(rss)
	return c, err
}

// measureCost returns what work costs the server. It measures even if work fails.
func measureCost(server *process, work func() error) (Cost, error) {
	m, err := newMeter(server)
	if err != nil {
		return Cost{}, err
	}
	workErr := work()
	cost, err := m.read()
	return cost, cmp.Or(workErr, err)
}
