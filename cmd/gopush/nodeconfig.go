package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"gopush/internal/config"
)

// nodeConfigFlags has the flag --config of the commands that call a node.
type nodeConfigFlags struct {
	NodeConfig nodeConfigFlag `name:"config" placeholder:"FILE" help:"Configuration file of a node on this machine, from which the command takes the address and the secrets."`
}

// nodeConfigFlag supplies the address and the API key, unless the command line has them.
type nodeConfigFlag string

// BeforeResolve is a kong hook that runs if the flag is present.
func (nodeConfigFlag) BeforeResolve(ctx *kong.Context, path *kong.Path) error {
	c, err := loadNodeConfig(ctx.Value(path).String())
	if err != nil {
		return err
	}
	keys := slices.Concat(c.APIKeys, c.APIKeysPush, c.APIKeysRead)
	ctx.AddResolver(kong.ResolverFunc(func(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
		switch {
		case (flag.Name == "admin" || flag.Name == "addr") && len(c.Admin) > 0:
			return localURL("admin", c.Admin[0])
		case flag.Name == "api-key" && len(keys) > 0:
			return cmp.Or(os.Getenv("GOPUSH_API_KEY"), keys[0].Secret), nil
		}
		return nil, nil
	}))
	return nil
}

// loadNodeConfig returns the settings that "gopush serve --config FILE" would use.
func loadNodeConfig(file string) (*config.Config, error) {
	parsed, _, err := commandLine{"check-config", "--config", file}.parse()
	if err != nil {
		// The error is not wrapped, because it would make the advice name the wrong command.
		return nil, fmt.Errorf("%v", err)
	}
	return &parsed.CheckConfig.Config, nil
}
