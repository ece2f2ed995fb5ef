// Runs the conformance suite of Durable Streams against the admin listener at STREAMS_URL. The
// suite's optional tests of subscriptions stay off.
import { runConformanceTests } from "@durable-streams/server-conformance-tests";

runConformanceTests({ baseUrl: process.env.STREAMS_URL });
