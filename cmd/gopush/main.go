// Command gopush is the push server and the tools around it, a subcommand in a file each.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"

	"gopush/client"
	"gopush/internal/config"
	"gopush/internal/node"
)

// cli describes the command line. A subcommand is a line here and a type with a
// Run method, whose arguments kong provides: a context.Context that ends at SIGINT or
// SIGTERM, the *kong.Kong with the streams, the commandLine.
type cli struct {
	Serve       serveCmd         `cmd:"" help:"Run a node."`
	Sub         subCmd           `cmd:"" help:"Subscribe to keys and print their messages."`
	Push        pushCmd          `cmd:"" help:"Push a message, or each line of standard input."`
	Connections connectionsCmd   `cmd:"" help:"List the connections of clients, the slowest first."`
	Why         whyCmd           `cmd:"" help:"Explain which clients received a message and when, or why it was not delivered."`
	Keys        keysCmd          `cmd:"" help:"List keys, the busiest first."`
	Top         topCmd           `cmd:"" help:"Show the problems and the load of all nodes, updated continuously."`
	Health      healthCmd        `cmd:"" help:"Check that a node is ready. Use this as the health check of a container."`
	Audit       auditCmd         `cmd:"" help:"List the actions of administrators: deletions, disconnects, token revocations and drains."`
	Token       tokenCmd         `cmd:"" help:"Create a token with which a client may subscribe to a key, or revoke tokens."`
	Backup      backupCmd        `cmd:"" help:"Write the stored data of a running node to a backup file."`
	Restore     restoreCmd       `cmd:"" help:"Create a data directory from a backup file."`
	Demo        demoCmd          `cmd:"" help:"Push a text to 1,000 clients, crash the node meanwhile, and check that every message arrives."`
	ClusterDemo clusterDemoCmd   `cmd:"" name:"cluster-demo" help:"Run the demo on a cluster of three nodes, and kill one node. Requires redis-server."`
	Bench       benchCmd         `cmd:"" help:"Measure the speed, CPU time and memory of a node."`
	Ring        ringCmd          `cmd:"" help:"Print which node of a cluster owns a key."`
	CheckConfig checkConfigCmd   `cmd:"" help:"Check the configuration and print all settings."`
	Version     versionCmd       `cmd:"" help:"Print the version."`
	HelpCmd     helpCmd          `cmd:"" name:"help" help:"Print the help of a command."`
	VersionFlag kong.VersionFlag `name:"version" help:"Print the version."`
}

// helpCmd has no Run method: run turns it into the flag --help.
type helpCmd struct {
	Command []string `arg:"" optional:"" help:"The command to explain. Default: list all commands."`
}

// Help is printed by gopush --help, behind the description.
func (*cli) Help() string {
	return strings.ReplaceAll(`To send a first message, run each command in its own terminal:

    gopush serve
    gopush sub hello
    gopush push hello 'first message'
`, "gopush", program())
}

// Exit codes. Go itself ends a process that panics with 2, so a node needs another one for what a restart does not
// mend: packaging/gopush.service tells them apart. The other commands have ended with 2 for wrong usage since the first
// release, and scripts may look for it.
const (
	exitOK      = 0
	exitFailure = 1  // something failed while the command ran
	exitUsage   = 2  // the command line or the configuration is wrong; nothing was started
	exitConfig  = 78 // the same for gopush serve: EX_CONFIG of sysexits.h
)

func main() { os.Exit(run(os.Args[1:])) }

// run does what args say and returns the exit code.
func run(args []string) int {
	if len(args) == 0 {
		args = []string{"--help"}
	}
	c, command, err := commandLine(args).parse()
	if err != nil {
		c.complain(err)
		return usageCode(err)
	}
	if path(command) == "gopush help" {
		return run(append(c.HelpCmd.Command, "--help"))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the next signal ends the process at once
	command.BindTo(ctx, (*context.Context)(nil))
	if err := command.Run(); err != nil {
		c.complain(err)
		if errors.Is(err, node.ErrIncompatible) {
			return exitConfig
		}
		return exitFailure
	}
	return exitOK
}

// usageCode returns the exit code for a command line that parse refuses.
func usageCode(err error) int {
	if parse, ok := errors.AsType[*kong.ParseError](err); ok && path(parse.Context) == "gopush serve" {
		return exitConfig
	}
	return exitUsage
}

// complain prints why a command has ended: as a line of the log, if a node was to write that as JSON.
func (c *cli) complain(err error) {
	if c != nil && c.Serve.Config.LogFormat == "json" {
		logger(os.Stderr, "json", nil).Error("gopush has ended", "err", err)
		return
	}
	complain(onScreen(os.Stderr), err)
}

// complain prints an error, and after a wrong command line where to read on.
func complain(w io.Writer, err error) {
	text := fmt.Sprintln("gopush:", err)
	if _, ok := errors.AsType[*client.Error](err); ok {
		io.WriteString(w, text) // of a server: one line
	} else {
		for line := range strings.Lines(text) {
			io.WriteString(w, line)
		}
	}
	if parse, ok := errors.AsType[*kong.ParseError](err); ok {
		if _, ok := errors.AsType[config.Mistakes](err); !ok {
			fmt.Fprintf(w, "Run \"%s%s --help\" for more.\n", program(), strings.TrimPrefix(path(parse.Context), "gopush"))
		}
	}
}

// path is the part of a command line that was understood, as "gopush serve".
func path(ctx *kong.Context) string {
	if ctx == nil || ctx.Selected() == nil {
		return "gopush"
	}
	return ctx.Selected().FullPath()
}

// commandLine is what follows the name of the program. It is kept so that a running node can read
// its configuration again from the same sources.
type commandLine []string

// parse reads the command line with all that it refers to.
func (line commandLine) parse() (*cli, *kong.Context, error) {
	var c cli
	options := append(config.Options(os.Environ()),
		kong.Name("gopush"),
		kong.Description("A push server. A backend pushes a message to a key, and every client that subscribes to the key receives it, in order. A client that was offline receives the messages that it missed."),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, NoExpandSubcommands: true, WrapUpperBound: 100}),
		kong.Vars{"version": version()},
		kong.Bind(line),
	)
	parser, err := kong.New(&c, options...)
	if err != nil {
		return nil, nil, err
	}
	command, err := parser.Parse(line)
	return &c, command, line.advise(err)
}
