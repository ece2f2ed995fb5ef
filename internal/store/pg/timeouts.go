package pg

// serverTimeoutsSQL lists the settings with which a server, a database or a role can end long work.
// It leaves out those that the server lacks: transaction_timeout needs PostgreSQL 17.
const serverTimeoutsSQL = `unnest(ARRAY['statement_timeout', 'lock_timeout', 'transaction_timeout']) name
	WHERE current_setting(name, true) IS NOT NULL`

// LiftTimeoutsSQL turns the server's timeouts off for the rest of the transaction.
const LiftTimeoutsSQL = "SELECT set_config(name, '0', true) FROM " + serverTimeoutsSQL

const liftSessionTimeoutsSQL = "SELECT set_config(name, '0', false) FROM " + serverTimeoutsSQL
