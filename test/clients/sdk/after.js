// This component shows the messages that follow the position with which it was rendered.

import { GopushProvider, useSubscription } from "gopush/react";
import { createElement, StrictMode, useState } from "react";
import { createRoot } from "react-dom/client";

function Comments({ name, after }) {
  const [seen, setSeen] = useState([]);
  const { status } = useSubscription(name, { after, onMessage: ({ data }) => setSeen((all) => [...all, data]) });
  return createElement("p", { id: name }, [status, ...seen].join(" "));
}

let root;

/** Renders a component for each key of an object, whose values are the positions. */
export function renderAfter(positions, user = "ada") {
  root ??= createRoot(document.body.appendChild(document.createElement("div")));
  const lists = Object.entries(positions).map(([name, after]) => createElement(Comments, { key: name, name, after }));
  root.render(createElement(StrictMode, null, createElement(GopushProvider, { client: window.gopush, user }, lists)));
}
