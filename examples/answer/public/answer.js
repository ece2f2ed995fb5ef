// Reads one answer, which is a stream of the AI SDK's chunks.

/** @type {Record<string, string>} the reasons for which a model ends an answer early */
const earlyEnds = {
  length: "The model has reached its length limit, so this answer is incomplete.",
  "content-filter": "The model's content filter has cut this answer off.",
};

/**
 * Returns what has gone wrong in the model, or "". The stream is closed as usual in these cases.
 * @param {readonly import("ai").UIMessageChunk[]} chunks
 * @param {string} text
 */
function findProblem(chunks, text) {
  const error = chunks.find((chunk) => chunk.type === "error");
  if (error) return error.errorText;
  const finish = chunks.find((chunk) => chunk.type === "finish");
  if (!finish) return "";
  return earlyEnds[finish.finishReason ?? ""] ?? (text.trim() ? "" : "The model has sent no text.");
}

export class Answer {
  text = "";
  problem = "";
  /** @type {"streaming" | "complete" | "stopped" | "abandoned" | "failed"} */
  state = "streaming";

  /**
   * @param {string} question
   * @param {import("gopush").Stream<import("ai").UIMessageChunk>} stream
   */
  constructor(question, stream) {
    this.question = question;
    this.stream = stream;
  }

  /**
   * Reads the stream from its start. The client resumes by itself after a lost connection.
   * @param {() => void} onChange
   */
  watch(onChange) {
    this.unwatch = this.stream.watch(({ chunks = [], status, error, end }) => {
      this.text = chunks.map((chunk) => (chunk.type === "text-delta" ? chunk.delta : "")).join("");
      this.problem =
        status === "failed"
          ? `This answer cannot be read: ${error.code}.`
          : findProblem(chunks, this.text);
      this.state = this.problem ? "failed" : (end ?? "streaming");
      onChange();
    });
  }
}
