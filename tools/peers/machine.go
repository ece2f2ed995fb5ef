package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// notInstalled takes the place of the version of a missing server.
const notInstalled = "(not installed)"

// machine describes the hardware and the software versions of a run.
type machine struct {
	Date     string   `json:"date"`
	System   string   `json:"system"`
	CPU      string   `json:"cpu"`
	Memory   string   `json:"memory"`
	Limit    string   `json:"limit"`
	Load     string   `json:"load"` // one-minute load average before the run
	Versions []string `json:"versions"`
}

// String returns a Markdown list.
func (m machine) String() string {
	return fmt.Sprintf("- Date: %s.\n- Machine: %s, %s of memory, %s, at most %s open files per process.\n- Versions: %s.\n",
		m.Date, m.CPU, m.Memory, m.System, m.Limit, strings.Join(m.Versions, ", "))
}

// facts returns the values that String shows, without the servers that were missing.
func (m machine) facts() []string {
	all := append([]string{m.Date, m.CPU, m.Memory, m.System, m.Limit}, m.Versions...)
	return slices.DeleteFunc(all, func(fact string) bool { return strings.HasSuffix(fact, notInstalled) })
}

// describeMachine inspects the machine and asks the servers for their versions.
func describeMachine(root string) machine {
	return machine{
		Date:     time.Now().UTC().Format(time.DateOnly),
		System:   readField("/etc/os-release", "PRETTY_NAME=") + ", Linux " + version(`[0-9.]+`, "uname -r"),
		CPU:      fmt.Sprintf("%d × %s", runtime.NumCPU(), readField("/proc/cpuinfo", "model name")),
		Memory:   totalMemory(),
		Limit:    fileLimit(),
		Load:     firstWord("/proc/loadavg"),
		Versions: versions(root),
	}
}

// versions returns the name and the version of each server.
func versions(root string) (all []string) {
	for _, v := range []struct{ name, pattern, command string }{
		{"gopush", `gopush (.*) go[0-9]`, filepath.Join(root, "bin", "gopush") + " version"},
		{"Go", `go([0-9.]+)`, "go version"},
		{"Redis", `v=([0-9.]+)`, "redis-server --version"},
		{"NATS", `v([0-9.]+)`, filepath.Join(root, "bin", "nats-server") + " --version"},
		{"Mosquitto", `version ([0-9.]+)`, "mosquitto -h"},
		{"nginx", `nginx/([0-9.]+)`, "nginx -v"},
		{"Nchan", `[0-9]+\.[0-9.]+`, "dpkg-query -f ${Version} -W libnginx-mod-nchan"},
		{"Centrifuge library", `centrifugal/centrifuge\s+v(\S+)`, "go version -m " + filepath.Join(root, "bin", "centrifuge")},
		{"`@durable-streams/server`", `"version": "(.*)"`, "cat " + filepath.Join(root, "tools/durablestreams/node_modules/@durable-streams/server/package.json")},
		{"Caddy plugin", `caddy-plugin\s+v\S*-(\w+)\s`, "go version -m " + filepath.Join(root, "bin", "durable-streams-caddy")},
	} {
		all = append(all, v.name+" "+version(v.pattern, v.command))
	}
	return all
}

// version runs command and returns the match of pattern in its output, or the captured group if
// pattern has one. It ignores the exit status.
func version(pattern, command string) string {
	args := strings.Fields(command)
	out, _ := exec.Command(args[0], args[1:]...).CombinedOutput()
	found := regexp.MustCompile(pattern).FindSubmatch(out)
	if found == nil {
		return notInstalled
	}
	return string(found[len(found)-1])
}

func totalMemory() string {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return "unknown memory"
	}
	return fmt.Sprintf("%.0f GiB", float64(info.Totalram)*float64(info.Unit)/(1<<30))
}

func fileLimit() string {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return "unknown"
	}
	return fmt.Sprint(limit.Max)
}

// readField returns what follows a prefix in the first line of a file that has it.
func readField(file, prefix string) string {
	f, err := os.Open(file)
	if err != nil {
		return "unknown"
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if value, ok := strings.CutPrefix(lines.Text(), prefix); ok {
			return strings.Trim(value, " \t:\"")
		}
	}
	return "unknown"
}

func firstWord(file string) string {
	text, _ := os.ReadFile(file)
	word, _, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	return word
}
