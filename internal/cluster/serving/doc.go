// Package serving decides whether a process with a shared store may serve clients, and lists the
// other processes that may.
//
// A request that ends a client's access must reach every process that has clients. A process that
// is frozen or cut off cannot be reached, and cannot be waited for for ever. So each process serves
// clients only while it holds a lease, and the others stop counting on it only after that lease
// must have ended. The registry cannot do this job: it omits processes that drain or stand by, and
// nodes without a cluster.
//
//	every second ─> read the records ─> drop the silent ones ─> write the own record ─> extend
//	                 └─ no answer ─> ask the others how long they will still wait ────> extend
//
// # Records
//
// Each process writes a record with a counter to the store. A process drops the record of another
// one when it has seen the counter stand still for that record's timeout. Only the time between
// successful reads counts, so neither an outage of the store nor a loss of its data drops a record.
// No clocks are compared.
//
// # The lease
//
// The lease ends one timeout after the start of the last successful write, by the monotonic clock.
// A lease that has ended is never extended. The process must close its clients' connections and
// learn what it has missed, and then begins a new lease with a new record.
//
// A process that cannot reach the store asks the other processes how long they will keep its
// record. If they have lost the store too, they answer with the whole timeout, and so all processes
// keep their clients for as long as the outage lasts.
//
// A machine may fail together with the store, so the answers of a majority are enough. In return, a
// process asks the others before it drops a record. It keeps the record for up to ten more minutes
// while a majority extends the lease or cannot be asked. A process without a cluster cannot ask
// anybody, so it extends its own lease, and the others wait those ten minutes for it. A process that
// finds its own record dropped ends its lease at once.
//
// A container platform may kill the old process at the end of a deploy, or the new one if the
// deploy fails. So while both run, which is called an overlap, each yields: it promises in its record
// not to extend its own lease while it cannot reach the store. The other then waits for it only until
// its timeout, and not for ten more minutes.
package serving
