// SPDX-License-Identifier: Apache-2.0
//
// The commands that talk to a cluster. Each takes its arguments and a Dialogue (client, streams and
// output format), and returns the process exit code. docs/protocol/cli.md documents their output,
// and a test checks it.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>

#include "cli/notation.h"
#include "client/client.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library chose its name.
class App;
}

namespace firn::cli {

inline constexpr int kDone = 0;
inline constexpr int kNotFoundOrMismatch = 1;  // Key not found, or condition failed.
inline constexpr int kInvalidUsage = 2;        // Invalid command line or request.
inline constexpr int kNotAvailable = 3;        // Not applied. Retry later.
inline constexpr int kWasRefused = 4;          // Not applied. The message says why.
inline constexpr int kOutcomeUnknown = 5;      // May or may not have been applied.
inline constexpr int kOtherFailure = 6;

struct Streams {
  std::FILE* in = stdin;
  std::FILE* out = stdout;
  std::FILE* err = stderr;
};

struct Dialogue {
  std::string verb;
  client::Client& client;
  Streams streams;
  client::CallOptions options{};
  Notation notation = Notation::kLiteral;
  bool is_json = false;

  // Prints the error to standard error and returns the exit code.
  int Fail(const client::Failure& failure) const;
  int Fail(const Error& error) const;
  // Writes to standard output.
  void Say(const std::string& text) const;
  // Encode output and decode arguments in the selected notation.
  std::string Text(std::string_view bytes) const { return Write(notation, bytes); }
  Result<std::string> BytesOf(const std::string& text) const { return Read(notation, text); }
};

struct KeyArguments {
  std::string key;
  bool is_raw = false;  // Write the value's bytes and nothing else.
  std::uint64_t stale_ms = 0;
  bool may_be_stale = false;
};
int Get(const Dialogue& dialogue, const KeyArguments& arguments);
int Delete(const Dialogue& dialogue, const KeyArguments& arguments);

struct PutArguments {
  std::string key;
  std::string value;
  bool has_value = false;
  std::string file;  // Used if there is no value. "-" or empty means standard input.
};
int Put(const Dialogue& dialogue, const PutArguments& arguments);

struct CompareArguments {
  std::string key;
  std::string value;  // The new value.
  bool has_value = false;
  bool deletes = false;
  bool if_absent = false;
  std::string if_value;
  bool has_if_value = false;
  std::uint64_t if_revision = 0;
  bool has_if_revision = false;
};
int CompareAndSet(const Dialogue& dialogue, const CompareArguments& arguments);

struct ScanArguments {
  std::string start;
  std::string end;
  std::string prefix;
  std::uint64_t limit = 0;  // 0 means no limit.
  bool is_reverse = false;
  bool keys_only = false;
  std::uint64_t stale_ms = 0;
  bool may_be_stale = false;
};
int Scan(const Dialogue& dialogue, const ScanArguments& arguments);

// Reads one operation per line from `file` or standard input, and applies them in atomic batches of
// up to `operations_max`.
struct BatchArguments {
  std::string file;
  int operations_max = 10'000;
};
int Batch(const Dialogue& dialogue, const BatchArguments& arguments);

int Status(const Dialogue& dialogue);
int Members(const Dialogue& dialogue);
int Transfer(const Dialogue& dialogue, std::uint64_t node);
struct AddMemberArguments {
  std::uint64_t node = 0;
  std::string peer_address;
  std::string client_address;
  std::string directory_id;
};
int AddMember(const Dialogue& dialogue, const AddMemberArguments& arguments);
int Promote(const Dialogue& dialogue, std::uint64_t node, std::uint64_t replaces);
int RemoveMember(const Dialogue& dialogue, std::uint64_t node);

int Levels(const Dialogue& dialogue);
int Stats(const Dialogue& dialogue);
int Flush(const Dialogue& dialogue);
struct CompactArguments {
  unsigned level = 0;
  bool is_all = false;
};
int Compact(const Dialogue& dialogue, const CompactArguments& arguments);

struct BackupArguments {
  std::string file;  // "-": standard output.
  bool may_replace = false;
  bool shows_progress = false;           // Even without a terminal.
  std::chrono::milliseconds timeout{0};  // Per chunk; 0 uses BackupStream's default.
};
int Backup(const Dialogue& dialogue, const BackupArguments& arguments);

// Formats the id as in node logs. As a number, it would overflow some JSON parsers.
std::string ClusterName(std::uint64_t cluster_id);

// The commands' dependencies, which tests replace.
struct ClientProgram {
  Streams streams{};
  std::function<Result<std::unique_ptr<client::Client>>(client::ClientOptions)> connect =
      [](client::ClientOptions options) { return client::Client::Make(std::move(options)); };
};

// Registers all client commands. `program` and `exit_code` must outlive parsing.
void AddClientVerbs(CLI::App& app, const ClientProgram& program, int& exit_code);

}  // namespace firn::cli
