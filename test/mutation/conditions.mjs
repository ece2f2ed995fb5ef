// @ts-check
// This script prints the conditions of the JavaScript files in its arguments, as JSON. It chooses
// them as conditions.go does for Go. The offsets count bytes.
import { readFileSync } from "node:fs";
import ts from "../../tools/js/node_modules/typescript/lib/typescript.js";

/**
 * Returns the node without the parentheses around it.
 * @param {ts.Node} node
 * @returns {ts.Node}
 */
function unwrap(node) {
  return ts.isParenthesizedExpression(node) ? unwrap(node.expression) : node;
}

/**
 * Reports whether the node joins two operands with && or ||.
 * @param {ts.Node} node
 * @returns {node is ts.BinaryExpression}
 */
function isCompound(node) {
  return ts.isBinaryExpression(node) && ["&&", "||"].includes(node.operatorToken.getText());
}

/** @type {object[]} */
const conditions = [];
for (const name of process.argv.slice(2)) {
  const file = ts.createSourceFile(name, readFileSync(name, "utf8"), ts.ScriptTarget.Latest, true);

  /** @type {(node: ts.Node, neutral: boolean) => void} */
  const add = (node, neutral) => {
    if (isCompound(unwrap(node))) return;
    const { line, character } = file.getLineAndCharacterOfPosition(node.getStart());
    const [start, end] = [node.getStart(), node.getEnd()].map((index) => Buffer.byteLength(file.text.slice(0, index)));
    conditions.push({ place: `${name}:${line + 1}:${character + 1}`, text: node.getText().replace(/\s+/g, " "), neutral, start, end });
  };

  /** @type {(node: ts.Node) => void} */
  const visit = (node) => {
    if (ts.isIfStatement(node)) add(node.expression, false);
    if (ts.isConditionalExpression(node)) add(node.condition, false);
    if (isCompound(node)) for (const operand of [node.left, node.right]) add(operand, node.operatorToken.getText() === "&&");
    ts.forEachChild(node, visit);
  };
  visit(file);
}
console.log(JSON.stringify(conditions));
