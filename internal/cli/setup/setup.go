// Package setup implements "gopush init". It writes a safe configuration with new secrets, and can
// install the systemd service. It never replaces a file. For container platforms, it returns the
// configuration as environment variables instead.
package setup

import (
	"cmp"
	"crypto/rand"
	_ "embed"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"text/template"

	"golang.org/x/net/publicsuffix"

	"gopush/internal/base/trust"
)

//go:embed gopush.toml.tmpl
var configTemplate string

// Options describes the node to set up. The zero value is a node for development, with its files in
// the current directory.
type Options struct {
	Domain        string   // the host name of a node for production, in lower case
	ACMEDirectory string   // the URL of the CA; required with Domain
	Listen        string   // the public address; the default has the port 443 with Domain
	Origins       []string // the default with Domain is its site and all subdomains of that site
	Dir           string   // the directory for the files; ignored with Service
	Service       bool     // whether to put the files where the systemd unit reads them
	Root          string   // the directory that stands for / with Service
}

// A Plan has the paths and the secrets of a new node. All paths are absolute.
type Plan struct {
	Options
	ConfigFile, JWTSecretFile, APIKeysFile, VariablesFile, Data string

	HostPort   string // the address at which clients reach the node
	PublicURL  string
	BackendURL string
	APIKey     string
	jwtSecret  string
}

// NewPlan fills in the defaults of o, and creates the secrets. It writes nothing.
func NewPlan(o Options) (*Plan, error) {
	if o.Service {
		o.Root = cmp.Or(o.Root, "/")
		o.Dir = filepath.Join(o.Root, "etc/gopush")
	}
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return nil, err
	}
	o.Dir = dir
	p := &Plan{
		Options: o, APIKey: newSecret(), jwtSecret: newSecret(),
		ConfigFile: filepath.Join(dir, "gopush.toml"), Data: filepath.Join(dir, "gopush-data"),
		JWTSecretFile: filepath.Join(dir, "jwt-secret"), APIKeysFile: filepath.Join(dir, "api-keys"),
		VariablesFile: filepath.Join(dir, "backend.env"),
	}
	if o.Service {
		p.Data = filepath.Join(o.Root, "var/lib/gopush")
	}
	if o.Domain != "" {
		return p, p.setDomain()
	}
	p.Listen = cmp.Or(o.Listen, "127.0.0.1:6969")
	p.PublicURL, p.BackendURL = "http://"+p.Listen, "http://127.0.0.1:6970"
	return p, nil
}

// setDomain derives the addresses and origins of a node for production.
func (p *Plan) setDomain() error {
	if len(p.Origins) == 0 {
		site, err := publicsuffix.EffectiveTLDPlusOne(p.Domain)
		if err != nil {
			return fmt.Errorf("%s belongs to no site; name your site with --origin", p.Domain)
		}
		p.Origins = []string{"https://" + site, "https://*." + site}
	}
	p.Listen = cmp.Or(p.Listen, ":443")
	_, port, err := net.SplitHostPort(p.Listen)
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}
	p.HostPort = net.JoinHostPort(p.Domain, port)
	p.PublicURL = "https://" + strings.TrimSuffix(p.HostPort, ":443")
	p.BackendURL = p.PublicURL + "/backend"
	return nil
}

// IsBehindProxy reports whether the node serves the pages of a site, although only its own machine
// can reach it.
func (p *Plan) IsBehindProxy() bool {
	host, _, _ := net.SplitHostPort(p.Listen)
	return len(p.Origins) > 0 && trust.IsLoopbackName(host)
}

func newSecret() string {
	secret := make([]byte, 32)
	rand.Read(secret)
	return hex.EncodeToString(secret)
}

// Variables returns the environment variables that a backend needs, with one NAME=VALUE per line.
func (p *Plan) Variables() string {
	return fmt.Sprintf("GOPUSH_URL=%s\nGOPUSH_API_KEY=%s\nGOPUSH_JWT_HMAC_SECRET=%s\n", p.BackendURL, p.APIKey, p.jwtSecret)
}

// Write creates the files, and then calls check. If a file exists or check fails, Write leaves none
// of its files behind. It returns the paths of the new files.
func (p *Plan) Write(check func() error) ([]string, error) {
	config, err := p.formatConfig()
	if err != nil {
		return nil, err
	}
	files := append([]file{{p.ConfigFile, config, 0o600}}, p.secretFiles()...)
	if p.Service {
		forService, err := p.serviceFiles()
		if err != nil {
			return nil, err
		}
		files = append(files, forService...)
	}
	return createAll(files, check)
}

// pathInConfig returns path in the form in which it is written to the configuration file. An app's
// directory gets cloned and copied, so the file must not contain that directory's absolute path.
func (p *Plan) pathInConfig(path string) string {
	if p.Service {
		return path
	}
	return "{config_dir}/" + filepath.Base(path)
}

func (p *Plan) formatConfig() (string, error) {
	// The strings and lists of JSON are valid in TOML too.
	quote := func(v any) (string, error) {
		text, err := json.Marshal(v)
		return string(text), err
	}
	var config strings.Builder
	err := template.Must(template.New("gopush.toml").Funcs(template.FuncMap{"quote": quote, "path": p.pathInConfig}).Parse(configTemplate)).Execute(&config, p)
	return config.String(), err
}
