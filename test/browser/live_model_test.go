package browser

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit/testenv"
)

// TestLivePageKeepsItsPromise mixes random changes, faults and actions of the user. After each
// round, the page must show a fresh rendering, and have each typed text in its own record.
func TestLivePageKeepsItsPromise(t *testing.T) {
	// This makes 24 rounds in CI, and 192 in the release check.
	rounds := testenv.Seeds(96)
	if rounds >= 96 {
		rounds *= 2
	}
	forEachCase(t, liveLibraries(), func(t *testing.T, b *browser, library string) {
		m := &liveModel{random: rand.New(rand.NewPCG(testenv.Seed(t), uint64(len(library))))}
		m.liveSite = startLiveSite(t, liveBackend{head: library + `<script type="module" src="/test/model.js"></script>`})
		m.serveForms()
		for id := range m.titles {
			m.retitle(id)
		}
		m.add()
		m.commit()
		m.page = m.open(b)

		t.Cleanup(func() { t.Log("The steps were:", strings.Join(m.history, ", ")) })
		steps := m.steps()
		var names []string
		for range rounds {
			// A step can make up for the one before it, so each is first checked alone.
			length := 1
			if len(m.history) >= len(steps) {
				length = 1 + m.random.IntN(4)
			}
			for range length {
				// Each step occurs once before any is repeated, so that a short run has them all.
				if len(names) == 0 {
					names = slices.Sorted(maps.Keys(steps))
					m.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
				}
				m.history = append(m.history, names[0])
				m.act()
				steps[names[0]]()
				names = names[1:]
			}
			m.check()
		}
		m.page.expectNoErrors()
	})
}

type liveRecord struct{ id, votes, column int }

// hasName reports whether a name from model.js is that of one of the record's rows.
func (r liveRecord) hasName(name string) bool { return strings.HasSuffix(name, fmt.Sprint(" ", r.id)) }

// liveModel is a backend with records, and one page that shows them.
type liveModel struct {
	*liveSite
	page    *tab
	random  *rand.Rand
	records []liveRecord
	lastID  int
	version int
	history []string // the names of the steps so far

	// The handlers use these fields too.
	titles [2]atomic.Value // of the notes, as strings
	sent   atomic.Pointer[sentForm]
}

func (m *liveModel) steps() map[string]func() {
	return map[string]func(){
		"signal": func() {
			m.mutate()
			m.signal()
		},
		"removal of a draft's record": func() {
			name := m.page.evaluate(fmt.Sprintf("model.type(%d)", m.random.IntN(1000)))
			m.records = slices.DeleteFunc(m.records, func(r liveRecord) bool { return r.hasName(name) })
			m.add()
			m.commit()
			m.signal()
		},
		"lost push": func() {
			m.mutate()
			m.page.evaluate(`probe.fire("renewal")`)
		},
		"reordered previews": func() {
			older := m.counter()
			m.mutate()
			m.preview(m.counter())
			m.preview(older)
		},
		"restart": func() {
			m.awaitStreams(m.page, 1)
			m.node.Load().Kill()
			m.mutate()
			m.restart()
		},
		"cut connections": func() {
			m.server.CloseClientConnections()
			m.mutate()
			m.signal()
		},
		"hidden page": func() {
			m.page.evaluate(fmt.Sprintf(`probe.hide(true); probe.skip(%d)`, m.random.IntN(10_000)))
			m.mutate()
			m.signal()
			m.page.evaluate(`probe.hide(false)`)
		},
		"silent backend":           m.silenceBackend,
		"form during a refresh":    m.sendDuringRefresh,
		"saved inline edit":        func() { m.editInline("Save") },
		"cancelled inline edit":    func() { m.editInline("Cancel") },
		"accepted drop":            func() { m.dropCard(true) },
		"refused drop":             func() { m.dropCard(false) },
		"failing backend":          m.failBackend,
		"expired token":            m.expireToken,
		"change during a refresh":  m.changeDuringRefresh,
		"navigation":               m.navigate,
		"script that adds records": m.insertByScript,
	}
}

// act lets the user type or clear the fields, and then lets a script change the page.
func (m *liveModel) act() {
	user := []string{"type", "type", "type", "clear"}[m.random.IntN(4)]
	script := []string{"addWidget", "fill", "format", "moveTip"}[m.random.IntN(4)]
	m.page.evaluate(fmt.Sprintf("model.%s(%d); model.%s(%d)", user, m.random.IntN(1000), script, m.random.IntN(1000)))
}

// holdRefresh causes a refresh, whose response waits until the returned function is called.
func (m *liveModel) holdRefresh() (release func()) {
	m.check()
	wait, await, release := m.pause()
	m.set(func(b *liveBackend) { b.onRefresh = wait })
	m.signal()
	m.page.awaitLive(`probe.pending > 0`)
	await()
	return release
}

// silenceBackend lets the backend accept refreshes, but not answer them. The page must give each
// one up, show the notice, and try again.
func (m *liveModel) silenceBackend() {
	defer m.holdRefresh()()
	m.mutate()

	wait, await, release := m.pause()
	defer release()
	m.set(func(b *liveBackend) { b.onRefresh = wait })
	m.page.expectValue(`probe.outlastRefresh(31_000)`, "true")
	m.page.awaitLive(`probe.pending > 0`)
	await()

	// The backend recovers, but does not answer the refresh that it has already accepted.
	m.set(func(b *liveBackend) { b.onRefresh = nil })
	const hasNotice = `!!$("[stale=backend]") && probe.warnings.at(-1).includes("does not respond")`
	m.page.expectValue(`probe.outlastRefresh(31_000).then((hasEnded) => hasEnded && `+hasNotice+`)`, "true")
}

// dropCard lets a script move a card. If the backend refuses that, the card must return.
func (m *liveModel) dropCard(isAccepted bool) {
	// Two drops of one card without a refresh between them would only sort its list, and that order
	// stays.
	m.check()
	name := m.page.evaluate(fmt.Sprintf("model.moveCard(%d)", m.random.IntN(1000)))
	for i, r := range m.records {
		if isAccepted && r.hasName(name) {
			m.records[i].column ^= 1
		}
	}
	m.commit()
	m.signal()
}

func (m *liveModel) failBackend() {
	m.set(func(b *liveBackend) { b.status = 500 })
	m.mutate()
	m.signal()
	m.page.awaitLive(`$("[stale=backend]")`)
	m.set(func(b *liveBackend) { b.status = 0 })
}

// expireToken gives the page a token that has expired, and makes the page connect with it.
func (m *liveModel) expireToken() {
	now := time.Now().Unix()
	m.set(func(b *liveBackend) { b.claims = jwt.MapClaims{"iat": now - 4000, "exp": now - 400} })
	m.mutate()
	m.signal()
	m.page.awaitLiveText("#count", fmt.Sprint(m.version))

	m.set(func(b *liveBackend) { b.claims = nil })
	m.server.CloseClientConnections()
	m.mutate()
	m.signal()
}

func (m *liveModel) changeDuringRefresh() {
	release := m.holdRefresh()
	m.mutate()
	m.signal()
	m.act()
	release()
}

// Turbo first shows a copy from its cache. If the next visit begins while the body of the real page
// arrives, Turbo aborts the request and leaves the AbortError uncaught.
const hasLoaded = `!$("html[aria-busy], html[data-turbo-preview]") && document.readyState === "complete"`

func (m *liveModel) navigate() {
	m.page.evaluate(`model.leave()`)
	m.page.await(`$("#other") && ` + hasLoaded)
	m.mutate()
	m.signal()

	back := []string{"history.back()", `$("[href='/']").click()`}[m.random.IntN(2)]
	m.page.evaluate("void setTimeout(() => " + back + ")")
	m.page.await(`$("#count") && model && ` + hasLoaded + " && " + hasSettled)
}

func (m *liveModel) insertByScript() {
	m.add()
	m.commit()
	m.page.evaluate(fmt.Sprintf(`model.insertRecord(%s, "card-%d")`, quoteJS(m.current().body), m.lastID))
	m.signal()
	// Until a rendering has had the record, the element cannot tell it from a widget.
	m.page.awaitLiveText("#count", fmt.Sprint(m.version))
}

func (m *liveModel) add() {
	m.lastID++
	m.records = slices.Insert(m.records, m.random.IntN(len(m.records)+1), liveRecord{id: m.lastID})
}

func (m *liveModel) retitle(id int) { m.titles[id].Store(fmt.Sprint("Title ", m.version)) }

// mutate makes a few random changes without a signal.
func (m *liveModel) mutate() {
	for range 1 + m.random.IntN(4) {
		i := m.random.IntN(len(m.records))
		switch m.random.IntN(6) {
		case 0:
			m.records[i].votes++
		case 1:
			m.records[i].column ^= 1
		case 2:
			m.records[0], m.records[i] = m.records[i], m.records[0]
		case 3:
			m.retitle(i % len(m.titles))
		default:
			if len(m.records) > 1+m.random.IntN(6) {
				m.records = slices.Delete(m.records, i, i+1)
			} else {
				m.add()
			}
		}
	}
	m.commit()
}

func (m *liveModel) counter() string { return fmt.Sprintf(`<p id="count">%d</p>`, m.version) }

// commit renders each record three times: with an ID, with only a form, and with neither.
func (m *liveModel) commit() {
	m.version++
	var columns [2]string
	var forms, plain string
	for _, r := range m.records {
		text := fmt.Sprintf(`<b>Task %d</b><i>%d votes</i><time datetime="%[3]d">%[3]d</time>`, r.id, r.votes, 2000+r.votes)
		form := fmt.Sprintf(`<form method="post" action="/tasks/%d"><input type="hidden" name="version" value="%d">`+
			`<input type="hidden" name="zone"><input name="text" autocomplete="off"></form>`, r.id, m.version)
		columns[r.column] += fmt.Sprintf(`<li id="card-%d" class="card votes-%d">%s%s</li>`, r.id, r.votes, text, form)
		forms += `<li class="form">` + text + form + `</li>`
		plain += `<li class="plain">` + text + `<input name="text" autocomplete="off"></li>`
	}
	// Scripts stand in for the user here, so their changes would count as traces.
	board := region(`previews reload="off"`, m.counter()+`<ul id="open">`+columns[0]+`</ul><ul id="done">`+columns[1]+`</ul>`)
	lists := `<gopush-live id="lists" reload="off" token="TOKEN(other)"><ul>` + forms + `</ul><ol>` + plain + `</ol></gopush-live>`
	notes := `<gopush-live id="notes" reload="off" token="TOKEN(notes)">` + m.renderNote(0) + m.renderNote(1) +
		fmt.Sprintf(`<form><input name="place" autocomplete="off"></form><aside id="tip">Tip %d</aside></gopush-live>`, m.version)
	m.set(func(b *liveBackend) { b.body = notes + board + lists })
}

// check waits until the page shows a fresh rendering, with the work of the user and the scripts.
func (m *liveModel) check() {
	m.t.Helper()
	compare := `model.compare(` + quoteJS(m.current().body) + `)`
	if !m.page.pollLive(5*time.Second, "!"+compare) {
		m.fail(m.page.evaluate(compare))
	}
	if problem := m.page.evaluate(`model.findLateRequest()`); problem != "" {
		m.fail(problem)
	}
}

func (m *liveModel) fail(problem string) {
	m.t.Helper()
	m.t.Fatalf("%s\n%s", problem, m.page.evaluate(`probe.warnings.join("\n")`))
}
