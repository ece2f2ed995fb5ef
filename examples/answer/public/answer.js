// Asks for one answer, and reads its stream, which has the chunks of the AI SDK.

import { callBackend } from "../../lib/public/page.js";

/** @typedef {import("ai").UIMessage} Message */

/**
 * @param {string} id
 * @param {Message["role"]} role
 * @param {string} text
 * @returns {Message}
 */
const message = (id, role, text) => ({ id, role, parts: [{ type: "text", text }] });

export class Answer {
  text = "";
  problem = "";
  /** @type {"streaming" | "complete" | "stopped" | "abandoned" | "failed"} */
  state = "streaming";
  /** @type {import("gopush").Stream<import("ai").UIMessageChunk>} */
  #stream;

  /**
   * @param {import("gopush").Client} gopush
   * @param {{id: string, question: string}} turn
   * @param {() => void} onChange is called when the text or the state has changed
   */
  constructor(gopush, { id, question }, onChange) {
    this.id = id;
    this.question = question;
    this.onChange = onChange;
    this.#stream = gopush.stream(`answer:${id}`);
  }

  /**
   * Sends the question to the backend, and reads the answer.
   * @param {string} chat
   * @param {Answer[]} earlier
   */
  ask(chat, earlier) {
    const messages = [...earlier, this]
      .flatMap(({ id, question, text }) => [message(`question-${id}`, "user", question), ...(text ? [message(id, "assistant", text)] : [])]);
    callBackend("/api/answer", { id: this.id, chat, question: this.question, messages })
      .then(() => this.read(), (error) => this.#update(error.message));
  }

  /** Reads the answer from its start. The package resumes by itself when the network fails. */
  read() {
    this.#stream.watch(({ chunks = [], status, end, error }) => {
      this.text = chunks.map((chunk) => (chunk.type === "text-delta" ? chunk.delta : "")).join("");
      this.#update(status === "failed" ? error.message : chunks.find((chunk) => chunk.type === "error")?.errorText, end);
    });
  }

  /** Closes the stream for all readers. The node refuses the writer's next append. */
  stop() {
    return this.#stream.stop();
  }

  /**
   * @param {string} [problem]
   * @param {import("gopush").StreamEnd} [end]
   */
  #update(problem = "", end) {
    this.problem = problem;
    this.state = problem ? "failed" : (end ?? "streaming");
    this.onChange();
  }
}
