/** Declares the colours that depend on the theme. */
const declareColors = (pick: (light: string, dark: string) => string) => `
  --_accent: var(--gopush-accent, ${pick("#0b7468", "#4fcbb6")});
  --_background: var(--gopush-background, ${pick("#fff", "#1c1c1c")});
  --_text: var(--gopush-text, ${pick("#1a1a1a", "#ededed")});
  --_muted: var(--gopush-muted, ${pick("#5f5f5f", "#adadad")});
  --_border: var(--gopush-border, ${pick("#e6e6e6", "#363636")});
  --_shadow: ${pick("#0000002c", "#000a")};
  --_warning-background: ${pick("#fff6e0", "#362b13")};
  --_warning: ${pick("#6e4700", "#f5d08a")};
  --_error-background: ${pick("#fef0ee", "#3d1f1c")};
  --_error: ${pick("#a1231a", "#ffb4ab")};
  --_unread: ${pick("var(--_accent)", "var(--_text)")};`;

const lightColors = declareColors((light) => light);
const darkColors = declareColors((_, dark) => dark);

// The styles are a string, so that an app needs no import and no bundler plugin for them. The public
// variables are only read here, so an app can set them on any ancestor.
//
// On a server, React 18 escapes quotes, ampersands and angle brackets even in a style element, so
// the styles must have none. A missing attribute, attr(data-none), stands for the empty string.
export const styles: string = `
:where(.gopush-inbox) {
  ${declareColors((light, dark) => `light-dark(${light}, ${dark})`)}
  --_hover: color-mix(in srgb, var(--_text) 5%, var(--_background));
  --_radius: var(--gopush-radius, 14px);
  position: relative; display: inline-flex; vertical-align: middle;
}
:where(.gopush-inbox[data-inline]) { display: block; }
[data-gopush-theme=light] { color-scheme: light; }
[data-gopush-theme=dark] { color-scheme: dark; }
[data-gopush-theme=system] { color-scheme: light dark; }
@supports not (color: light-dark(#fff, #000)) {
  :where(.gopush-inbox) { ${lightColors} }
  [data-gopush-theme=dark] { ${darkColors} }
  @media (prefers-color-scheme: dark) {
    [data-gopush-theme=system] { ${darkColors} }
  }
}

.gopush-bell, .gopush-action, .gopush-tab, .gopush-chip, .gopush-button, .gopush-switch, .gopush-link, .gopush-heading, .gopush-list, .gopush-item { all: unset; box-sizing: border-box; }
.gopush-bell, .gopush-action, .gopush-tab, .gopush-chip, .gopush-button, .gopush-switch, .gopush-link { cursor: pointer; }
.gopush-inbox :is(a, button):focus-visible { outline: 2px solid var(--_accent); outline-offset: -2px; }
.gopush-hidden { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); white-space: nowrap; }
.gopush-icon { width: 19px; height: 19px; fill: none; stroke: currentColor; stroke-width: 1.7; stroke-linecap: round; stroke-linejoin: round; }

.gopush-bell { position: relative; display: grid; place-items: center; width: 40px; height: 40px; border-radius: 50%; }
.gopush-bell:is(:hover, [aria-expanded=true]) { background: color-mix(in srgb, currentColor 8%, transparent); }
.gopush-bell .gopush-icon { width: 24px; height: 24px; }
.gopush-badge, .gopush-count { box-sizing: border-box; min-width: 18px; padding: 0 5px; border-radius: 9px; font-size: 11px; font-weight: 600; line-height: 18px; text-align: center; }
.gopush-badge { position: absolute; top: 0; inset-inline-end: -1px; background: var(--gopush-badge, #d92d20); color: #fff; }
.gopush-count { background: var(--_accent); color: var(--_background); }

.gopush-panel {
  box-sizing: border-box; display: flex; flex-direction: column; height: var(--gopush-height, auto); max-height: var(--gopush-height, 540px);
  padding: 0; overflow: hidden; outline: 0;
  border: 1px solid var(--_border); border-radius: var(--_radius); background: var(--_background); color: var(--_text);
  font-size: var(--gopush-font-size, 14px); font-weight: 400; line-height: 1.43; text-align: start; white-space: normal;
  font-style: normal; text-indent: 0; text-shadow: none; text-transform: none; cursor: auto;
  scrollbar-color: color-mix(in srgb, var(--_muted) 45%, transparent) transparent;
}
.gopush-popover {
  position: fixed; inset: auto; z-index: 1000; width: min(var(--gopush-width, 400px), 100% - 16px); margin: 0; visibility: hidden;
  box-shadow: 0 16px 40px -8px var(--_shadow), 0 2px 6px #0001;
}
.gopush-layout { display: flex; flex: auto; flex-direction: column; min-height: 0; }
.gopush-popover .gopush-layout { min-height: 100%; max-height: 538px; }
.gopush-header { display: flex; gap: 2px; align-items: center; padding-block: 12px 2px; padding-inline: 18px 10px; }
.gopush-header[data-settings] { gap: 4px; padding: 12px 10px 10px; border-bottom: 1px solid var(--_border); }
.gopush-icon[data-icon=back]:dir(rtl) { scale: -1 1; }
.gopush-heading { flex: 1; min-width: 0; overflow-wrap: anywhere; font-size: 1.14em; font-weight: 600; }
.gopush-action { display: grid; place-items: center; width: 32px; height: 32px; border-radius: calc(var(--_radius) / 2); color: var(--_muted); }
.gopush-action:is(:hover, [aria-expanded=true]) { background: var(--_hover); color: var(--_text); }
.gopush-action[aria-disabled=true] { background: none; opacity: .4; cursor: default; }
.gopush-button { flex: none; padding: 4px 10px; border: 1px solid var(--_border); border-radius: calc(var(--_radius) / 2); background: var(--_background); color: var(--_text); font-weight: 500; }
.gopush-button:hover { background: var(--_hover); }
.gopush-label { overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }

.gopush-section { padding: 8px 0; }
.gopush-section + .gopush-section { border-top: 1px solid var(--_border); }
.gopush-choices { display: flex; flex-wrap: wrap; gap: 6px; padding: 8px 18px; font-size: .93em; }
.gopush-choices .gopush-button { flex: auto; padding-block: 7px; text-align: center; }
.gopush-caption { padding: 6px 18px 2px; }
.gopush-caption, .gopush-hint { color: var(--_muted); font-size: .86em; }
.gopush-switch { display: flex; gap: 10px; align-items: center; width: 100%; padding: 8px 18px; }
.gopush-switch:hover { background: var(--_hover); }
.gopush-switch[aria-disabled=true] { background: none; cursor: default; }
.gopush-track { box-sizing: border-box; display: flex; flex: none; width: 34px; padding: 2px; border: 1px solid transparent; border-radius: 10px; background: color-mix(in srgb, var(--_muted) 75%, var(--_background)); }
.gopush-track::after { content: attr(data-none); border: 7px solid var(--_background); border-radius: 50%; }
.gopush-switch[aria-checked=true] .gopush-track { justify-content: end; background: var(--_accent); }
.gopush-switch[aria-disabled=true] .gopush-track { opacity: .45; }

.gopush-tabs { display: flex; flex: none; flex-wrap: wrap; padding: 0 8px; overflow-x: auto; box-shadow: inset 0 -1px var(--_border); }
.gopush-tab { position: relative; display: flex; gap: 6px; align-items: center; padding: 10px; border-radius: 6px; color: var(--_muted); font-weight: 500; white-space: nowrap; }
.gopush-tab:is(:hover, [aria-selected=true]) { color: var(--_text); }
.gopush-tab[aria-selected=true]::after { content: attr(data-none); position: absolute; inset: auto 10px 0; border-top: 2px solid var(--_accent); }

.gopush-chips { display: flex; flex: none; flex-wrap: wrap; gap: 6px; padding: 9px 18px; border-bottom: 1px solid var(--_border); font-size: .86em; overflow-x: auto; scrollbar-width: thin; scroll-padding: 18px; }
.gopush-chips:has(:nth-child(7)) { flex-wrap: nowrap; }
.gopush-chip { display: flex; flex: none; gap: 5px; max-width: 14em; padding: 4px 10px; border: 1px solid var(--_border); border-radius: var(--_radius); font-weight: 500; }
.gopush-chip:hover { background: var(--_hover); }
.gopush-chip[aria-checked=true] { border-color: var(--_text); background: var(--_text); color: var(--_background); }
.gopush-inbox .gopush-chip:focus-visible { outline-offset: 1px; }
.gopush-chip[aria-checked=false] .gopush-number { color: var(--_muted); }
@media (max-width: 480px), (max-height: 480px) {
  .gopush-chips { flex-wrap: nowrap; }
}
@media (forced-colors: active) {
  .gopush-chip[aria-checked=true] { text-decoration: underline; }
}

.gopush-notice { display: flex; gap: 12px; align-items: center; justify-content: space-between; padding: 8px 18px; border-bottom: 1px solid var(--_border); background: var(--_hover); font-size: .93em; }
.gopush-notice[data-kind=warning] { background: var(--_warning-background); color: var(--_warning); }
.gopush-notice[data-kind=error] { background: var(--_error-background); color: var(--_error); }

.gopush-scroll, .gopush-settings { position: relative; flex: auto; overflow-y: auto; scrollbar-width: thin; }
.gopush-popover .gopush-scroll { overscroll-behavior: contain; }
.gopush-list { display: block; }
.gopush-item { position: relative; display: flex; gap: 12px; padding-block: 12px; padding-inline: 18px 36px; border-bottom: 1px solid var(--_border); }
.gopush-list:last-child .gopush-item:last-child { border-bottom: 0; }
.gopush-item[data-unread] { background: color-mix(in srgb, var(--_unread) 3.5%, var(--_background)); }
.gopush-item[data-unread]::after { content: attr(data-none); position: absolute; top: 18px; inset-inline-end: 20px; border: 4px solid var(--_accent); border-radius: 50%; pointer-events: none; }
.gopush-link { position: absolute; inset: 0; }
.gopush-item .gopush-link { background: none; }
.gopush-avatar { flex: none; width: 36px; height: 36px; margin-top: 2px; border-radius: 50%; background: var(--_border); object-fit: cover; }
.gopush-content { flex: 1; min-width: 0; overflow-wrap: anywhere; }
.gopush-content :where(a, button, input, select, textarea, label, summary) { position: relative; }
.gopush-title, .gopush-text { display: -webkit-box; overflow: hidden; -webkit-box-orient: vertical; -webkit-line-clamp: 4; white-space: pre-line; }
.gopush-item[data-expanded] :is(.gopush-title, .gopush-text) { -webkit-line-clamp: unset; }
.gopush-item[data-unread] .gopush-title { font-weight: 600; }
.gopush-text { margin-top: 1px; color: var(--_muted); }
.gopush-buttons { display: flex; flex-wrap: wrap; gap: 6px; margin: 8px 0 6px; font-size: .93em; }
.gopush-buttons .gopush-button { max-width: 100%; overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
.gopush-buttons .gopush-button:first-child { border-color: var(--_accent); color: var(--_accent); }
.gopush-time { display: flex; flex-wrap: wrap; gap: 2px 4px; align-items: baseline; margin-top: 5px; padding-inline-end: 48px; color: var(--_muted); font-size: .86em; }
.gopush-category { max-width: 10em; margin-inline-end: 4px; padding: 1px 6px; border-radius: calc(var(--_radius) / 3); background: color-mix(in srgb, var(--_text) 8%, transparent); color: var(--_text); font-weight: 500; }
.gopush-actions { position: absolute; bottom: 4px; inset-inline-end: 8px; display: flex; }
.gopush-more { display: block; margin: 12px auto; font-size: .93em; }
@media (hover: hover) {
  .gopush-item:hover { background: var(--_hover); }
  .gopush-actions { opacity: 0; }
  .gopush-actions .gopush-action:hover { background: var(--_border); }
  .gopush-item:is(:hover, :focus-within) .gopush-actions { opacity: 1; }
}
@media (pointer: coarse) {
  .gopush-action { width: 40px; height: 36px; }
  .gopush-chip { padding-block: 7px; }
  .gopush-switch { padding-block: 11px; }
}

.gopush-empty { box-sizing: border-box; display: grid; gap: 14px; place-content: center; justify-items: center; min-height: 90%; padding: 24px; color: var(--_muted); text-align: center; }
.gopush-empty .gopush-icon { box-sizing: content-box; width: 28px; height: 28px; padding: 16px; border-radius: 50%; background: var(--_hover); }
.gopush-skeleton { padding: 12px 18px; border-bottom: 1px solid var(--_border); }
.gopush-skeleton::before, .gopush-skeleton::after { content: attr(data-none); display: block; width: 85%; height: 10px; margin: 10px 0; border-radius: 5px; background: var(--_border); }
.gopush-skeleton::before { width: 50%; }

@media (prefers-reduced-motion: no-preference) {
  .gopush-popover, .gopush-badge, .gopush-notice, .gopush-item { animation: gopush-appear .16s ease-out; }
  .gopush-skeleton { animation: gopush-pulse .9s infinite alternate; }
  .gopush-item, .gopush-actions { transition: background-color .12s, opacity .12s; }
}
@keyframes gopush-appear { from { opacity: 0; translate: 0 -4px; } }
@keyframes gopush-pulse { to { opacity: .45; } }
`;
