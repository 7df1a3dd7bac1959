// SPDX-License-Identifier: Apache-2.0
//
// Entry points and error reporting for the local commands of `firn`. Results go to standard output,
// everything else to standard error. Every command returns the process exit code.
#pragma once

#include <string>

#include "firn/result.h"

namespace firn::cli {

inline constexpr int kOk = 0;
inline constexpr int kFailed = 1;  // The command failed; standard error says why.
inline constexpr int kUsage = 2;   // Invalid command line.

class Command;

// Each adds subcommands to the program. client_command.h has those that talk to a cluster.
void AddServerCommands(const Command& firn);  // serve, config show
void AddOpenCommand(const Command& firn);
void AddImportCommand(const Command& firn);
void AddRecoverCommand(const Command& firn);
void AddRestoreCommand(const Command& firn);
void AddCertCommand(const Command& firn);
void AddEtcdCommands(const Command& firn);
void AddDemoCommand(const Command& firn);

// Verifies every table of a database that is not in use.
int Verify(const std::string& directory);

// Salvages a corrupt database into a new one, leaving the original unchanged. Returns 3 if data was
// lost.
int Repair(const std::string& from, const std::string& to);

// Dump one file. They report any corruption and fail.
int InspectWal(const std::string& path);
int InspectTable(const std::string& path);
int InspectManifest(const std::string& path);

// Prints the error and a suggested fix to standard error. Returns kFailed.
int Fail(const std::string& what, const Error& error);

// Splits "a/b.wal" into the directory "a" and the name "b.wal".
struct FilePath {
  std::string directory;
  std::string name;
};
FilePath SplitPath(const std::string& path);

}  // namespace firn::cli
