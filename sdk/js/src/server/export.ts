import { GopushError } from "./errors.js";
import { iterate } from "./iterate.js";
import type { Schemas } from "./schemas.js";
import { type Answer, parseAnswer } from "./transport.js";

/** Yields the lines of an export, and throws if its last line does not arrive. */
export async function* readExport(
  answer: Answer,
  signal?: AbortSignal,
): AsyncGenerator<Schemas["ExportLine"]> {
  const decoder = new TextDecoder();
  let rest = "";
  let cause: unknown;
  try {
    for await (const bytes of iterate(answer.body ?? [], signal)) {
      const texts = decoder.decode(bytes, { stream: true }).split("\n");
      texts[0] = rest + texts[0]!;
      rest = texts.pop()!;
      for (const text of texts) {
        const line = parseAnswer<Schemas["ExportLine"]>({ ...answer, text });
        yield line;
        if (line.type === "end") return;
      }
    }
  } catch (error) {
    if (signal?.aborted || error instanceof GopushError) throw error;
    cause = error;
  }
  throw new GopushError("unavailable", "the response was cut off, so repeat the export", { cause });
}
