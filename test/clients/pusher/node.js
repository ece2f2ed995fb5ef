// Runs scenarios in Node.js, all at the same time. The arguments are the settings as JSON, and the
// names of the scenarios.
import Echo from "laravel-echo";
import Pusher from "pusher-js";
import { run } from "./scenarios.js";

const [settings, ...names] = process.argv.slice(2);
await Promise.all(names.map((name) => run(name, { Pusher, Echo, ...JSON.parse(settings) }).catch((error) => {
  console.log(`scenario ${name}: ${error.message}`);
  process.exitCode = 1;
})));
process.exit();
