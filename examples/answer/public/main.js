// The page follows the questions of one chat, and shows the answer to each of them.

import { connect } from "gopush";
import "../../lib/public/focus.js";
import { manageLogin } from "../../lib/public/login.js";
import { keepTrying, showProblemsOf } from "../../lib/public/notice.js";
import { callBackend, showProblem } from "../../lib/public/page.js";
import { Answer } from "./answer.js";
import { element, Turn } from "./view.js";

/** @type {Map<string, Answer>} the answers of this chat, by ID */
const answers = new Map();
const question = /** @type {HTMLInputElement} */ (element("#question"));

// The address names the chat, so a reload and a second tab show the same chat.
if (!location.hash)
  history.replaceState(null, "", `#${crypto.getRandomValues(new Uint32Array(3)).join("-")}`);
const chat = location.hash.slice(1);
addEventListener("hashchange", () => location.reload());
element("#second-tab").setAttribute("href", location.href);

const { url, user, model } = await keepTrying((signal) =>
  callBackend("/api/chat", { chat }, signal),
);
const gopush = connect({ url, token: async () => (await callBackend("/api/token")).token });
gopush.setUser(user);
manageLogin(gopush);
element("#model").textContent = model
  ? `Answers come from ${model}`
  : "No model is set, so every answer is a fixed text";

const unfinished = () => [...answers.values()].filter((answer) => answer.state === "streaming");
const notSent = "Not sent: ask again when this answer has ended.";

function drawStreaming() {
  const isStreaming = unfinished().length > 0;
  document.body.classList.toggle("streaming", isStreaming);
  if (!isStreaming && element("#problem").textContent === notSent) showProblem(null);
}

/**
 * Adds a question to the page, and shows its answer.
 * @param {string} id
 * @param {string} text
 */
function addAnswer(id, text) {
  const turn = new Turn(text);
  const answer = new Answer(text, gopush.stream(`answer:${id}#${user}`));
  answers.set(id, answer);
  answer.watch(() => {
    turn.show(answer);
    drawStreaming();
  });
}

function removeAnswers() {
  answers.forEach((answer) => answer.unwatch?.());
  answers.clear();
  element("#turns").replaceChildren();
  drawStreaming();
}

/** @type {(role: "user" | "assistant", text: string) => object[]} returns a message of the AI SDK, if there is a text */
const toMessages = (role, text) => (text ? [{ role, parts: [{ type: "text", text }] }] : []);

const composer = element("#composer");
composer.addEventListener("submit", async (event) => {
  event.preventDefault();
  question.focus();
  const text = question.value;
  if (text.trim() === "") return;
  if (composer.ariaBusy || unfinished().length > 0) {
    return showProblem(new Error(notSent));
  }
  const messages = [...answers.values(), { question: text, text: "" }].flatMap(
    ({ question, text }) => [...toMessages("user", question), ...toMessages("assistant", text)],
  );
  composer.ariaBusy = "true";
  question.value = "";
  showProblem(null);
  await callBackend("/api/answer", { chat, question: text, messages }).catch((error) => {
    question.value = `${text} ${question.value}`.trim(); // The user may have written on meanwhile.
    showProblem(error);
  });
  composer.ariaBusy = null;
  drawStreaming();
});
element("#send").removeAttribute("disabled");
element("#stop").addEventListener("click", () => {
  unfinished().forEach((answer) => answer.stream.stop().catch(showProblem));
  question.focus();
});
element("#kill").addEventListener("click", () =>
  callBackend("/api/kill", {}).then(() => (element("#killed").hidden = false), showProblem),
);

/** @type {import("gopush").Stream<{id: string, question: string}>} */
const questions = gopush.stream(`chat:${chat}#${user}`);
showProblemsOf(questions);
questions.watch(({ chunks }) => {
  document.body.classList.toggle("ready", chunks !== undefined);
  if (!chunks) removeAnswers(); // After a sign-out, the client has no data.
  chunks?.forEach(({ id, question }) => answers.has(id) || addAnswer(id, question));
});
