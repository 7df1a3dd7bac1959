// SPDX-License-Identifier: Apache-2.0
//
// Entry points and error reporting for the local commands of `firn`. Results go to standard output,
// everything else to standard error. Every command returns the process exit code.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "firn/result.h"

namespace firn::cli {

inline constexpr int kOk = 0;
inline constexpr int kFailed = 1;  // The command failed; standard error says why.
inline constexpr int kUsage = 2;   // Invalid command line.

// Serves the line protocol (docs/protocol/node.md) until end of input or a stop signal. Uses a
// temporary directory if `directory` is empty.
int RunNode(const std::string& directory);

// Verifies every table of a database that is not in use.
int Verify(const std::string& directory);

struct OpenArguments {
  std::string directory;
  bool creates = false;  // Create the database if it is missing.
  bool is_read_only = false;
};
// Runs shell commands from standard input against a database (open_command.cc). Returns kFailed if
// any command failed.
int OpenShell(const OpenArguments& arguments);

// Salvages a corrupt database into a new one, leaving the original unchanged. Returns 3 if data was
// lost.
int Repair(const std::string& from, const std::string& to);

// Migrates a LevelDB database, in place if `to` is empty.
int ImportLevelDB(const std::string& from, const std::string& to);

// Bootstraps a new cluster from a surviving node's data directory after quorum loss. Prompts for
// confirmation unless `is_agreed`.
int Recover(const std::string& from, const std::string& to, bool is_agreed);

struct RestoreArguments {
  std::string file;  // "-": standard input.
  std::string directory;
  bool is_check = false;        // Only verify the backup.
  bool shows_progress = false;  // Even without a terminal.
};
// Creates the first node of a new cluster from a backup.
int Restore(const RestoreArguments& arguments);

// Execs the benchmark program next to this executable. Returns only on failure.
int RunBench(const std::vector<std::string>& arguments);

// Dump one file. They report any corruption and fail.
int InspectWal(const std::string& path);
int InspectTable(const std::string& path);
int InspectManifest(const std::string& path);

// Describes a development CA and the certificates to issue.
struct CertificateRequest {
  std::string directory = "certs";  // Created if missing.
  std::uint64_t nodes = 5;
  std::vector<std::string> hosts;  // Node names and addresses in addition to localhost.
};
// Never overwrites a file.
int MakeDevelopmentCertificates(const CertificateRequest& request);

// Prints the error and a suggested fix to standard error. Returns kFailed.
int Fail(const std::string& what, const Error& error);

// Splits "a/b.wal" into the directory "a" and the name "b.wal".
struct FilePath {
  std::string directory;
  std::string name;
};
FilePath SplitPath(const std::string& path);

}  // namespace firn::cli
