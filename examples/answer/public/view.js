// Draws the questions and answers. All text is inserted as text, and never as HTML.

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
    const scroller = element("main");
    const { scrollTop, scrollHeight } = scroller;
    this.#item.className = state;
    this.#item.ariaBusy = String(state === "streaming");
    element(".answer", this.#item).textContent = text;
    element(".note", this.#item).textContent = state === "failed" ? problem : notes[state];
    // The page scrolls from its end, so new text would move what a user is reading further up.
    if (scrollTop < -60) scroller.scrollTop = scrollTop - (scroller.scrollHeight - scrollHeight);
  }
}
