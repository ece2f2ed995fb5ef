package repository_test

import (
	"regexp"
	"strings"
	"testing"
)

// The page that maps the Comet module to gopush names each test together with its folder.
func TestTestsNamedInCometPageExist(t *testing.T) {
	t.Parallel()
	const page = "docs/internals/comet.md"
	named := regexp.MustCompile("`(Test\\w+)` in `([\\w/]+)`").FindAllStringSubmatch(readPages(t)[page], -1)
	for _, match := range named {
		if test, folder := match[1], match[2]; !declaredTests(t, folder)[test] {
			t.Errorf("%s names %s, which is not in %s", page, test, folder)
		}
	}
	if len(named) < 14 {
		t.Errorf("%s names %d tests, want one for each of 14 parts", page, len(named))
	}
}

func TestMigrationGuideMapsEverySettingOfComet(t *testing.T) {
	t.Parallel()
	const original = `user pidfile dir log maxproc tcp.bind websocket.bind rpc.bind pprof.bind stat.bind
		addr timeout comet.path comet.node comet.weight message.path ping retry sndbuf.size rcvbuf.size
		proto bufio.instance bufio.num tcp.keepalive maxsubscriber bucket auth msgbuf.num`
	pages := readPages(t)
	_, table, _ := strings.Cut(pages["docs/migrate/gopush-cluster.md"], "\n## Settings\n")
	table, _, _ = strings.Cut(table, "\n## ")
	var from, to string
	for row := range strings.Lines(table) {
		if cells := strings.Split(row, " | "); len(cells) == 3 {
			from += cells[1]
			to += cells[2]
		}
	}
	for name := range strings.FieldsSeq(original) {
		if !strings.Contains(from, "`"+name+"`") {
			t.Errorf("the table lacks %s of comet.conf", name)
		}
	}
	for _, match := range regexp.MustCompile("`([a-z][a-z_.]+)[` ]").FindAllStringSubmatch(to, -1) {
		if !strings.Contains(pages["docs/reference/settings.md"], "| `"+match[1]+"`") {
			t.Errorf("the table names %s, which is not a setting", match[1])
		}
	}
}

// A proxy for HTTP answers the command sub with status 400.
func TestProxySamplesCarryTCPOrSayThatTheyDoNot(t *testing.T) {
	t.Parallel()
	httpProxy := regexp.MustCompile(`proxy_pass|reverse_proxy|mode http|Ingress`)
	for name, page := range readPages(t) {
		for section := range strings.SplitSeq(page, "\n##") {
			isForClients := httpProxy.MatchString(section) && strings.Contains(section, "6969")
			if isForClients && !strings.Contains(section, "TCP devices") {
				t.Errorf("%s: the section %.30q does not say that its proxy carries no TCP devices", name, section)
			}
		}
	}
}
