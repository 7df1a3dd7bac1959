// SPDX-License-Identifier: Apache-2.0
//
// Support for the commands that talk to a cluster: common flags, connecting, output and exit codes.
// testdata/client_output.golden holds their output.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/json_output.h"
#include "cli/common/notation.h"
#include "client/client.h"

namespace firn::client {
struct ClusterUrl;
}  // namespace firn::client

namespace firn::cli {

struct Streams {
  std::FILE* in = stdin;
  std::FILE* out = stdout;
  std::FILE* err = stderr;
};

// The commands' dependencies, which tests replace.
struct ClientEnvironment {
  Streams streams{};
  std::function<Result<std::unique_ptr<client::Client>>(client::ClientOptions)> connect =
      [](const client::ClientOptions& options) { return client::Client::Make(options); };
};

// An exit code, or an error to report. FIRN_TRY propagates both kinds of error.
using Outcome = std::variant<int, Error, client::Failure>;

// The connection and output settings of a running command.
struct ClientContext {
  template <typename Request>
  auto Call(const Request& request) const {
    return client->Call(request, options);
  }

  // Whether --timeout or the URL has set a deadline.
  bool has_timeout() const { return options.timeout.count() > 0; }

  // Prints the error, if any, and returns the exit code.
  int Report(const Outcome& outcome) const;
  // Writes a line to standard error.
  void Warn(const std::string& text) const;
  // Writes to standard output.
  void Print(const std::string& text) const;
  // Returns `json` with --json and `text` otherwise.
  std::string FormatResult(const JsonObject& json, const std::string& text) const {
    return is_json ? JsonLine(json) : text;
  }
  // Prints that, and returns kOk.
  int PrintResult(const JsonObject& json, const std::string& text) const;
  // Encode output and decode arguments in the selected notation.
  std::string Encode(std::string_view bytes) const { return Write(notation, bytes); }
  Result<std::string> Decode(const std::string& text) const { return Read(notation, text); }

  std::string command;
  Streams streams;
  std::unique_ptr<client::Client> client{};  // Null if the command works on a directory.
  client::ClientOptions client_options{};
  client::CallOptions options{};
  Notation notation = Notation::kLiteral;
  bool is_json = false;
  std::string url_keyspace{};  // Commands about the whole cluster ignore it.
  // The user has named only an address of etcd's API. `client` may then lead to an unrelated node,
  // which must neither explain a failure nor receive the token.
  bool names_only_etcd = false;
};

// The program that client commands are added to. `environment` must outlive parsing.
struct ClientRoot {
  const Command& firn;
  const ClientEnvironment& environment;
};

// The flags that say how to reach a cluster, through either API. A flag overrides the same setting
// in a URL, and a URL overrides the environment's.
class ConnectionFlags {
 public:
  // The command must own this object. Without this call, only a URL and the environment count.
  void Declare(const Command& command);
  // Whether a flag or the environment names a node.
  static bool HasEndpoints(const Command& command);
  // Makes `url` the value of --endpoints.
  void UseUrl(std::string url) { endpoints_ = std::move(url); }
  // Sets the context's client and options.
  Result<void> Connect(const ClientEnvironment& environment, ClientContext& context) const;

 private:
  Result<client::ClusterUrl> ReadAddress(bool has_tls) const;
  Result<void> SetTimeouts(const client::ClusterUrl& url, ClientContext& context) const;

  std::optional<std::string> endpoints_;
  std::string node_;
  std::optional<double> timeout_seconds_;
  bool has_tls_ = false;
  std::optional<std::string> ca_file_;
  std::optional<std::string> certificate_file_;
  std::optional<std::string> key_file_;
  std::optional<std::string> token_;
};

// A subcommand with the common flags.
class ClientCommand : public Command {
 public:
  ClientCommand(const ClientRoot& root, const std::string& name, const std::string& summary,
                const std::string& examples);

  // Sets the action, which runs once the client has been created.
  void Run(std::function<Outcome(const ClientContext&)> action) const;

  // For a command without keys or values. It accepts the flags for their notation, but its help
  // leaves them out.
  void DescribeNoKeys() const;

  // Makes --data, which the command has bound to `directory`, a location. With a path, the action
  // gets no client. A cluster's URL counts as --endpoints, and the action sees no --data.
  void UseDataAsLocation(std::string& directory) const;
  bool has_url_as_data() const;  // For the command's action.

  // For a command that has --etcd-endpoint. With that flag, it needs no other address while
  // `condition` holds.
  void LetEtcdEndpointSuffice(std::function<bool()> condition = [] { return true; }) const;

 private:
  struct Flags;

  Outcome ConnectAndRun(const std::function<Outcome(const ClientContext&)>& action,
                        ClientContext& context) const;

  const ClientEnvironment& environment_;
  Flags& flags_;
};

// Formats the id as in node logs. As a number, it would overflow some JSON parsers.
std::string ClusterName(std::uint64_t cluster_id);

std::string NodeName(std::uint64_t id);

// Prints the result of a write. Returns kOk.
int PrintRevision(const ClientContext& context, std::uint64_t revision);

inline constexpr const char* kStaleHelp =
    "Allow data up to this many milliseconds old (0: any age)";

// Timeout for the status of each node after the first, so that dead nodes do not hold up a table.
inline constexpr std::chrono::milliseconds kStatusTimeout{1'000};

}  // namespace firn::cli
