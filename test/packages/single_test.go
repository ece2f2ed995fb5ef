package packages

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// createApp creates an app that has a container and a volume of its own, and a Dockerfile.
const createApp = `mkdir -p /srv/app/public /srv/gopush
mount --bind /mnt /srv/gopush
cd /srv/app
printf 'FROM app-base\nVOLUME /uploads\nCMD ["sleep", "infinity"]\nSTOPSIGNAL SIGKILL\n' >Dockerfile
printf 'SETTING_OF_THE_APP=1' >.env
tar -chf /tmp/app.tar /bin/{sh,sleep,curl} $(ldd /bin/{sh,sleep,curl} | grep -o '/[^ ]* (' | tr -d '(' | sort -u)
docker import -c 'ENV PATH=/bin' /tmp/app.tar app-base`

// TestComposeRunsOneNodeForItsWholeLife follows docs/operate/containers.md. It begins with the
// binary of the last release, so that the upgrade and the rollback change the version.
func TestComposeRunsOneNodeForItsWholeLife(t *testing.T) {
	t.Parallel()
	g := startGuest(t)
	block := func(name string) string { return testkit.DocsBlock(t, "docs/operate/containers.md", "sh "+name) }
	const (
		exec      = "docker compose exec gopush /gopush "
		subscribe = "GOPUSH_TOKEN=$(" + exec + "token --jwt --user 42) gopush sub --config= --after 0 'inbox:#42'"
		hello     = `{"text":"Hello"}`
		shipped   = `{"text":"Your order has shipped"}`
	)
	g.run(installCommand)
	g.run("dpkg --extract released/dist/*_amd64.deb /tmp/released; mkdir /tmp/old; cp /tmp/released/usr/bin/gopush /tmp/old/gopush-amd64")
	g.run("sh /standins/import.sh")
	g.run("docker tag golang:1.27 golang:new; printf 'FROM golang:new\nCOPY gopush-amd64 /' | docker build -t golang:1.27 -f - /tmp/old")
	g.run(createApp)
	// The guest has no registry from which it could pull the base images.
	g.run(`docker() { [ "$1 $2" != "build --pull" ] || set -- build "${@:3}"; command docker "$@"; }`)

	t.Log("The node starts, and admits only the app and its users.")
	for _, name := range []string{"build", "copy", "secrets", "start"} {
		g.run(block(name))
	}
	oldVersion := g.run("/tmp/old/gopush-amd64 version")
	g.expect(exec+"version", oldVersion)
	app := g.run("docker compose ps -q app")
	g.run("docker compose exec app sh -ec " + quote(block("backend")))
	g.subscribe(subscribe)
	g.expectReceived(hello, shipped)
	const status = `curl -s -m 60 -o /dev/null -w '%{http_code}' `
	g.expect(status+"127.0.0.1:6969/v1/sub/inbox:%2342", "403")
	g.expect(status+"-d refused 127.0.0.1:6970/v1/push/inbox:%2342", "401")
	g.expect(status+"10.0.2.15:6969 || true", "000")
	g.expect(status+"10.0.2.15:6970 || true", "000")

	t.Log("An upgrade, a rollback and a second upgrade lose no message.")
	g.run("printf %s " + quote(block("backup-script")) + " >/etc/cron.daily/gopush-backup")
	g.run(block("backup"))
	g.run("docker tag golang:new golang:1.27")
	g.run(block("upgrade"))
	newVersion := g.run("gopush version")
	g.expect(exec+"version", newVersion)
	g.run(exec + "push 'inbox:#42' upgraded")
	g.run(block("rollback"))
	g.expect(exec+"version", oldVersion)
	g.run(exec + "push 'inbox:#42' rolled-back")
	g.run(block("upgrade"))
	g.expect(exec+"version", newVersion)
	g.expectReceived(hello, shipped, "upgraded", "rolled-back")

	t.Log("The image has the script for pages and the time zones, and the node trusts the proxy.")
	g.run(block("element"))
	g.run("cmp public/gopush.js /mnt/dist/container/gopush.js")
	g.run(block("inspect"))
	g.run("docker compose exec -e TZ=Asia/Shanghai gopush /gopush top --once | grep -F +08:00")
	g.run(`curl -sN -H "X-Forwarded-For: 203.0.113.7" -H "Authorization: Bearer $(` + exec + `token --jwt --user 7)" 127.0.0.1:6969/v1/sub/news:all >/dev/null &`)
	g.await(exec + "connections | grep -F ' 203.0.113.7 '")

	t.Log("A mistake in the settings leaves the node running, and a correct change takes effect.")
	const startedAt = "docker inspect -f {{.State.StartedAt}} app-gopush-1"
	started := g.run(startedAt)
	g.run("sed -i 's/^# allowed_origins/allowed_origin/' gopush.toml")
	g.expect("if { "+block("settings")+"} &>/dev/null; then echo applied; fi; "+startedAt, started)
	g.run("sed -i 's/^allowed_origin/allowed_origins/' gopush.toml")
	g.run(block("settings"))
	g.await(status + "-H 'Origin: https://example.com' -D - 127.0.0.1:6969/v1/sub/news:all | grep -i '^access-control-allow-origin: https://example.com'")

	t.Log("The nightly backup deletes old backups, but only if it succeeds.")
	const nightly = "env -i PATH=/usr/bin:/bin run-parts --exit-on-error --regex '^gopush' /etc/cron.daily"
	g.run("run-parts --test /etc/cron.daily | grep gopush-backup")
	g.run("rm /var/backups/gopush/*; touch -d '9 days ago' /var/backups/gopush/0.backup; docker compose stop gopush")
	g.expect("! "+nightly+" &>/dev/null && ls /var/backups/gopush/*.backup", "/var/backups/gopush/0.backup")
	g.run("docker compose up --detach --wait")
	g.run(nightly)
	g.expect("stat -c %a /var/backups/gopush/*", "600")

	t.Log("A restore of a missing or damaged file leaves the node alone.")
	g.run(exec + "push 'inbox:#42' undone")
	started = g.run(startedAt)
	g.run(block("choose") + `head -c -1 "$backup" >/tmp/damaged`)
	for _, file := range []string{"/tmp/missing", "/tmp/damaged"} {
		g.run("(backup=" + file + "\n" + block("restore") + ") || true")
		g.expect(startedAt, started)
	}

	t.Log("A restore brings back the messages of the backup, keeps the replaced data, and spares the app.")
	g.run(block("restore"))
	g.expect("docker compose ps -q app", app)
	g.run("gopush serve --config= --auth none --data /var/backups/gopush-replaced-* --public 127.0.0.1:7969 --admin 127.0.0.1:7970 --ops 127.0.0.1:7971 &>/dev/null &")
	g.await("curl -fsS 127.0.0.1:7970/v1/keys/inbox:%2342/messages | grep undone")
	g.run("kill $!")
	g.subscribe(subscribe)
	g.expectReceived(hello, shipped, "upgraded", "rolled-back")

	t.Log("The same commands work on a new server, and the node returns after a reboot.")
	g.run("docker compose down --volumes")
	g.run(block("restore"))
	g.run(exec + "push 'inbox:#42' moved")
	g.reboot()
	g.await("cd /srv/app && " + exec + "health")
	g.subscribe(subscribe)
	g.expectReceived(hello, shipped, "upgraded", "rolled-back", "moved")
}

// quote quotes text as one word for the guest's shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
