// Each rendering has new CSRF tokens, often one in each row of a list. This file takes their values
// out of the markup, so that rows whose data has not changed are equal and cost a morph no time.

export const csrfFields =
  "input[type=hidden]:is([name*=csrf i], [name*=xsrf i], [name*=token i], [name*=nonce i])";
export const tokenName = /csrf|xsrf|token|nonce/;

/** @type {WeakMap<Element, string>} */
const csrfValues = new WeakMap();

/**
 * Empties the tokens of a rendering, and reports whether it has any.
 * @param {Element} root
 */
export function setTokensAside(root) {
  const fields = [...root.querySelectorAll(csrfFields), ...(isToken(root) ? [root] : [])];
  for (const field of fields) {
    const value = field.getAttribute("value");
    if (!value) continue;
    csrfValues.set(field, value);
    field.setAttribute("value", "");
  }
  return fields.length > 0;
}

/** @type {(element: Element) => boolean} */
export const isToken = (element) => element.localName === "input" && element.matches(csrfFields);

/** @type {(field: Element) => string} */
export const tokenOf = (field) => csrfValues.get(field) ?? "";

/**
 * Gives a field of the page and its base the token of a rendered field.
 * @param {Element} live
 * @param {Element} base
 * @param {Element} next
 */
export function copyToken(live, base, next) {
  csrfValues.set(base, tokenOf(next));
  if (next.hasAttribute("value")) live.setAttribute("value", tokenOf(next));
}
