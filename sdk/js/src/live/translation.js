// A browser that translates a page changes it as a script would, but sets up nothing.

import { isElement, matches } from "./dom.js";

/**
 * Reports whether the browser has translated the page. Chrome marks the page with a class, and Edge
 * marks each translated element.
 */
export const isTranslated = () =>
  !!document.querySelector(":root:is(.translated-ltr, .translated-rtl), [_msttexthash]");

/** The attributes that have texts, and the marks of Edge. */
export const translatedAttributes = /^(title|alt|placeholder|label|lang|_mst.*|_istranslated)$/;

/**
 * Counts the children of an element, without those in which a translation has wrapped its texts.
 * @param {Element} element
 */
export const countOwnChildren = (element) => element.querySelectorAll(":scope > :not(font)").length;

/**
 * Reports whether the nodes that have replaced a rendered text are its translation.
 * @param {Node[]} nodes
 */
export const isTranslation = (nodes) =>
  nodes.every((node) => !isElement(node) || matches(node, "font")) && isTranslated();
