// Reads one answer through the AI SDK's transport for Durable Streams.

import { createDurableChatTransport } from "@durable-streams/aisdk-transport";
import { readUIMessageStream } from "ai";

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
  #readUrl = "";
  #transport;

  /**
   * @param {string} id
   * @param {string} question
   * @param {() => void} onChange is called when the text or the state has changed
   */
  constructor(id, question, onChange) {
    this.id = id;
    this.question = question;
    this.onChange = onChange;
    this.#transport = createDurableChatTransport({
      api: "/api/answer",
      reconnectApi: `/api/answer?id=${id}`,
      // The transport does not reveal the stream's URL, which stop and #read need.
      fetchClient: async (url, options) => {
        const response = await fetch(url, options);
        const { streamUrl, error } = await response.clone().json();
        if (error) throw new Error(error);
        this.#readUrl = streamUrl;
        return response;
      },
    });
  }

  /**
   * Sends the question to the backend, and reads the answer.
   * @param {string} chat
   * @param {Answer[]} earlier
   */
  ask(chat, earlier) {
    const messages = [...earlier, this]
      .flatMap(({ id, question, text }) => [message(`question-${id}`, "user", question), ...(text ? [message(id, "assistant", text)] : [])]);
    const body = { chat, question: this.question };
    return this.#read(
      this.#transport.sendMessages({ chatId: this.id, messages, body, trigger: "submit-message", messageId: undefined, abortSignal: undefined }),
    );
  }

  /** Reads an answer that was requested before a reload or in another tab. */
  resume() {
    return this.#read(this.#transport.reconnectToStream({ chatId: this.id }));
  }

  /** Closes the stream for all readers. The node refuses the writer's next append. */
  async stop() {
    if (!this.#readUrl) return;
    const response = await fetch(this.#readUrl, { method: "POST", headers: { "Stream-Stop": "true" } });
    if (!response.ok) throw new Error("The answer could not be stopped. Please try again.");
  }

  /** @param {Promise<ReadableStream<import("ai").UIMessageChunk> | null>} chunks */
  async #read(chunks) {
    try {
      const stream = await chunks;
      if (!stream) throw new Error("There is no such answer.");
      for await (const { parts } of readUIMessageStream({ stream, terminateOnError: true })) {
        this.text = parts.map((part) => (part.type === "text" ? part.text : "")).join("");
        this.onChange();
      }
      const response = await fetch(this.#readUrl, { method: "HEAD" });
      if (!response.ok) throw new Error("The answer may be incomplete. Reload the page.");
      const reason = response.headers.get("Stream-Closed-Reason");
      this.state = reason === "stopped" || reason === "abandoned" ? reason : "complete";
    } catch (error) {
      this.state = "failed";
      this.problem = error instanceof Error ? error.message : String(error);
    }
    this.onChange();
  }
}
