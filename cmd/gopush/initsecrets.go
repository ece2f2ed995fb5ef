package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"

	"gopush/internal/cli/setup"
	"gopush/internal/config"
)

// addSecrets creates the secret files that an existing configuration lacks.
func addSecrets(w io.Writer, plan *setup.Plan) error {
	// Inspect reports the missing secret files as errors, but still returns the other settings.
	settings, mistakes := config.Inspect(plan.ConfigFile)
	names := func(setting, path string) bool { return setting == path || filepath.Join(plan.Dir, setting) == path }
	if !names(settings.JWTSecretFile, plan.JWTSecretFile) || !names(settings.APIKeysFile, plan.APIKeysFile) {
		const text = `%s already exists; nothing was written. To get secrets for it, set jwt.hmac_secret_file = "%[2]s/jwt-secret" and api_keys_file = "%[2]s/api-keys". In a copy of a project, also set data = "%[2]s/gopush-data", or it uses the store of the original`
		return errors.Join(fmt.Errorf(text, plan.ConfigFile, config.DirPlaceholder), mistakes)
	}
	apiKey := ""
	for _, key := range settings.FullAPIKeys() {
		if apiKey == "" || key.Name == "backend" {
			apiKey = key.Secret
		}
	}
	if url := backendURL(&settings); url != "" {
		plan.BackendURL = url
	}
	files, err := plan.WriteMissingSecrets(string(settings.JWTSecret), apiKey)
	if err != nil {
		return err
	}
	if err := reportNewFiles(w, plan, files); err != nil {
		return err
	}
	fmt.Fprintln(w, "The other files are unchanged, and any secrets in them stay valid. Your backend needs the variables in backend.env.")
	fmt.Fprintf(w, "\nStart the node:\n  %s serve%s\n", programName(), configFlag(plan.ConfigFile))
	return nil
}

// backendURL returns the URL at which backends reach a node, or "" if the settings do not tell.
func backendURL(c *config.Config) string {
	if c.PublicAPI && len(c.Public) > 0 && c.Public[0].ACME != "" {
		_, port, _ := net.SplitHostPort(c.Public[0].HostPort)
		return "https://" + strings.TrimSuffix(net.JoinHostPort(c.Public[0].ACME, port), ":443") + "/backend"
	}
	if len(c.Admin) == 0 {
		return ""
	}
	url, _ := localURL("admin", c.Admin[0]) // It is empty after an error.
	return url
}
