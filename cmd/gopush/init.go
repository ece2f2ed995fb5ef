package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"gopush/internal/admin"
	"gopush/internal/cli/setup"
	"gopush/internal/config"
)

type initCmd struct {
	Domain        string   `placeholder:"NAME" help:"Host name of this server, such as push.example.com. The node then serves HTTPS, and obtains its own certificate. Default: a node for development, which only this machine can reach."`
	Origin        []string `placeholder:"URL" help:"Sites whose web pages may connect, such as https://app.example.org. Default: the site of --domain and its subdomains, or all sites in development."`
	Dir           string   `placeholder:"DIR" xor:"place" help:"Directory for the files and the data. Default: the current directory."`
	Service       bool     `xor:"place" help:"Write the files to /etc/gopush, and install and start the systemd service. This needs root."`
	Env           bool     `xor:"place,ca" help:"Write no files, and print the configuration as environment variables, for a container platform that provides HTTPS, PORT and DATABASE_URL. --domain then only completes the printed URLs."`
	Listen        string   `placeholder:"ADDR" help:"Address on which the node listens for clients. Default: :443 with --domain, and otherwise 127.0.0.1:6969."`
	ACMEDirectory string   `name:"acme-directory" xor:"ca" placeholder:"URL" help:"Directory of the CA. Using a CA accepts its terms. Default: Let's Encrypt."`
	DNS           string   `name:"dns" placeholder:"HOST:PORT" help:"DNS server with which the command checks that the domain points to this machine, or off. Default: that of the system."`
	Root          string   `placeholder:"DIR" hidden:"" help:"Directory that stands for / with --service."`
}

// Help returns the text that is printed after the command's description.
func (*initCmd) Help() string {
	return `The command writes gopush.toml, and the secret files jwt-secret, api-keys and backend.env. It never replaces a file. In a git repository, it adds the secret files and the data to .gitignore. If gopush.toml exists, as in a clone of your app, a plain "gopush init" creates only the missing secret files. To correct a mistake, edit gopush.toml, or delete all four files and run the command again.

    gopush init
    gopush init --domain push.example.com --service
    gopush init --env --origin https://app.example.com
`
}

// Validate checks the flags, and normalizes the domain.
func (c *initCmd) Validate() (err error) {
	if c.Domain == "" {
		if c.ACMEDirectory != "" {
			return errors.New("--acme-directory needs --domain")
		}
		return nil
	}
	if c.Domain, err = config.ParseDomain(c.Domain); err != nil {
		return fmt.Errorf("--domain: %w", err)
	}
	return nil
}

// Run writes the files, and starts the service if that was asked for.
func (c *initCmd) Run(ctx context.Context, app *kong.Kong) error {
	if c.Env {
		return c.printEnvironment(app)
	}
	plan, err := setup.NewPlan(setup.Options{
		Domain: c.Domain, ACMEDirectory: cmp.Or(c.ACMEDirectory, config.LetsEncrypt), Listen: c.Listen,
		Origins: c.Origin, Dir: c.Dir, Service: c.Service, Root: c.Root,
	})
	if err != nil {
		return err
	}
	// Flags that describe a new configuration would have no effect on an existing one.
	describesNode := c.Service || c.Domain != "" || c.Listen != "" || len(c.Origin) > 0
	if !describesNode && plan.LacksOnlySecrets() {
		return addSecrets(app.Stdout, plan)
	}
	files, err := plan.Write(func() error {
		_, err := config.Load([]string{"--config", plan.ConfigFile}, nil)
		return err
	})
	if err != nil {
		return err
	}
	if err := reportNewFiles(app.Stdout, plan, files); err != nil {
		return err
	}
	printPlan(app.Stdout, plan)
	if c.Domain != "" && c.DNS != "off" {
		if err := setup.CheckDNS(ctx, c.Domain, c.DNS); err != nil {
			fmt.Fprintln(app.Stderr, "gopush: warning:", err)
		}
	}
	withConfig := configFlag(plan.ConfigFile)
	if !c.Service {
		fmt.Fprintf(app.Stdout, "\nStart the node:\n  %s serve%s\n", programName(), withConfig)
	} else if err := startService(ctx, app.Stdout, plan); err != nil {
		return err
	}
	push := fmt.Sprintf("%s push%s %s", programName(), withConfig, shellQuote("inbox:#42"))
	fmt.Fprintf(app.Stdout, "Push a message to the user 42:\n  %s\n", localShell.withJSON(push, `{"text":"Hello"}`))
	if withConfig != "" {
		fmt.Fprint(app.Stdout, "Commands such as top and backup also need --config. ")
	}
	fmt.Fprintln(app.Stdout, "curl and the console need the API key.")
	return nil
}

// reportNewFiles keeps the secrets and the data out of git, and prints the names of the new files.
func reportNewFiles(w io.Writer, plan *setup.Plan, files []string) error {
	isIgnored, err := plan.IgnoreInGit()
	advice := "Keep their secrets out of version control."
	if isIgnored {
		advice = ".gitignore keeps their secrets and the data out of git."
	}
	fmt.Fprintf(w, "These files are new. %s\n  %s\n", advice, strings.Join(files, "\n  "))
	if err != nil {
		return fmt.Errorf("git does not ignore the secrets and the data yet: %w", err)
	}
	return nil
}

func describeOrigins(origins []string) string {
	return cmp.Or(strings.Join(origins, " and "), "any site")
}

func printPlan(w io.Writer, plan *setup.Plan) {
	fmt.Fprintf(w, "\nYour backend needs these variables, which are also in backend.env:\n")
	for line := range strings.Lines(plan.Variables()) {
		fmt.Fprint(w, "  ", line)
	}
	fmt.Fprintf(w, "\nClients connect to %s, from pages of %s.\n", plan.PublicURL, describeOrigins(plan.Origins))
	if plan.Domain != "" {
		fmt.Fprintf(w, "The certificate comes from %s.\nBy using this CA, you accept its terms of service.\n", plan.ACMEDirectory)
	}
}

func startService(ctx context.Context, w io.Writer, plan *setup.Plan) error {
	if err := plan.StartService(ctx); err != nil {
		return err
	}
	fmt.Fprintln(w, "\nThe service gopush is running.")
	if plan.Domain == "" {
		return nil
	}
	if err := awaitCertificate(ctx, plan); err != nil {
		return fmt.Errorf("the node has no certificate yet: %w\nCorrect the cause, and run: systemctl restart gopush", err)
	}
	fmt.Fprintln(w, "The node has its certificate.")
	return nil
}

// awaitCertificate waits until the node has its certificate, or reports why the order has failed.
func awaitCertificate(ctx context.Context, plan *setup.Plan) error {
	settings, err := loadNodeConfig(plan.ConfigFile)
	if err != nil {
		return err
	}
	node := adminFlags{APIKey: plan.APIKey}
	if node.Admin, err = localURL("admin", settings.Admin[0]); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 3*time.Minute, errors.New("the CA has not answered in three minutes"))
	defer cancel()
	for tick := time.Tick(time.Second / 2); ; <-tick {
		status, err := fetchStatus(ctx, &node)
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		find := func(code string) int {
			return slices.IndexFunc(status.Problems, func(p admin.Problem) bool { return p.Code == code })
		}
		if i := find("acme_fails"); i >= 0 {
			return errors.New(status.Problems[i].Text)
		}
		// The status is empty until the node has made its first report.
		if len(status.Nodes) > 0 && find("certificate_missing") < 0 {
			return nil
		}
	}
}

func fetchStatus(ctx context.Context, node *adminFlags) (status admin.Status, err error) {
	body, err := node.get(ctx, "/v1/status")
	if err != nil {
		return status, err
	}
	defer body.Close()
	err = json.NewDecoder(body).Decode(&status)
	return status, err
}
