// The page follows the questions of one chat, and shows the answer to each of them.

import { connect } from "gopush";
import { callBackend, showProblem } from "../../lib/public/page.js";
import { Answer } from "./answer.js";
import { element, Turn } from "./view.js";

/** @type {Map<string, Answer>} the answers of this chat, by ID */
const answers = new Map();
const question = /** @type {HTMLInputElement} */ (element("#question"));

// The address names the chat, so a reload and a second tab show the same chat.
if (!location.hash) history.replaceState(null, "", `#${crypto.randomUUID()}`);
const chat = location.hash.slice(1);
addEventListener("hashchange", () => location.reload());
element("#second-tab").setAttribute("href", location.href);

const { url, model } = await callBackend("/api/chat", { chat }).catch((error) => {
  showProblem(error);
  throw error;
});
const gopush = connect({ url, keyToken: async (key) => (await callBackend("/api/token", { key })).token });
element("#model").textContent = model ? `Answers come from ${model}` : "No model is set, so every answer is a fixed text";

const unfinished = () => [...answers.values()].filter((answer) => answer.state === "streaming");

/**
 * Adds a question to the page, and returns its answer, which has no text yet.
 * @param {string} id
 * @param {string} text
 */
function addAnswer(id, text) {
  const turn = new Turn(text);
  const answer = new Answer(gopush, { id, question: text }, () => {
    turn.show(answer);
    document.body.classList.toggle("streaming", unfinished().length > 0);
  });
  answers.set(id, answer);
  answer.onChange();
  return answer;
}

element("#composer").addEventListener("submit", (event) => {
  event.preventDefault();
  if (question.value.trim() === "" || unfinished().length > 0) return;
  const earlier = [...answers.values()];
  addAnswer(crypto.randomUUID(), question.value).ask(chat, earlier);
  question.value = "";
  showProblem(null);
});
element("#stop").addEventListener("click", () => unfinished().forEach((answer) => answer.stop().catch(showProblem)));
element("#kill").addEventListener("click", async () => {
  await callBackend("/api/kill", {}).catch(showProblem);
  element("#killed").hidden = false;
});

/** @type {import("gopush").Stream<{id: string, question: string}>} */
const questions = gopush.stream(`chat:${chat}`);
questions.watch(({ chunks, error }) => {
  showProblem(error);
  document.body.classList.toggle("ready", chunks !== undefined);
  chunks?.forEach(({ id, question }) => answers.has(id) || addAnswer(id, question).read());
});
