// Charts: the newest value in large, a line of what came before, and any value of it under the pointer.

import {h, s} from "./dom.js";
import {clock, count, duration, millis, now, rate} from "./words.js";

// History is what GET /v1/stats answers, and goes on with what the pulse says.
export class History {
  constructor(charts) {
    this.from = Date.parse(charts.from);
    this.step = charts.step * 1000;
    this.names = ["pushes", "deliveries", "connections", "p50_ms", "p99_ms"];
    for (const name of this.names) this[name] = [...charts[name]];
    this.length = this.pushes.length;
    this.parts = 0; // how many values the last step is the mean of
  }

  // add takes the newest values. Those of one step become their mean. The first ones also stand for the last steps, of which the nodes do not tell until they are over.
  add(latest) {
    const step = Math.floor((Date.parse(latest.time) - this.from) / this.step), begins = !this.goesOn && step - this.length < 3;
    this.goesOn = true;
    for (let i = this.length; i <= Math.min(step, 2 * this.length); i++) {
      for (const name of this.names) this[name] = [...this[name].slice(1), begins ? latest[name] ?? null : null];
      this.from += this.step;
      this.parts = 0;
    }
    for (const name of this.names) {
      const values = this[name], value = latest[name] ?? null, last = values.length - 1;
      if (value !== null) values[last] = this.parts && values[last] !== null ? (values[last] * this.parts + value) / (this.parts + 1) : value;
    }
    this.parts++;
  }

  // last returns the newest value that is known.
  last(name) { return this[name].findLast(v => v !== null) ?? null; }
}

const nice = n => {
  const unit = 10 ** Math.floor(Math.log10(n));
  return [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10].find(f => f * unit >= n * 0.999) * unit;
};

// line returns a path through values; nothing is drawn where they are not known.
function line(values, top) {
  let pen = "M";
  return values.map((v, i) => {
    if (v === null) {
      pen = "M";
      return "";
    }
    const point = `${pen}${(i / (values.length - 1) * 100).toFixed(2)} ${(100 - v / top * 100).toFixed(2)}`;
    pen = "L";
    return point;
  }).join("");
}

// area returns what is below the line, a piece for each run of values that are known.
const area = (values, top) => line(values, top).split("M").filter(Boolean).map(run => {
  const points = run.split("L"), x = point => point.split(" ")[0];
  return `M${x(points[0])} 100L${run}L${x(points.at(-1))} 100Z`;
}).join("");

// chart returns {node, draw}. name and second are lists of history.
function chart(history, {label, unit = "", name, second, format, smallest}) {
  const value = h("span"), time = h("span"), scale = h("span", {class: "top"}), cursor = h("div", {class: "cursor", hidden: true});
  const [filled, main, other] = [s("path", {class: "area"}), s("path"), second ? s("path", {class: "second"}) : null];
  const image = s("svg", {viewBox: "0 0 100 100", preserveAspectRatio: "none", role: "img"}, s("path", {class: "grid", d: "M0 0H100M0 50H100M0 100H100"}), filled, other, main);
  const left = h("span"), middle = h("span");
  let pointed = null; // the value under the pointer

  const draw = latest => {
    const values = history[name], known = values.filter(v => v !== null), newest = latest?.[name] ?? history.last(name);
    const top = nice(Math.max(smallest, ...known) * 1.08);
    main.setAttribute("d", line(values, top));
    filled.setAttribute("d", area(values, top));
    other?.setAttribute("d", line(history[second], top));
    scale.textContent = format(top);
    const shown = pointed === null ? newest : values[pointed], half = second ? (pointed === null ? latest?.[second] ?? history.last(second) : history[second][pointed]) : null;
    value.replaceChildren(format(shown), h("small", {}, unit && shown !== null ? ` ${unit}` : "", half === null ? "" : h("span", {class: "w2"}, ` · median ${format(half)}`)));
    const at = i => clock(history.from + i * history.step);
    time.textContent = pointed === null ? "" : at(pointed);
    left.textContent = at(0).slice(0, 5);
    middle.textContent = at(Math.floor(values.length / 2)).slice(0, 5);
    image.setAttribute("aria-label", known.length ? `${label}, last ${duration(now() - history.from)}: now ${format(newest)} ${unit}, between ${format(Math.min(...known))} and ${format(Math.max(...known))}` : `${label}: nothing yet`);
  };
  const plot = h("div", {class: "plot",
    onpointermove: e => {
      const box = plot.getBoundingClientRect(), part = Math.min(1, Math.max(0, (e.clientX - box.left) / box.width));
      cursor.hidden = false;
      cursor.style.setProperty("--x", `${part * 100}%`);
      pointed = Math.round(part * (history.length - 1));
      draw();
    },
    onpointerleave: () => {
      cursor.hidden = true;
      pointed = null;
      draw();
    }}, image, scale, cursor);
  draw();
  return {draw, node: h("div", {class: "chart"}, h("div", {class: "label"}, label, time), h("div", {class: "value"}, value), plot, h("div", {class: "axis"}, left, middle, h("span", {}, "now")))};
}

// charts returns the four of the overview, and a function that draws them again.
export function charts(history) {
  const all = [
    chart(history, {label: "Deliveries", name: "deliveries", unit: "a second", format: v => v === null ? "–" : rate(v), smallest: 10}),
    chart(history, {label: "Delivery time (99 %)", name: "p99_ms", second: "p50_ms", unit: "ms", format: millis, smallest: 1}),
    chart(history, {label: "Pushes", name: "pushes", unit: "a second", format: v => v === null ? "–" : rate(v), smallest: 10}),
    chart(history, {label: "Connections", name: "connections", format: v => v === null ? "–" : count(v), smallest: 10}),
  ];
  return {node: h("section", {class: "panel charts", "aria-label": "What happens"}, all.map(c => c.node)), draw: latest => { for (const c of all) c.draw(latest); }};
}
