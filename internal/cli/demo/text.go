package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	// MinLines is the minimum length of a text. It ensures that lines are pushed before and after
	// each event of the demo, such as the crash of the node.
	MinLines = 10
	// minSystemTextLines is the minimum number of lines that SystemText requires of a text, unless
	// the caller asks for fewer.
	minSystemTextLines = 2000
	// maxGeneratedLines limits the memory that a generated text takes.
	maxGeneratedLines = 100_000
	// maxLineBytes limits a line, so that its copies for all rooms fit into one request.
	maxLineBytes = 64 << 10
)

// Text is the input of the demo.
type Text struct {
	Name  string   // file or command that the text comes from
	Lines []string // without line ends; a line may be empty or invalid UTF-8
}

// ReadText returns up to maxLines lines from the start of a file. It fails if there are fewer than
// MinLines.
func ReadText(file string, maxLines int) (Text, error) {
	t := Text{Name: file}
	err := t.addFile(file, maxLines)
	if err == nil && len(t.Lines) < MinLines {
		err = fmt.Errorf("%s has only %d lines; give a text of at least %d", file, len(t.Lines), MinLines)
	}
	return t, err
}

// SystemText returns up to maxLines lines of a text that it finds on this machine. It tries the
// list of installed packages, and then the system logs. If there is no such text, as on Windows, it
// generates one. It fails only if ctx has ended.
func SystemText(ctx context.Context, maxLines int) (Text, error) {
	want := min(maxLines, minSystemTextLines)
	for _, pattern := range []string{
		"/var/lib/dpkg/status", "/lib/apk/db/installed", "/usr/lib/apk/db/installed",
	} {
		if t, ok := firstFile(pattern, maxLines, want); ok {
			return t, nil
		}
	}
	if t, err := rpmText(ctx, maxLines); err == nil && len(t.Lines) >= want {
		return t, nil
	}
	for _, pattern := range []string{"/var/log/syslog", "/var/log/messages", "/var/log/*.log"} {
		if t, ok := firstFile(pattern, maxLines, want); ok {
			return t, nil
		}
	}
	return generatedText(min(maxLines, maxGeneratedLines)), ctx.Err()
}

// generatedText returns a text of numbered lines.
func generatedText(lines int) Text {
	t := Text{Name: "a generated text", Lines: make([]string, lines)}
	for i := range t.Lines {
		t.Lines[i] = fmt.Sprintf("This is line %d of %d.", i+1, lines)
	}
	return t
}

// firstFile returns up to maxLines lines of the first readable file that matches pattern and is
// long enough. The parameter "want" is the minimum number of lines.
func firstFile(pattern string, maxLines, want int) (Text, bool) {
	files, _ := filepath.Glob(pattern)
	for _, file := range files {
		t := Text{Name: file}
		if t.addFile(file, maxLines) == nil && len(t.Lines) >= want {
			return t, true
		}
	}
	return Text{}, false
}

// rpmText returns rpm's descriptions of all packages. It runs rpm because the database is binary.
func rpmText(ctx context.Context, maxLines int) (Text, error) {
	out, err := exec.CommandContext(ctx, "rpm", "--query", "--all", "--info").Output()
	if err != nil {
		return Text{}, err
	}
	t := Text{Name: "rpm --query --all --info"}
	return t, t.add(strings.NewReader(string(out)), maxLines)
}

func (t *Text) addFile(file string, maxLines int) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	return t.add(f, maxLines)
}

// add appends lines from r until t has maxLines lines.
func (t *Text) add(r io.Reader, maxLines int) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLineBytes)
	for len(t.Lines) < maxLines && lines.Scan() {
		t.Lines = append(t.Lines, lines.Text())
	}
	err := lines.Err()
	if errors.Is(err, bufio.ErrTooLong) {
		return fmt.Errorf("%s: line %d is longer than %d bytes; give another text", t.Name, len(t.Lines)+1, maxLineBytes)
	}
	return err
}
