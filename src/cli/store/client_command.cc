// SPDX-License-Identifier: Apache-2.0
#include "cli/store/client_command.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/saved_text.h"
#include "base/text/hex.h"
#include "base/write_id.h"
#include "cli/common/input.h"
#include "cli/common/json_output.h"
#include "cli/store/cluster_address.h"
#include "cli/store/member_status.h"
#include "client/database/discovery.h"
#include "client/database/login.h"
#include "db/directory/location.h"
#include "net/tls/pem_pair.h"

namespace firn::cli {

namespace {

using client::FailureKind;

constexpr const char* kNotationHelp = R"(
Keys and values are taken literally. In lines of output, \\ is a backslash and \xNN is any byte.
--escaped accepts these escapes in arguments too; --hex and --base64 apply to arguments and output.
Put -- before a key or value that looks like an option.
)";

constexpr const char* kExitCodeHelp = R"(
Exit codes: 0 success, 1 key not found or condition failed, 2 usage error, 3 unavailable (not
applied), 4 refused (not applied), 5 outcome unknown, 6 other failure.)";

// Without --timeout, fail fast if no node is reachable. This is still enough for a node restart.
constexpr std::chrono::milliseconds kAbsenceTimeout{1'000};

std::pair<int, const char*> ExitCodeAndAdvice(FailureKind kind) {
  switch (kind) {
    case FailureKind::kInvalid: return {kUsage, "correct the command and retry"};
    case FailureKind::kRefused: return {kRefused, "resolve the problem above and retry"};
    case FailureKind::kUnavailable:
      return {kUnavailable, "not applied; check --endpoints and that the nodes are running"};
    case FailureKind::kUnknownOutcome:
      return {kOutcomeUnknown, "the request may have been applied; check before retrying"};
    case FailureKind::kScanExpired: return {kOtherFailure, "restart the scan"};
    case FailureKind::kServer: return {kOtherFailure, "check the node's log"};
    case FailureKind::kConflict: return {kRefused, "not applied; retry the command"};
    case FailureKind::kNoKeyspace: return {kUsage, "see 'firn keyspace list'"};
    case FailureKind::kClosed: break;
  }
  return {kOtherFailure, "retry the command"};
}

// Timeout for asking a node whether it knows a leader.
constexpr std::chrono::milliseconds kLeaderTimeout{500};

// What a node's status adds to the error of a call that it could not serve.
enum class Outage : std::uint8_t {
  kUnexplained,  // No node answers, or it is the wrong one.
  kNotAMember,   // The node waits for its cluster.
  kNoLeader,     // Nodes hold a call until it times out, so its error does not show this cause.
  kEtcdAddress,  // The user has named only an address of etcd's API, so no node is asked.
  kNodesRun,     // The endpoints are right, and the cluster has a problem.
};

Outage ExplainOutage(const ClientContext& context, const client::Failure& failure) {
  const bool is_outsider = failure.cause == rpc::Cause::kNotAMember;
  if (failure.cause == rpc::Cause::kOtherCluster || (context.command == "status" && !is_outsider)) {
    return Outage::kUnexplained;
  }
  if (failure.cause == rpc::Cause::kNoSpace) {
    return Outage::kNodesRun;
  }
  if (context.names_only_etcd) {
    return Outage::kEtcdAddress;
  }
  const client::Reply<v1::GetStatusResponse> status = context.client->Call(
      v1::GetStatusRequest(), {.timeout = kLeaderTimeout, .endpoint = context.options.endpoint});
  if (!status) {
    return Outage::kUnexplained;
  }
  if (AwaitsCluster(*status)) {
    return Outage::kNotAMember;
  }
  return status->leader_id() == 0 ? Outage::kNoLeader : Outage::kNodesRun;
}

// Replaces the advice for kUnavailable, if the nodes are known to run.
const char* AdviceInOutage(Outage outage, const char* otherwise) {
  switch (outage) {
    case Outage::kNotAMember:
      return "this node runs, but is not a member yet; retry once it has joined its cluster";
    case Outage::kEtcdAddress:
      return "not applied; check --etcd-endpoint and that the nodes are running";
    case Outage::kNodesRun:
      return "not applied; 'firn status' lists the cluster's problems, and what to do";
    case Outage::kUnexplained:
    case Outage::kNoLeader: break;
  }
  return otherwise;
}

// The failure names one write, but a command may have had others in flight.
std::string UnknownWriteIdsOf(client::Client& client, const client::Failure& failure) {
  const std::string_view named = FindWriteId(failure.context);
  std::string ids(named);
  for (const WriteId& id : client.UnsettledWrites()) {
    if (const std::string text = FormatWriteId(id); text != named) {
      ids += (ids.empty() ? "" : " ") + text;
    }
  }
  return ids;
}

// A node of an earlier release lacks some methods too, but never GetStatus.
bool IsEtcdPort(const ClientContext& context, const client::Failure& failure) {
  if (failure.cause != rpc::Cause::kUnknownMethod || context.names_only_etcd) {
    return false;
  }
  const auto status = context.client->Call(v1::GetStatusRequest(), context.options);
  return !status && status.error().cause == rpc::Cause::kUnknownMethod;
}

std::string EnvironmentValue(const char* variable) {
  std::string value;
  DefaultFromEnvironment(variable, value);
  return value;
}

std::string ChooseSetting(const std::optional<std::string>& flag, const std::string& of_url,
                          const char* variable) {
  return flag.value_or(of_url.empty() ? EnvironmentValue(variable) : of_url);
}

constexpr std::array kPemFields = {&client::TlsOptions::authorities,
                                   &client::TlsOptions::certificate, &client::TlsOptions::key};

Result<std::string> ReadPem(const std::string& path, std::FILE* in) {
  FIRN_TRY_ASSIGN(const std::string saved, ReadInput(path, in));
  FIRN_TRY_ASSIGN(std::string pem, DecodeSavedText(saved, path));
  if (!pem.contains("-----BEGIN ")) {
    return Error{ErrorCode::kInvalidArgument, path + " is not a PEM file"};
  }
  return pem;
}

// Replaces each path with the file's contents.
Result<client::TlsOptions> LoadTlsFiles(const client::TlsOptions& paths, std::FILE* in) {
  client::TlsOptions tls = paths;
  for (const auto field : kPemFields) {
    if (!(paths.*field).empty()) {
      FIRN_TRY_ASSIGN(tls.*field, ReadPem(paths.*field, in));
    }
  }
  if (!tls.certificate.empty() && !tls.key.empty() &&
      !net::KeyMatchesCertificate({.certificate = tls.certificate, .key = tls.key})) {
    return Error{ErrorCode::kInvalidArgument,
                 "key " + paths.key + " does not match certificate " + paths.certificate};
  }
  return tls;
}

// Standard input and pipes can be read only once, so they keep their first contents.
std::function<Result<client::TlsOptions>()> TlsReloaderOf(client::TlsOptions paths,
                                                          const client::TlsOptions& first) {
  for (const auto field : kPemFields) {
    if (std::error_code error;
        paths.*field == "-" || !std::filesystem::is_regular_file(paths.*field, error)) {
      (paths.*field).clear();
    }
  }
  return [paths, first]() -> Result<client::TlsOptions> {
    client::TlsOptions tls = first;
    for (const auto field : kPemFields) {
      if (!(paths.*field).empty()) {
        FIRN_TRY_ASSIGN(tls.*field, ReadPem(paths.*field, nullptr));
      }
    }
    return tls;
  };
}

}  // namespace

int ClientContext::Report(const Outcome& outcome) const {
  if (const int* exit_code = std::get_if<int>(&outcome)) {
    return *exit_code;
  }
  if (const Error* error = std::get_if<Error>(&outcome)) {
    Warn(error->Describe());
    return error->code == ErrorCode::kInvalidArgument ? kUsage : kOtherFailure;
  }
  const auto& failure = std::get<client::Failure>(outcome);
  const auto [exit_code, advice] = ExitCodeAndAdvice(failure.kind);
  if (client == nullptr) {  // The advice is about nodes.
    Warn(failure.context);
    return exit_code;
  }
  Warn(failure.Describe());
  if (IsEtcdPort(*this, failure)) {
    Warn(
        "this address serves etcd's API, not firn.v1: pass --etcd for etcd's keys, or name a "
        "node's --listen address (port 7101 by default)");
    return exit_code;
  }
  const Outage outage = exit_code == kUnavailable || exit_code == kOutcomeUnknown
                            ? ExplainOutage(*this, failure)
                            : Outage::kUnexplained;
  if (outage == Outage::kNoLeader) {
    Warn("no leader is known; an election needs a quorum, see 'firn status' for the live nodes");
  }
  Warn(exit_code == kUnavailable ? AdviceInOutage(outage, advice) : advice);
  if (const std::string ids = UnknownWriteIdsOf(*client, failure); !ids.empty()) {
    Warn("a read can miss a write that is applied later, so check with 'firn settle " + ids + "'");
  }
  return exit_code;
}

void ClientContext::Warn(const std::string& text) const {
  std::fprintf(streams.err, "firn %s: %s\n", command.c_str(), EscapeMessage(text).c_str());
}

void ClientContext::Print(const std::string& text) const {
  std::fwrite(text.data(), 1, text.size(), streams.out);
}

int ClientContext::PrintResult(const JsonObject& json, const std::string& text) const {
  Print(FormatResult(json, text));
  return kOk;
}

// The help shows no value of the environment, which may hold a password.
void ConnectionFlags::Declare(const Command& command) {
  command.Bind(
      "--endpoints", endpoints_,
      "A cluster's URL, or comma-separated host:port of any nodes (env: FIRN_ENDPOINTS) [" +
          client::ClientOptions().endpoints.front() + "]");
  command.Bind("--node", node_, "Send requests only to this node (host:port or URL)");
  command
      .Bind("--timeout", timeout_seconds_,
            "Timeout in seconds, including retries [10, or 1 if no node is reachable]")
      .Duration();
  command.Bind("--tls", has_tls_, "Use TLS with the system's trust store");
  command.Bind("--tls-ca", ca_file_, "Use TLS with this CA bundle (PEM) (env: FIRN_CLIENT_TLS_CA)");
  command.Bind("--tls-cert", certificate_file_,
               "Client certificate file (PEM) (env: FIRN_CLIENT_TLS_CERT)");
  command.Bind("--tls-key", key_file_, "Client private key file (PEM) (env: FIRN_CLIENT_TLS_KEY)");
  command.Bind("--token", token_, "Auth token from 'firn etcd token' (env: FIRN_CLIENT_TOKEN)");
}

bool ConnectionFlags::HasEndpoints(const Command& command) {
  return !EnvironmentValue("FIRN_ENDPOINTS").empty() || command.Has("--endpoints") ||
         command.Has("--node");
}

// A plain --node selects a member of the URL's cluster, so the URL's other settings still apply.
Result<client::ClusterUrl> ConnectionFlags::ReadAddress(bool has_tls) const {
  std::string endpoints = client::ClientOptions().endpoints.front();
  DefaultFromEnvironment("FIRN_ENDPOINTS", endpoints);
  endpoints = endpoints_.value_or(endpoints);
  if (node_.empty()) {
    return ReadClusterAddress(endpoints, has_tls);
  }
  client::ClusterUrl cluster;
  if (!IsClusterUrlValue(node_) && IsClusterUrlValue(endpoints)) {
    FIRN_TRY_ASSIGN(cluster, ReadClusterAddress(endpoints, has_tls));
  }
  FIRN_TRY_ASSIGN(client::ClusterUrl node, ReadClusterAddress(node_, has_tls || cluster.has_tls));
  if (node.endpoints.size() > 1) {
    return Error{ErrorCode::kInvalidArgument,
                 "--node names one node: pass several addresses as --endpoints"};
  }
  cluster.endpoints = node.endpoints;
  return IsClusterUrlValue(node_) ? node : cluster;
}

Result<void> ConnectionFlags::SetTimeouts(const client::ClusterUrl& url,
                                          ClientContext& context) const {
  client::ClientOptions& options = context.client_options;
  options.finishes_transfers = !timeout_seconds_ && !url.has_timeout;
  if (!timeout_seconds_ && !url.has_timeout) {
    options.absence_timeout = std::max(kAbsenceTimeout, url.open_timeout);
    return {};
  }
  options.timeout = url.timeout;
  if (timeout_seconds_) {
    const bool is_valid = *timeout_seconds_ > 0 && *timeout_seconds_ <= 86'400;
    if (!is_valid) {
      return Error{ErrorCode::kInvalidArgument, "--timeout must be positive and at most 86400"};
    }
    options.timeout = std::chrono::milliseconds(std::llround(std::ceil(*timeout_seconds_ * 1000)));
    options.long_timeout = options.timeout;  // A URL's timeout is meant for an application's calls.
  }
  context.options.timeout = options.timeout;
  return {};
}

// A URL without TLS does not turn it off, because that could send a token in the clear.
Result<void> ConnectionFlags::Connect(const ClientEnvironment& environment,
                                      ClientContext& context) const {
  const auto tls_of = [this](const client::ClusterUrl& url) {
    client::TlsOptions tls{
        .authorities = ChooseSetting(ca_file_, url.ca_file, "FIRN_CLIENT_TLS_CA"),
        .certificate =
            ChooseSetting(certificate_file_, url.certificate_file, "FIRN_CLIENT_TLS_CERT"),
        .key = ChooseSetting(key_file_, url.key_file, "FIRN_CLIENT_TLS_KEY")};
    tls.is_on = has_tls_ || url.has_tls || !tls.authorities.empty() || !tls.certificate.empty();
    return tls;
  };
  FIRN_TRY_ASSIGN(const client::ClusterUrl url, ReadAddress(tls_of({}).is_on));
  FIRN_TRY(SetTimeouts(url, context));
  client::ClientOptions& options = context.client_options;
  context.url_keyspace = url.keyspace;
  options.endpoints = url.endpoints;
  const client::TlsOptions tls_paths = tls_of(url);
  FIRN_TRY_ASSIGN(options.tls, LoadTlsFiles(tls_paths, environment.streams.in));
  options.reload_tls = TlsReloaderOf(tls_paths, options.tls);
  if (!token_ && !url.user.empty()) {
    options.log_in = client::LoginOf(url);
  } else {
    options.token = ChooseSetting(token_, url.token, "FIRN_CLIENT_TOKEN");
  }
  if (!node_.empty()) {
    context.options.endpoint = url.endpoints.front();
  }
  options.read_routes = client::RoutesReaderOf(
      {.endpoints = url.endpoints, .has_tls = options.tls.is_on, .is_unix = url.is_unix});
  FIRN_TRY_ASSIGN(context.client, environment.connect(options));
  if (url.open_timeout.count() > 0 && !context.names_only_etcd) {
    // If no node answers, the command's own call reports that.
    std::ignore =
        context.client->Call(v1::GetStatusRequest(), {url.open_timeout, context.options.endpoint});
  }
  return {};
}

struct ClientCommand::Flags {
  ConnectionFlags connection;
  std::string examples;
  std::string* directory = nullptr;  // Null if the command has no --data.
  bool has_url_as_data = false;
  std::function<bool()> etcd_endpoint_suffices = [] { return false; };
  bool is_json = false;
  bool is_escaped = false;
  bool is_hex = false;
  bool is_base64 = false;
};

ClientCommand::ClientCommand(const ClientRoot& root, const std::string& name,
                             const std::string& summary, const std::string& examples)
    : Command(
          root.firn.Add(name, summary, "Examples:\n" + examples + kNotationHelp + kExitCodeHelp)),
      environment_(root.environment),
      flags_(New<Flags>()) {
  flags_.examples = examples;
  flags_.connection.Declare(*this);
  Bind("--json", flags_.is_json, "Print JSON");
  Bind("--escaped", flags_.is_escaped, "Accept \\xNN escapes in keys and values");
  Bind("--hex", flags_.is_hex, "Hex-encode keys and values").Excludes({"--escaped"});
  Bind("--base64", flags_.is_base64, "Base64-encode keys and values")
      .Excludes({"--hex", "--escaped"});
  ListOptionsLast();
}

void ClientCommand::DescribeNoKeys() const {
  SetFooter("Examples:\n" + flags_.examples + kExitCodeHelp);
  for (const char* notation : {"--escaped", "--hex", "--base64"}) {
    argument(notation).HideFromHelp();
  }
}

void ClientCommand::UseDataAsLocation(std::string& directory) const {
  flags_.directory = &directory;
}

void ClientCommand::LetEtcdEndpointSuffice(std::function<bool()> condition) const {
  flags_.etcd_endpoint_suffices = std::move(condition);
}

bool ClientCommand::has_url_as_data() const { return flags_.has_url_as_data; }

Outcome ClientCommand::ConnectAndRun(const std::function<Outcome(const ClientContext&)>& action,
                                     ClientContext& context) const {
  if (flags_.directory != nullptr && Has("--data")) {
    if (!IsClusterUrl(*flags_.directory)) {
      return action(context);
    }
    if (Has("--endpoints")) {
      return Error{ErrorCode::kInvalidArgument, "specify either --data or --endpoints"};
    }
    flags_.connection.UseUrl(std::exchange(*flags_.directory, ""));
    flags_.has_url_as_data = true;
    argument("--data").Forget();
  }
  FIRN_TRY(flags_.connection.Connect(environment_, context));
  return action(context);
}

void ClientCommand::Run(std::function<Outcome(const ClientContext&)> action) const {
  Command::Run([*this, action = std::move(action)] {
    ClientContext context{
        .command = name(), .streams = environment_.streams, .is_json = flags_.is_json};
    context.notation = flags_.is_hex       ? Notation::kHex
                       : flags_.is_base64  ? Notation::kBase64
                       : flags_.is_escaped ? Notation::kEscaped
                                           : Notation::kLiteral;
    context.names_only_etcd = flags_.etcd_endpoint_suffices() && Has("--etcd-endpoint") &&
                              !Has("--endpoints") && !Has("--node");
    const int exit_code = context.Report(ConnectAndRun(action, context));
    if (std::fflush(context.streams.out) != 0 || std::ferror(context.streams.out) != 0) {
      context.Warn("cannot write to standard output");
      std::clearerr(context.streams.out);  // It is reported.
      return kOtherFailure;
    }
    return exit_code;
  });
}

std::string ClusterName(std::uint64_t cluster_id) { return text::HexNumber(cluster_id, 16); }

int PrintRevision(const ClientContext& context, std::uint64_t revision) {
  return context.PrintResult({{"revision", revision}},
                             "revision " + std::to_string(revision) + "\n");
}

std::string NodeName(std::uint64_t id) { return "node " + std::to_string(id); }

}  // namespace firn::cli
