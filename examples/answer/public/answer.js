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
  #stream;
  #transport;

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
    this.#transport = createDurableChatTransport({ api: "/api/answer", reconnectApi: `/api/answer?id=${id}` });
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
  stop() {
    return this.#stream.stop();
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
      this.state = await this.#findEnd();
    } catch (error) {
      this.state = "failed";
      this.problem = error instanceof Error ? error.message : String(error);
    }
    this.onChange();
  }

  /** @returns {Promise<import("gopush").StreamEnd>} why the stream has ended, which the transport does not say */
  #findEnd() {
    return new Promise((resolve, reject) => this.#stream.watch(({ status, end, error }) => (end ? resolve(end) : status === "failed" && reject(error))));
  }
}
