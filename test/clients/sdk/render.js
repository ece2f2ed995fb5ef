// This program prints the HTML of the app, as a server renders it. It fails if the client connects.

import { connect } from "gopush";
import { renderToString } from "react-dom/server";
import { app } from "./hooks.js";

const token = () => process.exit(1);
console.log(renderToString(app(connect({ url: "/push", token, device: true }))));
