// The buttons that add the crowd and kill the node. A real app has none of this.

const crowd = /** @type {HTMLButtonElement} */ (document.querySelector("#crowd"));
const node = /** @type {HTMLButtonElement} */ (document.querySelector("#node"));

async function control(action = "") {
  const body = new URLSearchParams({ action });
  const response = await fetch("/demo", { method: "POST", body }).catch(() => null);
  if (!response?.ok) return; // The labels stay, so the user can press again.
  const { hasCrowd, isNodeRunning } = await response.json();
  crowd.value = hasCrowd ? "remove-crowd" : "add-crowd";
  crowd.textContent = hasCrowd ? "Remove the crowd" : "Add a crowd";
  node.value = isNodeRunning ? "kill-node" : "start-node";
  node.textContent = isNodeRunning ? "Kill the node" : "Start the node";
}

for (const button of [crowd, node]) button.onclick = () => control(button.value);
addEventListener("focus", () => control()); // Another tab may have pressed a button.
await control();
