// The process that asks the model and writes its answers to streams. server.js sends it the jobs.

import { setTimeout } from "node:timers/promises";
import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { toDurableStreamResponse } from "@durable-streams/aisdk-transport";
import { convertToModelMessages, createUIMessageStream, streamText, toUIMessageStream } from "ai";

const { MODEL_URL, MODEL_NAME = "", MODEL_API_KEY } = process.env;

const fixedText = `This is a fixed text, and no model has read your question. It arrives word by word, as the answer \
of a model does, so that you have time to try a few things.

Reload the page now. The answer continues, because the backend writes it to a stream in gopush and not to your \
browser. The page reads that stream from its beginning, and then waits for the next word. A second tab does the same.

Press Stop in either tab. The node closes the stream for all readers, and refuses the next word. That is how the \
backend learns that it can stop paying for the model.

Or kill the backend. Nobody writes to the stream any more, so the node closes it after ten seconds. The page keeps \
the words that have arrived, and says that the answer is incomplete.`;

/** @returns {AsyncIterable<import("ai").UIMessageChunk>} */
async function* fixedAnswer() {
  yield { type: "start" };
  yield { type: "text-start", id: "text" };
  for (const delta of fixedText.split(/(?<=\s)/)) {
    yield { type: "text-delta", id: "text", delta };
    await setTimeout(120);
  }
  yield { type: "text-end", id: "text" };
  yield { type: "finish" };
}

/**
 * @param {string} baseURL the address of an OpenAI-compatible API
 * @param {import("ai").UIMessage[]} messages
 * @param {AbortSignal} abortSignal
 */
async function modelAnswer(baseURL, messages, abortSignal) {
  const model = createOpenAICompatible({ name: "model", baseURL, apiKey: MODEL_API_KEY })(
    MODEL_NAME,
  );
  const result = streamText({
    model,
    messages: await convertToModelMessages(messages),
    abortSignal,
  });

  // This stream turns a broken connection to the model into a chunk of the type "error".
  return createUIMessageStream({
    onError,
    execute({ writer }) {
      writer.merge(toUIMessageStream({ stream: result.stream, onError }));
      // The node takes a silent writer for dead, but a model may think for a long time.
      const heartbeat = setInterval(() => writer.write({ type: "data-alive", data: null }), 3000);
      abortSignal.addEventListener("abort", () => clearInterval(heartbeat));
    },
  });
}

/** @param {unknown} error */
function onError(error) {
  console.error(error);
  return "The model has failed. The backend's log has the cause.";
}

/** @param {{writeUrl: string, apiKey: string, messages: import("ai").UIMessage[]}} job */
async function writeAnswer({ writeUrl, apiKey, messages }) {
  const modelRequest = new AbortController();
  try {
    await toDurableStreamResponse({
      source: MODEL_URL
        ? await modelAnswer(MODEL_URL, messages, modelRequest.signal)
        : fixedAnswer(),
      stream: { writeUrl, headers: { Authorization: `Bearer ${apiKey}` }, createIfMissing: false },
      mode: "await",
    });
  } catch (error) {
    // After a reader has stopped the answer, the node refuses the next append with the status 409.
    if (Object(error).status !== 409) console.error(error);
  } finally {
    modelRequest.abort();
  }
}

process.on("message", writeAnswer);
process.on("disconnect", () => process.exit());
process.send?.("ready");
