package packages

import (
	"testing"

	"gopush/internal/testkit"
)

func TestDebRunsFromInstallationToRemoval(t *testing.T) {
	t.Parallel()
	g := startGuest(t)

	t.Log("A subscriber misses nothing during an upgrade from the last release.")
	g.run("cd released")
	g.runManual("run.md", "install")
	g.run("cd ..")
	g.run(`echo 'api_keys_file = "/etc/gopush/api-keys"' >>/etc/gopush/gopush.toml
		echo 'api_keys_on_loopback = true' >>/etc/gopush/gopush.toml
		systemctl restart gopush
		export GOPUSH_API_KEY=$(cut -d : -f 2 /etc/gopush/api-keys)
		gopush push alice old`)
	g.subscribe("gopush sub --after 0 alice")
	g.expectReceived("old")
	g.runManual("upgrade.md", "upgrade")
	g.run("cmp dist/container/gopush-amd64 /proc/$(systemctl show -P MainPID gopush)/exe")
	g.run("gopush push alice upgraded")
	g.expectReceived("old", "upgraded")

	t.Log("A reload replaces the API key without a restart, and reports an invalid file.")
	pid := g.run("systemctl show -P MainPID gopush")
	g.run(`echo "backend:$(openssl rand -hex 32)" >/etc/gopush/api-keys`)
	g.runManual("run.md", "check")
	g.expect(`curl -s -o /dev/null -w '%{http_code}' -H "X-API-Key: $GOPUSH_API_KEY" -d refused 127.0.0.1:6970/v1/push/alice`, "401")
	g.run("echo 'no_such_setting = 1' >>/etc/gopush/gopush.toml")
	g.expect("systemctl reload gopush 2>/dev/null || echo failed", "failed")
	g.run("systemctl status gopush | grep no_such_setting")
	g.run("sed -i /no_such_setting/d /etc/gopush/gopush.toml")
	g.expect("systemctl show -P MainPID gopush", pid)

	t.Log("A restore without its file leaves the node alone, even in a shell that ignores failures.")
	g.run("(" + testkit.DocsBlock(t, "docs/operate/backup.md", "sh restore") + ") || true")
	g.expect("systemctl show -P MainPID gopush", pid)

	t.Log("A restore brings back the messages of the backup, and they survive a reboot.")
	g.run(`export GOPUSH_API_KEY=$(cut -d : -f 2 /etc/gopush/api-keys)
		gopush backup --config /etc/gopush/gopush.toml gopush.backup
		gopush push alice undone`)
	g.runManual("backup.md", "restore")
	g.run("gopush push alice restored")
	g.reboot()
	g.await("systemctl is-active gopush")
	g.subscribe("gopush sub --after 0 alice")
	g.expectReceived("old", "upgraded", "restored")

	t.Log("Removing the package keeps the settings and the messages, and purging deletes them.")
	g.run("apt-get remove -qy gopush")
	g.expect("systemctl show -P ActiveState gopush", "inactive")
	g.run("dpkg --install dist/*_amd64.deb")
	g.run("grep api_keys_file /etc/gopush/gopush.toml")
	g.subscribe("gopush sub --after 0 alice")
	g.expectReceived("old", "upgraded", "restored")
	g.run("apt-get purge -qy gopush")
	g.expect("find /etc /usr/bin /usr/share /var/lib -maxdepth 2 -name gopush")
}

func TestRPMRunsFromInstallationToRemoval(t *testing.T) {
	t.Parallel()
	g := startGuest(t)

	// The guest is a Debian system, so rpm does not know which packages are installed.
	g.run(`rpm() { command rpm --nodeps "$@"; }`)
	g.run("cd released")
	g.runManual("run.md", "rpm")
	g.run("cd ..")
	g.run("gopush push alice old")
	g.subscribe("gopush sub --after 0 alice")
	g.expectReceived("old")

	g.runManual("run.md", "rpm")
	g.await("cmp dist/container/gopush-amd64 /proc/$(systemctl show -P MainPID gopush)/exe && gopush health")
	g.run("gopush push alice upgraded")
	g.expectReceived("old", "upgraded")

	g.run("rpm --erase gopush")
	g.expect("systemctl show -P ActiveState gopush", "inactive")
	g.run("groupdel gopush-secrets") // The new package must be able to create its group.
	g.runManual("run.md", "rpm")
	g.subscribe("gopush sub --after 0 alice")
	g.expectReceived("old", "upgraded")
}

func TestServiceOfInitIsReplacedWithTheDeb(t *testing.T) {
	t.Parallel()
	g := startGuest(t)
	g.run("install dist/container/gopush-amd64 /usr/local/bin/gopush")
	g.run("gopush init --service --origin https://example.com")
	const config = " --config /etc/gopush/gopush.toml"
	g.run("gopush push 'inbox:#42' before" + config)
	g.subscribe("GOPUSH_TOKEN=$(gopush token --jwt --user 42" + config + ") gopush sub --after 0 'inbox:#42'")
	g.expectReceived("before")

	g.run("dpkg --force-confold --install dist/*_amd64.deb")
	g.runManual("upgrade.md", "replace")
	g.expect("readlink /proc/$(systemctl show -P MainPID gopush)/exe", "/usr/bin/gopush")
	g.run("test -e /etc/systemd/system/multi-user.target.wants/gopush.service")
	g.run("gopush push 'inbox:#42' after" + config)
	g.expectReceived("before", "after")
}
