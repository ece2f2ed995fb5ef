package config

import (
	"github.com/alecthomas/kong"

	"gopush/internal/charset"
)

// Flags is what a subcommand embeds to take every setting, from all sources. The parser must
// have been made with Options. When it has parsed, Config is complete and valid.
type Flags struct {
	File   string `name:"config" env:"GOPUSH_CONFIG" placeholder:"FILE" help:"TOML file with settings, such as packaging/gopush.example.toml. Environment variables and flags override the file."`
	Config Config `embed:""`

	keysRead bool // Config.APIKeys are those that were meant, whatever else is wrong
}

// Options makes a kong parser read the settings of commands that embed Flags from flags, from
// the variables in environ ("NAME=value", as os.Environ has them) and from the file of --config.
func Options(environ []string) []kong.Option {
	l := &loader{environ: environ, attached: map[*kong.Flag]setting{}, from: map[string]string{}}
	return []kong.Option{
		kong.ExplicitGroups(groups()),
		kong.Bind(l),
		kong.Resolvers(l),
		kong.PostBuild(l.attach),
	}
}

// groups are the parts of --help and of the printed file, by the tag group.
func groups() []kong.Group {
	return []kong.Group{
		{Key: "listen", Title: "Listeners:"},
		{Key: "access", Title: "Access:"},
		{Key: "jwt", Title: "JSON Web Tokens:"},
		{Key: "store", Title: "Store:"},
		{Key: "redis", Title: "Redis:"},
		{Key: "cluster", Title: "Cluster:"},
		{Key: "limits", Title: "Limits:"},
		{Key: "process", Title: "Process:"},
	}
}

// Load reads the configuration from flags and environ alone, as a command that has no flags of
// its own would. Its error is Mistakes, or that of a flag that does not exist.
func Load(args, environ []string) (Config, error) {
	var f Flags
	options := append(Options(environ), kong.NoDefaultHelp())
	parser, err := kong.New(&f, options...)
	if err != nil {
		return Config{}, err
	}
	if _, err := parser.Parse(args); err != nil {
		return Config{}, err
	}
	return f.Config, nil
}

// Default returns the configuration without any file, variable or flag.
func Default() Config {
	var c Config
	parser, err := kong.New(&c, kong.NoDefaultHelp())
	if err == nil {
		_, err = parser.Parse(nil)
	}
	if err != nil {
		panic("config: a default does not parse: " + err.Error())
	}
	return c
}

// BeforeResolve is a hook of kong: the file is read when the flags are known, before the
// resolver is asked for what they do not set.
func (f *Flags) BeforeResolve(ctx *kong.Context, l *loader) error {
	file := f.File // of the environment
	for _, path := range ctx.Path {
		if path.Flag == nil {
			continue
		}
		if path.Flag.Name == "config" {
			file = ctx.Value(path).String()
		}
		if s, ok := l.attached[path.Flag]; ok {
			l.from[s.name] = s.flag()
		}
	}
	if file = charset.Trim(unquote(file)); file != "" {
		l.readFile(file)
	}
	return nil
}

// AfterApply is a hook of kong: everything is read, so all mistakes are known.
func (f *Flags) AfterApply(l *loader) error {
	l.checkVariables()
	f.readKeys(l)
	f.keysRead = !l.mistakes.touch("api_key")
	f.readSecrets(l)
	for _, mistake := range f.Config.Validate() {
		l.add(mistake)
	}
	if len(l.mistakes) > 0 {
		l.explain()
		return l.mistakes
	}
	return nil
}

// KnowsAPIKeys reports whether the API keys of Config are those that were meant, also where it has a mistake elsewhere.
func (f *Flags) KnowsAPIKeys() bool { return f.keysRead }

// takesSettings marks a command that embeds Flags.
func (f *Flags) takesSettings() {}
