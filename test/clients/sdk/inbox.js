// This page has the component Inbox in a header that would clip an ordinary popup.

import { Inbox } from "gopush/inbox";
import { GopushProvider } from "gopush/react";
import { createElement, StrictMode } from "react";
import { createRoot } from "react-dom/client";

let root;

export function renderInbox(props) {
  if (!root) {
    document.title = "Shop";
    document.documentElement.lang = "en";
    document.body.style.font = "16px Inter, sans-serif";
    document.body.innerHTML = `<header style="overflow: hidden; translate: 0; text-align: end"></header>
      <main><h1>Shop</h1><button>Buy</button></main>`;
    root = createRoot(document.querySelector("header"));
  }
  root.render(createElement(StrictMode, null, createElement(GopushProvider, { client: window.gopush }, createElement(Inbox, props))));
}
