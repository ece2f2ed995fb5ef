package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kong"

	"gopush/internal/cli/centrifugo"
	"gopush/internal/config"
)

type importCmd struct {
	Centrifugo importCentrifugoCmd `cmd:"" help:"Translate a configuration of Centrifugo 5 or 6."`
}

type importCentrifugoCmd struct {
	File string `arg:"" optional:"" help:"Centrifugo's configuration in JSON, YAML or TOML, or - for standard input. Leave it out if environment variables are the whole configuration."`
	From int    `placeholder:"5|6" help:"Version of Centrifugo that you run. By default, the names of the options decide."`
}

// Help returns the text that is printed after the command's description.
func (*importCentrifugoCmd) Help() string {
	return `Reads the file and the CENTRIFUGO_ environment variables, and prints a configuration for gopush, which contains your secrets. Standard error lists every option that was not translated, with what you must do. If the result would give clients more permissions than they have in Centrifugo, the command prints no configuration, lists the options, and exits with 1.

    (umask 077; gopush import centrifugo config.json > gopush.toml)
    gopush serve
`
}

// Validate is called by kong after parsing.
func (c *importCentrifugoCmd) Validate() error {
	if c.From != 0 && c.From != 5 && c.From != 6 {
		return errors.New("--from must be 5 or 6")
	}
	return nil
}

// Run prints the configuration, and the notes about it.
func (c *importCentrifugoCmd) Run(app *kong.Kong) error {
	source, err := c.read()
	if err != nil {
		return err
	}
	result, err := centrifugo.Import(source)
	if err != nil {
		return err
	}
	stderr := escapeIfTerminal(app.Stderr)
	printNotes(stderr, fmt.Sprintf("gopush: these options of Centrifugo %d need your attention:", result.Version), c.addDotEnvNote(result.Notes))
	if len(result.Failures) > 0 {
		printNotes(stderr, "gopush: these options cannot be imported:", result.Failures)
		return errors.New("nothing was imported; change a copy of the configuration as described above, and run the command again")
	}
	// The configuration may be meant for another machine, so a missing certificate is no failure.
	if cfg, err := config.Load(result.Flags(), nil); err != nil {
		printError(stderr, fmt.Errorf("warning: a node will not start until you correct this in the result:\n%w", err))
		fmt.Fprintln(stderr, "gopush: then run gopush check-config, which may have further warnings")
	} else {
		for _, warning := range cfg.Warnings() {
			fmt.Fprintln(stderr, "gopush: warning:", warning)
		}
	}
	_, err = fmt.Fprintf(app.Stdout, "# Imported from a configuration of Centrifugo %d.\n\n%s", result.Version, result.TOML())
	return err
}

func (c *importCentrifugoCmd) read() (source centrifugo.Source, err error) {
	source = centrifugo.Source{FileName: c.File, Environ: os.Environ(), Version: c.From}
	switch c.File {
	case "":
	case "-":
		source.FileName = "standard input"
		source.Content, err = io.ReadAll(os.Stdin)
	default:
		source.Content, err = os.ReadFile(c.File)
	}
	return source, err
}

// addDotEnvNote adds a note about a file .env whose variables are missing from the environment.
// Centrifugo reads that file from its working directory, which the command cannot know.
func (c *importCentrifugoCmd) addDotEnvNote(notes []centrifugo.Note) []centrifugo.Note {
	for _, file := range []string{filepath.Join(filepath.Dir(c.File), ".env"), ".env"} {
		content, _ := os.ReadFile(file) // Usually there is no such file.
		for line := range strings.Lines(string(content)) {
			name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
			if _, isSet := os.LookupEnv(name); strings.HasPrefix(name, "CENTRIFUGO_") && !isSet {
				return append(notes, centrifugo.Note{
					Options: []string{file},
					Text:    "This file was not read. If Centrifugo gets variables from it, export them and run the command again.",
				})
			}
		}
	}
	return notes
}

func printNotes(w io.Writer, title string, notes []centrifugo.Note) {
	if len(notes) == 0 {
		return
	}
	fmt.Fprintln(w, title)
	for _, note := range notes {
		fmt.Fprintln(w)
		fmt.Fprintln(w, "  "+strings.Join(note.Options, ", "))
		fmt.Fprintln(w, "    "+note.Text)
	}
	fmt.Fprintln(w)
}
