// This file works out what the backend has rendered, from the list of changes that the recorder has
// made. Apps serve their own copies of the recorder, so the format of that list must not change.

import { contains, inertDocument, isElement, matches } from "./dom.js";

/**
 * The changes between two microtask checkpoints. The field isParser means that the document was
 * being parsed, and that no <script> was running.
 * @typedef {{ records: MutationRecord[], isParser: boolean }} Batch
 */

/** Stops the recorder and returns its result, if the page has a recorder. */
export function takeRecording() {
  const stop = Reflect.get(window, "gopushRecording");
  return typeof stop === "function" ? new Recording(stop(), stop) : undefined;
}

/** Recording knows the nodes that the parser has inserted into regions, in their first state. */
export class Recording {
  /** @type {Map<Node, Node[]>} */
  #children = new Map();
  /** @type {Map<Node, MutationRecord[]>} the later changes of attributes and texts, oldest first */
  #changes = new Map();
  /** @type {Node[]} the path from the outermost region to the node that the parser inserted last */
  #path = [];

  /**
   * @param {Batch[]} batches
   * @param {{ isLate?: boolean, isTouched?: boolean }} [facts] - an older recorder lacks them
   */
  constructor(batches, { isLate = false, isTouched = false } = {}) {
    /** An import of the element has failed, so the node may have been down. */
    this.isLate = isLate;
    /** The user has clicked or pressed a key before the element's start. */
    this.isTouched = isTouched;

    const filled = new Set(batches.flatMap(({ records }) => records.map(({ target }) => target)));

    for (const { records, isParser } of batches) {
      for (const record of records) {
        if (record.type !== "childList") this.#noteChange(record, isParser);
        else if (isParser) this.#noteInsertion(record, filled);
      }
    }
  }

  /** @param {Node} node */
  has(node) {
    return this.#children.has(node);
  }

  /**
   * Returns an inert copy of a node as the parser has inserted it.
   * @param {Node} live
   * @param {(copy: Node, live: Node) => void} link - is called for each node of the copy
   */
  restore(live, link) {
    const copy = inertDocument().importNode(live, matches(live, "template"));
    for (const change of this.#changes.get(live)?.toReversed() ?? []) undoChange(copy, change);
    link(copy, live);
    for (const child of this.#children.get(live) ?? []) copy.appendChild(this.restore(child, link));
    return copy;
  }

  /**
   * @param {MutationRecord} record
   * @param {boolean} isParser
   */
  #noteChange(record, isParser) {
    const { target, type } = record;
    // The parser extends its last text when the next part of the response arrives.
    const isExtension = isParser && type === "characterData" && target === this.#path.at(-1);
    if (isExtension || !this.has(target)) return;

    const changes = this.#changes.get(target) ?? [];
    changes.push(record);
    this.#changes.set(target, changes);
  }

  /**
   * Timers and custom elements also run during parsing. Their insertions differ from the parser's,
   * unless they append a text or an empty element exactly where the parser is.
   * @param {MutationRecord} record
   * @param {Set<Node>} filled - the nodes that have changed while they were in the document
   */
  #noteInsertion({ target, addedNodes, removedNodes, nextSibling }, filled) {
    if (removedNodes.length > 0) return;

    for (const node of addedNodes) {
      const depth = this.#path.indexOf(target) + 1;
      // The parser appends, except that it puts the misplaced content of a table before the table.
      const openTable = matches(nextSibling, "table") && nextSibling === this.#path[depth];
      const isInRegion = depth > 0 && (!nextSibling || openTable);
      const hasArrivedEmpty = !node.firstChild || filled.has(node);
      if (this.has(node) || !hasArrivedEmpty) continue;

      if (isInRegion) {
        const siblings = this.#children.get(target) ?? [];
        siblings.splice(openTable ? -1 : siblings.length, 0, node);
        if (openTable) this.#path.push(node);
        else this.#path.splice(depth, Infinity, node);
        this.#children.set(node, []);
      } else if (matches(node, "gopush-live") && !contains(this.#path[0] ?? node, target)) {
        this.#path = [node];
        this.#children.set(node, []);
      }
    }
  }
}

/**
 * Gives a copy the text, or the attribute, that its node had before a change.
 * @param {Node} copy
 * @param {MutationRecord} change
 */
export function undoChange(copy, { attributeName, attributeNamespace, oldValue }) {
  if (!isElement(copy) || attributeName === null) {
    copy.nodeValue = oldValue;
    return;
  }

  const attribute = copy.getAttributeNodeNS(attributeNamespace, attributeName);
  if (oldValue === null) copy.removeAttributeNS(attributeNamespace, attributeName);
  else if (attribute) attribute.value = oldValue;
  // setAttribute refuses names such as "@click". The first refresh then adds the attribute.
  else if (/^[a-z_][\w:.-]*$/i.test(attributeName)) copy.setAttribute(attributeName, oldValue);
}
