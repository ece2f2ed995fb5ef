// The entry of the bundle, which hands the package to phone.js.

import "./globals.js";
import { connect, GopushError } from "gopush";
import { useInbox } from "gopush/react";

globalThis.app = { connect, GopushError, useInbox };
