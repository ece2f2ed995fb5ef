// Turbo parses pages from strings, so Trusted Types need a default policy. This one accepts only
// whole pages, and would still refuse any HTML from the element.

import "@hotwired/turbo";

window.trustedTypes?.createPolicy("default", {
  createHTML: (html) => (html.startsWith("<!doctype html>") ? html : null),
});
