// What a test can ask of the stores of this process.
#ifndef COMMANDS_H_
#define COMMANDS_H_

#include <string>
#include <vector>

using Words = std::vector<std::string>;

// The first word is the command. The answer begins with "ok", or is the error's
// text.
std::string run_command(const Words& words);

// Those that begin with "database", for the one RocksDbStore of this process. One at a time.
std::string run_database_command(const Words& words);

// Ends calls that still wait.
void close_stores();
// Words: which of the next syncs, from 1; "exit" or "error".
std::string fail_sync(const Words& words);
// Makes syncs wait, and prints each path that does. Words: a pattern of paths, or none to end it.
std::string hang_syncs(const Words& words);

#endif  // COMMANDS_H_
