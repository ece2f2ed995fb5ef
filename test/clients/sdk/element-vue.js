// This Vue app uses the entry "gopush/element". Tests change the element through `props`.

import { connect } from "gopush";
import "gopush/element";
import { createApp, h, reactive } from "vue";

const header = document.querySelector("header");
const props = reactive({
  url: header.dataset.node,
  user: "ada",
  "token-url": "/token",
  inline: false,
  keys: ["inbox:#", { key: "news:1", label: "News" }],
});
createApp(() => h("gopush-inbox", { ...props })).mount(header);
Object.assign(window, { connect, props });
