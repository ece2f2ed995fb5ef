// The page follows the questions of one chat, and shows the answer to each of them.

import { stream } from "@durable-streams/client";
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

/**
 * Sends JSON to the backend, and returns its response.
 * @param {string} path
 * @param {unknown} body
 */
async function post(path, body) {
  const response = await fetch(path, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });
  if (!response.ok) throw new Error((await response.json()).error);
  return response.json();
}

/** @param {unknown} error */
function showProblem(error) {
  element("#problem").textContent = error instanceof Error ? error.message : String(error);
}

const unfinished = () => [...answers.values()].filter((answer) => answer.state === "streaming");

/**
 * Adds a question to the page, and returns its answer, which has no text yet.
 * @param {string} id
 * @param {string} text
 */
function addAnswer(id, text) {
  const turn = new Turn(text);
  const answer = new Answer(id, text, () => {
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
  showProblem("");
});
element("#stop").addEventListener("click", () => unfinished().forEach((answer) => answer.stop().catch(showProblem)));
element("#kill").addEventListener("click", async () => {
  await post("/api/kill", {}).catch(showProblem);
  element("#killed").hidden = false;
});

async function followChat() {
  const { model } = await (await fetch("/api/model")).json();
  element("#model").textContent = model ? `Answers come from ${model}` : "No model is set, so every answer is a fixed text";

  // The client calls the function before each request, so an expired token is replaced.
  const locate = async () => new URL((await post("/api/chat", { chat })).streamUrl);
  const token = async () => (await locate()).searchParams.get("token") ?? "";
  const questions = await stream({ url: await locate(), params: { token }, live: "sse", json: true });
  document.body.classList.add("ready");
  for await (const entry of questions.jsonStream()) {
    const { id, question } = /** @type {{id: string, question: string}} */ (entry);
    if (!answers.has(id)) addAnswer(id, question).resume();
  }
}

followChat().catch(showProblem);
