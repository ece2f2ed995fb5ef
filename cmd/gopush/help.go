package main

import (
	"fmt"
	"slices"

	"github.com/alecthomas/kong"
)

// A command that takes the settings of a node has about 200 flags. Its --help shows only the common
// settings, and --help-all shows all of them.

// commonSettings returns the summary of each setting that --help shows, by the name of its flag.
func commonSettings() map[string]string {
	return map[string]string{
		"public":               "Addresses for clients and browsers.",
		"admin":                "Addresses for backends.",
		"ops":                  "Addresses for /readyz and /metrics.",
		"auth":                 "What subscribers need: none or token.",
		"api-keys-file":        "API keys of backends, as NAME:SECRET lines.",
		"allowed-origins":      "Origins of the pages that may subscribe.",
		"trusted-proxies":      "Proxies that may name a client's address.",
		"jwt.hmac-secret-file": "Secret with which your backend signs JWTs.",
		"data":                 "Directory for the node's data.",
		"store":                "pebble (embedded), memory, redis or postgres.",
		"default-expire":       "How long messages are kept by default.",
		"redis.address":        "Addresses or URL of Redis.",
		"postgres.url":         "URL of the PostgreSQL database.",
		"cluster.registry":     "How nodes find each other, such as store.",
		"log-level":            "debug, info, warn or error.",
		"log-format":           "text or json.",
	}
}

func helpOptions() kong.HelpOptions {
	return kong.HelpOptions{Compact: true, NoExpandSubcommands: true, WrapUpperBound: 100, ValueFormatter: kong.DefaultHelpValueFormatter}
}

// helpAllFlags adds the flag --help-all to a command, and thereby shortens its --help.
type helpAllFlags struct {
	HelpAll helpAllFlag `help:"Show the help with all settings."`
}

type helpAllFlag bool

// BeforeReset is a kong hook that runs if the flag is present.
func (helpAllFlag) BeforeReset(ctx *kong.Context) error {
	if err := kong.DefaultHelpPrinter(helpOptions(), ctx); err != nil {
		return err
	}
	ctx.Exit(exitOK)
	return nil
}

// printHelp implements --help. It changes the parser's flags, so the program must end afterwards.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	hasHelpAll := slices.ContainsFunc(ctx.Flags(), func(f *kong.Flag) bool { return f.Name == "help-all" })
	if !hasHelpAll {
		return kong.DefaultHelpPrinter(options, ctx)
	}

	summaries := commonSettings()
	common := &kong.Group{Key: "common", Title: "Common settings:"}
	for _, flag := range ctx.Flags() {
		if flag.Group != nil { // Only the settings have groups.
			flag.Group = common
			flag.Help = summaries[flag.Name]
			flag.Hidden = flag.Help == ""
		}
	}

	if err := kong.DefaultHelpPrinter(options, ctx); err != nil {
		return err
	}
	_, err := fmt.Fprintf(ctx.Stdout, "\nRun \"%s %s --help-all\" for all settings and their details.\n", programName(), ctx.Selected().Name)
	return err
}
