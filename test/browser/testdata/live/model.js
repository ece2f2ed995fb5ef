// This is the page's side of TestLivePageKeepsItsPromise: the user, the app's scripts and the check.

const { $, probe } = window;

const rowsOf = (root) => [...root.querySelectorAll("li")];
const nameOf = (row) => `${row.className.split(" ")[0]} ${row.querySelector("b").textContent}`;
const versionOf = (row) => row.querySelector("[name=version]")?.value;
const pick = (n, selector = "li") => {
  const elements = document.querySelectorAll(selector);
  return elements[n % elements.length];
};
const parse = (html) => new DOMParser().parseFromString(html, "text/html");
const localTime = (time) => `local ${time.dateTime}`;

const drafts = new Map(); // the version that the user began to edit, by the record's name
const widgets = new Set();
const filled = new Set();
const formatted = new Map(); // the moment that a script has formatted, by the record's name
let focused;
let place = "";
let isTipMoved = false;
/** The inline edit that is open: the note's ID, its title at that time, and the user's text. */
let edit;

function forget() {
  for (const state of [drafts, widgets, filled, formatted]) state.clear();
  focused = undefined;
  place = "";
  isTipMoved = false;
}

// Without a library, the app's own script loads and sends the form of an inline edit.
for (const type of ["click", "submit"]) {
  addEventListener(type, async (event) => {
    const sender = event.target.closest(type === "click" ? ".note a" : ".note form");
    if (!sender || window.Turbo || window.htmx) return;
    event.preventDefault();

    const options = type === "submit" ? { method: "POST", body: new URLSearchParams(new FormData(sender)) } : {};
    const response = await fetch(sender.href ?? sender.action, options);
    sender.closest(".note").outerHTML = await response.text();
  });
}

window.model = {
  type(n, selector) {
    const row = pick(n, selector);
    const field = row.querySelector("[name=text]");
    focused = nameOf(row);
    if (!drafts.has(focused)) drafts.set(focused, versionOf(row));
    // Firefox would scroll to the field again in the next frame, and the next click could miss.
    field.focus({ preventScroll: true });
    // Firefox sends no focus events in a window that is in the background.
    field.dispatchEvent(new Event("beforeinput", { bubbles: true }));
    field.value = focused;
    return focused;
  },

  clear() {
    for (const field of document.querySelectorAll("[name=text]")) field.value = "";
    drafts.clear();
  },

  addWidget(n) {
    const row = pick(n);
    row.classList.add("open");
    row.append(Object.assign(document.createElement("canvas"), { title: nameOf(row) }));
    widgets.add(nameOf(row));
  },

  /** Fills a hidden and a visible field, as scripts do with the user's time zone and place. */
  fill(n) {
    const row = pick(n, "li:has(form)");
    row.querySelector("[name=zone]").value = nameOf(row);
    filled.add(nameOf(row));
    $("[name=place]").value = place = `place ${n}`;
  },

  format(n) {
    const row = pick(n);
    const time = row.querySelector("time");
    time.textContent = localTime(time);
    formatted.set(nameOf(row), time.dateTime);
  },

  /** Moves the tip out of its region, as libraries do with dialogs. */
  moveTip() {
    document.body.append($("#tip"));
    isTipMoved = true;
  },

  /** Moves a card to the other column, as after a drop, and returns its name. */
  moveCard(n) {
    const card = pick(n, ".card");
    if (card.contains(document.activeElement)) focused = undefined;
    $(card.parentNode.id === "open" ? "#done" : "#open").append(card);
    return nameOf(card);
  },

  /** Adds the newest record before any refresh does, as the script of a form would. */
  insertRecord(html, id) {
    if (!document.getElementById(id)) $("ul").append(parse(html).getElementById(id));
  },

  /** Notes that the user has typed in the form of an inline edit. */
  beginEdit() {
    const field = $("[name=title]");
    edit = { id: field.closest(".note").id, title: field.defaultValue, text: field.value };
    focused = undefined;
  },

  endEdit() {
    edit = undefined;
  },

  /**
   * Sends a card's form, asks for a refresh, and lets time pass. The backend responds to the form
   * after the page has reported how many refreshes were in progress or have begun meanwhile.
   */
  async send(n) {
    const name = this.type(n, ".card");
    const { form } = document.activeElement;
    const version = drafts.get(name);
    this.leavePage();
    form.elements.text.value = name;
    form.requestSubmit();

    // Firefox cancels a page's requests once, when the navigation begins.
    await fetch("/tasks/arrival").catch(() => fetch("/tasks/arrival"));
    const { refreshes } = probe;
    $("#live").refresh();
    await probe.skip(5000);
    fetch("/tasks/report?" + new URLSearchParams({ refreshes: probe.pending + probe.refreshes - refreshes, version }));
  },

  /** Undoes what must not be in a copy of the page, which a cache may show later. */
  leavePage() {
    this.clear();
    forget();
    $("[name=place]").value = "";
    $("#notes").append($("#tip"));
    $("#count").isLeft = true;
  },

  leave() {
    this.leavePage();
    setTimeout(() => $("a").click());
  },

  /** Returns which request the page has delayed for longer than its longest back-off, or "". */
  findLateRequest() {
    const limits = { refresh: 31_000, subscription: 6000 };
    const [kind, pause] = Object.entries(probe.longestPauses).find(([kind, pause]) => pause > limits[kind]) ?? [];
    return kind ? `the page has paused for ${pause.toFixed()} ms before a ${kind}, want at most ${limits[kind]}` : "";
  },

  /** Returns how the page differs from a fresh rendering, or "" if it is right. */
  compare(html) {
    const fresh = parse(html);
    const versions = new Map(rowsOf(fresh).map((row) => [nameOf(row), versionOf(row)]));
    const differences = [
      compareWork(),
      ...rowsOf(document).map((row) => compareRow(row, versions)),
      ...[...fresh.querySelectorAll("gopush-live")].map((region) => compareRegion(region, versions)),
    ];
    return differences.find(Boolean) ?? "";
  },
};

function compareWork() {
  const shown = new Set(rowsOf(document).map(nameOf));
  for (const name of drafts.keys()) {
    if (!shown.has(name)) return `the draft of ${name} is lost`;
  }
  if (drafts.has(focused) && document.activeElement.value !== focused) return "the focus is lost";
  if ($("[name=place]").value !== place) return `the place is "${$("[name=place]").value}", want "${place}"`;
  if (isTipMoved && !$("body > #tip")) return "the tip has returned to its region";

  // In a window that is in the background, Firefox lets no element match :focus.
  const title = edit && $(`#${edit.id} [name=title]`);
  if (edit && (title !== document.activeElement || title.value !== edit.text)) return "the inline edit is lost";
}

function compareRow(row, versions) {
  const name = nameOf(row);
  const text = row.querySelector("[name=text]").value;
  if (text !== (drafts.has(name) ? name : "")) return `${name} has the text "${text}"`;

  const version = drafts.get(name) ?? versions.get(name);
  if (versionOf(row) !== version) return `${name} has the version ${versionOf(row)}, want ${version}`;

  if (widgets.has(name) && !row.matches(".open:has(canvas)")) return `${name} has lost its widget`;
  if (row.querySelector(`canvas:not([title="${name}"])`)) return `${name} has another's widget`;

  const zone = row.querySelector("[name=zone]")?.value ?? "";
  if (zone !== name && (zone || filled.has(name))) return `${name} has the zone "${zone}"`;

  const time = row.querySelector("time");
  const mayBeRaw = formatted.get(name) !== time.dateTime;
  const isRight = time.textContent === localTime(time) || (mayBeRaw && time.textContent === time.dateTime);
  if (!isRight) return `${name} shows "${time.textContent}" for the time ${time.dateTime}`;
}

function compareRegion(region, versions) {
  const live = document.getElementById(region.id);
  const copy = parse(live.innerHTML.replaceAll(' data-htmx-powered="true"', "")).body;
  const waiting = rowsOf(copy).filter((row) => drafts.has(nameOf(row)) && !versions.has(nameOf(row)));

  const edited = edit && region.querySelector(`#${edit.id}`);
  const hasConflict = edited && edited.querySelector("span").textContent !== edit.title;
  const stale = live.getAttribute("stale");
  if (stale !== (waiting.length > 0 || hasConflict ? "editing" : null)) return `stale is ${stale} in #${region.id}`;

  // This undoes what the user and the scripts have done, and compareRow has checked.
  for (const row of waiting) row.remove();
  if (edited) copy.querySelector(`#${edit.id}`).replaceWith(edited.cloneNode(true));
  if (region.id === "notes" && $("body > #tip")) copy.append($("body > #tip").cloneNode(true));
  for (const row of rowsOf(copy)) row.classList.remove("open");
  for (const time of copy.querySelectorAll("time")) time.textContent = time.dateTime;
  for (const note of copy.querySelectorAll(".note")) {
    for (const name of ["src", "complete"]) note.removeAttribute(name); // Turbo sets these.
  }
  for (const root of [copy, region]) {
    for (const element of root.querySelectorAll("canvas, [type=hidden]")) element.remove();
  }

  if (copy.innerHTML !== region.innerHTML) return `got\n${copy.innerHTML}\nwant\n${region.innerHTML}`;
}
