import type { components } from "./openapi.js";

type Described = components["schemas"];
type Has<Member extends keyof Described["Pushed"]> = Required<Pick<Described["Pushed"], Member>>;

/** The types of the HTTP API, by their names in its OpenAPI description. */
export type Schemas = Omit<Described, "Pushed"> & {
  /** The answer to a push that is not scheduled. */
  Pushed: Omit<Described["Pushed"], "schedule" | "at"> & Has<"id" | "stored" | "subscribers">;
  /** The answer to a scheduled push. The description has one schema for both answers. */
  Scheduled: Pick<Described["Pushed"], "duplicate"> & Has<"schedule" | "at">;
};
