// Keeps the texts that a user has sent until it is known what has become of them.

import { sleep } from "./page.js";

/**
 * @typedef {object} Post
 * @property {string} nonce is random, and tells a repeated post from a new one with the same text
 * @property {string} text
 * @property {"pending" | "sent" | "refused"} state
 * @property {import("gopush").GopushError} [error] why it was refused
 */

export class Outbox {
  /** @type {Post[]} oldest first */
  posts = [];
  #lastDelivery = Promise.resolve();
  #publish;

  /**
   * @param {(data: {nonce: string, text: string}) => Promise<void>} publish is repeated after a
   * temporary error. The failed call may have worked, so the nonce must prevent a duplicate.
   */
  constructor(publish) {
    this.#publish = publish;
    addEventListener("beforeunload", (event) => {
      if (this.posts.some(({ state }) => state === "pending")) event.preventDefault();
    });
  }

  /**
   * Adds a post, and sends it after the earlier ones. It returns the post when that is no longer
   * pending. The post stays in `posts` until it is removed.
   * @param {string} text
   */
  async send(text) {
    /** @type {Post} */
    const post = { nonce: Math.random().toString(36).slice(2), text, state: "pending" };
    this.posts.push(post);
    this.#lastDelivery = this.#lastDelivery.then(() => this.#deliver(post));
    await this.#lastDelivery;
    return post;
  }

  /** @param {(post: Post) => boolean} matches */
  remove(matches) {
    this.posts = this.posts.filter((post) => !matches(post));
  }

  /** @param {Post} post */
  async #deliver(post) {
    while (post.state === "pending") {
      try {
        await this.#publish({ nonce: post.nonce, text: post.text });
        post.state = "sent";
      } catch (cause) {
        const error = /** @type {import("gopush").GopushError} */ (cause);
        // The code "closed" means that the user has just signed in, or has gone offline.
        if (error.temporary || error.code === "closed") await sleep(1000 + 1000 * Math.random());
        else Object.assign(post, { state: "refused", error });
      }
    }
  }
}
