package config

import (
	"sync"
	"time"

	"gopush/internal/base/charset"
	"gopush/internal/store/pg"
)

// Postgres returns the configuration of a connection pool for the database at postgres.url.
func (c *Config) Postgres() pg.Config {
	return pg.Config{
		URL:            string(c.PostgresURL),
		Password:       currentPassword(c.PostgresPassword, c.PostgresPasswordFile),
		Schema:         pg.Schema(c.PostgresSchema),
		MaxConnections: c.PostgresMaxConnections,
		MaxPause:       time.Duration(c.StoreTimeout),
	}
}

// currentPassword returns a function that reads the password from file. If there is no file, or
// while the file is being replaced, the function returns the last known password.
func currentPassword(last Secret, file string) func() string {
	var mu sync.Mutex
	return func() string {
		_, read, err := readSecretFile(file)
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			last = read
		}
		return string(last)
	}
}

func (c *Config) readPostgresSecrets(l *loader) {
	_, url := l.readSecret("postgres.url", c.PostgresURL, c.PostgresURLFile)
	c.PostgresURL = Secret(unquote(charset.Trim(string(url))))
	c.PostgresURL = mapPostgresFiles(c.PostgresURL, func(name string) string { return findFile(name, l.file) })
	// Check that the password file can be read, but do not keep its content. If the content were a
	// part of the configuration, a reload after a password change would report that the node must
	// be restarted. Instead, currentPassword reads the file for each new connection.
	l.readSecret("postgres.password", c.PostgresPassword, c.PostgresPasswordFile)
}

// checkPostgres validates the settings for PostgreSQL.
func (c *Config) checkPostgres(add func(name, text string)) {
	const example = "postgres://HOST:5432/DATABASE?user=USER"
	switch {
	case c.PostgresURL == "" && c.Store == "postgres":
		add("postgres.url", "missing: store = postgres needs the address of a database, such as "+example)
	case c.PostgresURL == "" && c.PostgresOutbox:
		add("postgres.url", "missing: postgres.outbox needs the address of the app's database, such as "+example)
	case c.PostgresURL == "":
	case c.Store != "postgres" && !c.PostgresOutbox:
		add("postgres.url", "is given, but nothing uses it; set store = postgres or postgres.outbox = true, or leave it out")
	default:
		if err := pg.CheckURL(string(c.PostgresURL)); err != nil {
			add("postgres.url", err.Error())
		}
	}
	if err := pg.Schema(c.PostgresSchema).Check(); err != nil {
		add("postgres.schema", err.Error())
	}
	if c.PostgresMaxConnections == 1 {
		add("postgres.max_connections", "must be 2 or more, or 0 to let the node choose")
	}
}
