// Verifies webhook requests with the library of Standard Webhooks, and prints "valid" or the error
// for each. The standard input is {"secret": SECRET, "requests": [{"headers": {…}, "body": TEXT}]}.
import { readFileSync } from "node:fs";
import { Webhook } from "standardwebhooks";

/** @type {{secret: string, requests: {headers: Record<string, string>, body: string}[]}} */
const input = JSON.parse(readFileSync(0, "utf8"));
const webhook = new Webhook(input.secret);
for (const { headers, body } of input.requests) {
  try {
    webhook.verify(body, headers);
    console.log("valid");
  } catch (error) {
    console.log(String(error));
  }
}
