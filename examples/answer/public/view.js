// Draws the questions and answers. All text is inserted as text, and never as HTML.

import { drawText, keepPlace } from "../../lib/public/draw.js";

/**
 * Returns the element that a selector names.
 * @param {string} selector
 * @param {ParentNode} [parent]
 */
export const element = (selector, parent = document) =>
  /** @type {HTMLElement} */ (parent.querySelector(selector));

const notes = {
  streaming: "",
  complete: "",
  stopped: "You stopped this answer.",
  abandoned: "The backend has died, so this answer is incomplete.",
};

/** Turn is a question with its answer. */
export class Turn {
  #item;

  /** @param {string} question */
  constructor(question) {
    const template = /** @type {HTMLTemplateElement} */ (element("#turn"));
    this.#item = element("li", document.importNode(template.content, true));
    element(".question", this.#item).textContent = question;
    element("#turns").append(this.#item);
    element("#killed").hidden = true;
    this.#item.scrollIntoView({ block: "end" });
  }

  /** @param {import("./answer.js").Answer} answer */
  show({ text, state, problem }) {
    keepPlace(element("main"), () => {
      this.#item.className = state;
      this.#item.ariaBusy = String(state === "streaming");
      drawText(element(".answer", this.#item), text);
      drawText(element(".note", this.#item), state === "failed" ? problem : notes[state]);
    });
  }
}
