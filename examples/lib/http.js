// A minimal web server for the examples. A real application uses its own framework instead.

import { once } from "node:events";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/** @typedef {import("node:http").IncomingMessage} Request */
/** @typedef {import("node:http").ServerResponse} Response */
/** @typedef {(request: Request, response: Response) => Promise<unknown>} Route returns the JSON to send */

/** HttpError is an error whose status and message are sent to the browser. */
export class HttpError extends Error {
  /**
   * @param {number} status
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

const maxBodyBytes = 1 << 20;

/**
 * Returns the parsed body of a request, which must be JSON. Pages of other sites cannot send that
 * type without the server's permission.
 * @param {Request} request
 * @returns {Promise<Record<string, unknown>>}
 */
export async function readJSON(request) {
  if (!request.headers["content-type"]?.startsWith("application/json")) {
    throw new HttpError(415, "Send JSON.");
  }
  let body = "";
  for await (const chunk of request.setEncoding("utf8")) {
    body += chunk;
    if (body.length > maxBodyBytes) {
      throw new HttpError(413, "The request is too large.");
    }
  }
  try {
    return Object(JSON.parse(body));
  } catch {
    throw new HttpError(400, "The request is not valid JSON.");
  }
}

/** @type {Record<string, string>} */
const contentTypes = {
  ".html": "text/html",
  ".css": "text/css",
  ".js": "text/javascript",
  ".jsx": "text/javascript",
  ".svg": "image/svg+xml",
};

/**
 * Returns a script or a stylesheet together with everything that it imports.
 * @param {URL} file
 */
async function bundle(file) {
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(file)],
    bundle: true,
    format: "esm",
    define: { "process.env.NODE_ENV": '"production"' }, // React's development build is much slower.
    write: false,
  });
  return outputFiles[0].contents;
}

/**
 * Sends a file of the given directory.
 * @param {URL} directory
 * @param {string} path
 * @param {Response} response
 */
async function sendFile(directory, path, response) {
  const name = path === "/" ? "index.html" : /^\/([a-z-]+\.[a-z]+)$/.exec(path)?.[1];
  if (!name || !existsSync(new URL(name, directory))) {
    throw new HttpError(404, "There is no such page.");
  }
  const content = await (/\.(jsx?|css)$/.test(name) ? bundle : readFile)(new URL(name, directory));
  response
    .writeHead(200, { "Content-Type": `${contentTypes[extname(name)]}; charset=utf-8` })
    .end(content);
}

/**
 * Serves the files of a directory, and routes such as "GET /api/token". It listens on loopback, on
 * the port that the variable PORT names, or 3000.
 * @param {URL} directory
 * @param {Record<string, Route>} routes
 * @returns {Promise<number>} the port
 */
export async function serve(directory, routes) {
  const server = createServer(async (request, response) => {
    /** @type {(status: number, body: unknown) => unknown} */
    const send = (status, body) =>
      response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
    const path = (request.url ?? "/").split("?")[0];
    const route = routes[`${request.method} ${path}`];
    try {
      await (route
        ? route(request, response).then((body) => send(200, body ?? {}))
        : sendFile(directory, path, response));
    } catch (error) {
      if (error instanceof HttpError) {
        send(error.status, { error: error.message });
      } else {
        console.error(error);
        send(500, { error: "Something went wrong. Please try again." });
      }
    }
  });
  await once(server.listen(Number(process.env.PORT ?? 3000), "127.0.0.1"), "listening");
  return /** @type {import("node:net").AddressInfo} */ (server.address()).port;
}
