import type { components } from "./openapi.js";

/** The types of the HTTP API, by their names in its OpenAPI description. */
export type Schemas = components["schemas"];
