// The dialog before anything is destroyed: it says what will happen, and asks for a reason.

import {$, h, rememberFocus, toast} from "./dom.js";
import {call, describeFailure} from "./api.js";
import {without} from "./words.js";

// ask opens the dialog.
//
//	title, will  the question, and a line for each thing that will happen
//	action       the text of the button that does it
//	request      [method, path, query]; the reason is added to the query
//	about        what is written before the reason, if the request alone does not tell who is affected
//	done         returns what to say afterwards, from the node's answer
export function ask({title, will, action, request: [method, path, query], about, done}) {
  const dialog = $("ask"), problem = h("p", {class: "bad", role: "alert"});
  const reason = h("input", {id: "reason", maxlength: 200, placeholder: "Optional, for the audit log", autocomplete: "off"});
  const confirm = h("button", {type: "button", class: "danger", onclick: async () => {
    if (confirm.ariaDisabled) return;
    confirm.ariaDisabled = "true"; // A disabled button would lose the focus.
    problem.replaceChildren();
    const auditLink = h("a", {href: "#/audit"}, "Audit log");
    try {
      const answer = await call(method, path, {query: {...query, reason: [about, reason.value.trim()].filter(Boolean).join(": ")}});
      if (confirm.isConnected) dialog.close();
      toast(done(answer), answer.missing?.length ? ` This was done ${without(answer.missing)}, so do it again.` : "", auditLink);
    } catch (error) {
      const report = [describeFailure(error), ...error.mayBeDone ? [" ", auditLink] : []];
      if (dialog.open && confirm.isConnected) problem.replaceChildren(...report);
      else toast(...report);
      confirm.ariaDisabled = null;
    }
  }}, action);
  dialog.replaceChildren(h("h2", {id: "ask-title"}, title), h("ul", {}, will.map(line => h("li", {}, line))),
    h("label", {}, "Reason", reason), problem, // no form: Enter in the field does nothing
    h("div", {class: "actions"}, h("button", {type: "button", onclick: () => dialog.close()}, "Cancel"), confirm));
  dialog.onclose = rememberFocus($("main")); // The screen may replace the button that has opened the dialog.
  dialog.showModal();
  reason.focus();
}
