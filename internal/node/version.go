package node

// Version is the version of gopush. The command, the metrics, the console and the packages all
// report this value. CHANGELOG.md has an entry for it.
const Version = "0.15.0"
