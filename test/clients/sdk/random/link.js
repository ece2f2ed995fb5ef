import { once } from "node:events";
import { connect, createServer } from "node:net";

/** A Link is a TCP proxy between one browser and the node. */
export class Link {
  /** The URL of the node. Without it, the link resets new connections. */
  target;
  /** Whether new connections are dead from their start. */
  isDead = false;
  #pairs = new Set();

  async listen() {
    const server = createServer((near) => this.#accept(near));
    await once(server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${server.address().port}`;
  }

  /** Reports whether the connection from the given port of the browser has died. */
  hasDied(port) {
    return [...this.#pairs].some(({ near, isDead }) => isDead && near.remotePort === port);
  }

  /** Ends all connections, and tells only the node. */
  kill() {
    for (const pair of this.#pairs) {
      pair.isDead = true;
      pair.far.destroy();
    }
  }

  reset() {
    this.#pairs.forEach(({ near }) => near.resetAndDestroy());
  }

  #accept(near) {
    near.on("error", () => {});
    if (!this.target) return near.resetAndDestroy();
    const { hostname, port } = new URL(this.target);
    const far = connect(port, hostname).on("error", () => {});
    const pair = { near, far, isDead: this.isDead };
    this.#pairs.add(pair);
    far.on("data", (data) => pair.isDead || near.write(data)).on("close", () => pair.isDead || near.destroySoon());
    near.on("data", (data) => pair.isDead || far.write(data)).on("close", () => {
      this.#pairs.delete(pair);
      far.destroy();
    });
  }
}
