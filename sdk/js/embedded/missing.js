// A node serves this file at /gopush.js if its build lacks the bell.

console.error(
  "gopush: this node was built without the current <gopush-inbox>. In the folder of gopush's " +
    'source, run "make sdk build", which needs Node.js. Then install and restart the node.',
);

// Without these names, a module that imports one would fail before the message is logged.
export let connect, defaultTexts, GopushError, GopushInboxElement;
