// SPDX-License-Identifier: Apache-2.0
//
// The verbs of the program `firn`, one file for each. Results go to standard output, everything
// else to standard error. Every verb returns the exit code of the process.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "firn/result.h"

namespace firn::cli {

inline constexpr int kOk = 0;
inline constexpr int kFailed = 1;  // The work could not be done; standard error says why.
inline constexpr int kUsage = 2;   // The command line makes no sense.

// Speaks the line protocol (docs/protocol/node.md) until the input ends or a signal says so.
// Without a directory, in a temporary one.
int RunNode(const std::string& directory);

// Reads and checks every table of a database that nobody has open.
int Verify(const std::string& directory);

struct OpenArguments {
  std::string directory;
  bool creates = false;  // Where there is no database.
  bool is_read_only = false;
};
// Does what the lines of standard input say with a database (open_command.cc). Returns kFailed if
// one failed.
int OpenShell(const OpenArguments& arguments);

// Makes a new database of all that can be read of a damaged one, which it leaves as it is. Returns
// 3 when something is lost.
int Repair(const std::string& from, const std::string& to);

// Makes a database of one of LevelDB. Without `to` in its place.
int ImportLevelDB(const std::string& from, const std::string& to);

// Makes the start of a new cluster of the data directory of a node whose cluster has lost its
// majority. Asks on the terminal, unless `is_agreed`.
int Recover(const std::string& from, const std::string& to, bool is_agreed);

struct RestoreArguments {
  std::string file;  // "-": standard input.
  std::string directory;
  bool is_check = false;        // Reads and checks the backup, and makes nothing.
  bool shows_progress = false;  // Also where there is no terminal.
};
// Makes the first node of a new cluster of a backup.
int Restore(const RestoreArguments& arguments);

// Becomes the benchmark program, which stands beside this one, and hands it the arguments. Returns
// only when there is none.
int RunBench(const std::vector<std::string>& arguments);

// Print what is in one file. Damage is described and makes them fail.
int InspectWal(const std::string& path);
int InspectTable(const std::string& path);
int InspectManifest(const std::string& path);

// An authority for development, and certificates that it signs.
struct CertificateRequest {
  std::string directory = "certs";  // Made if it is not there.
  std::uint64_t nodes = 5;
  std::vector<std::string> hosts;  // Names and addresses of nodes besides this machine's own.
};
// Overwrites nothing.
int MakeDevelopmentCertificates(const CertificateRequest& request);

// Says so on standard error, with what the user can do about it. Returns kFailed.
int Fail(const std::string& what, const Error& error);

// "a/b.wal" as the directory "a" and the name "b.wal".
struct FilePath {
  std::string directory;
  std::string name;
};
FilePath SplitPath(const std::string& path);

}  // namespace firn::cli
