// Decrypts the body of a Web Push request with the library http_ece, and prints it. The arguments
// are the browser's private key, its authentication secret and the body, all in base64.
import { createECDH } from "node:crypto";
import { createRequire } from "node:module";

/** @type {{decrypt: (body: Buffer, params: object) => Buffer}} */
const ece = createRequire(import.meta.url)("http_ece"); // The library has no type declarations.

const [key = "", authSecret = "", body = ""] = process.argv.slice(2);
const privateKey = createECDH("prime256v1");
privateKey.setPrivateKey(key, "base64");
const params = { version: "aes128gcm", privateKey, authSecret: Buffer.from(authSecret, "base64") };
process.stdout.write(ece.decrypt(Buffer.from(body, "base64"), params));
