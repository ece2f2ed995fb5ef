// Reads one answer, which is a stream of the AI SDK's chunks.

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
          : (chunks.find((chunk) => chunk.type === "error")?.errorText ?? "");
      this.state = this.problem ? "failed" : (end ?? "streaming");
      onChange();
    });
  }
}
