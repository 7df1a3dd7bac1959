// SPDX-License-Identifier: Apache-2.0
#include "cli/store/client_command.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/saved_text.h"
#include "base/text/hex.h"
#include "base/write_id.h"
#include "cli/common/input.h"
#include "cli/common/json_output.h"
#include "client/calls/endpoint_text.h"
#include "net/tls/pem_pair.h"

namespace firn::cli {

namespace {

using client::FailureKind;

constexpr const char* kFooter = R"(
Keys and values are taken literally. In the output, \\ is a backslash and \xNN is an arbitrary byte.
--escaped accepts these escapes in arguments too; --hex and --base64 apply to arguments and output.
Put -- before a key or value that looks like an option.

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

// Without a quorum, nodes hold a call until it times out, so its error does not show the cause.
bool IsLeaderless(const ClientContext& context) {
  const client::Reply<v1::GetStatusResponse> status = context.client->Call(
      v1::GetStatusRequest(), {.timeout = kLeaderTimeout, .endpoint = context.options.endpoint});
  return status && status->leader_id() == 0;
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
  if (!failure.Has(client::WireCause::kUnknownFirnMethod)) {
    return false;
  }
  const auto status = context.client->Call(v1::GetStatusRequest(), context.options);
  return !status && status.error().Has(client::WireCause::kUnknownFirnMethod);
}

}  // namespace

// Ignores a trailing comma, and quotes that shells and config files leave around the list.
std::vector<std::string> SplitEndpoints(std::string_view list) {
  while (list.size() > 1 && list.front() == list.back() &&
         (list.front() == '"' || list.front() == '\'')) {
    list = list.substr(1, list.size() - 2);
  }
  std::vector<std::string> parts;
  for (std::size_t at = 0; at <= list.size();) {
    const std::size_t comma = std::min(list.find(',', at), list.size());
    if (comma > at || parts.empty()) {
      parts.emplace_back(list.substr(at, comma - at));
    }
    at = comma + 1;
  }
  return parts;
}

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
  if ((exit_code == kUnavailable || exit_code == kOutcomeUnknown) && command != "status" &&
      IsLeaderless(*this)) {
    Warn("no leader is known; an election needs a quorum, see 'firn status' for the live nodes");
  }
  Warn(advice);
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

void ConnectionFlags::Declare(const Command& command) {
  const auto add = [&command](const char* flag, const char* variable, std::string& value,
                              const std::string& help) {
    DefaultFromEnvironment(variable, value);
    return command.Bind(flag, value, help + " (env: " + variable + ")");
  };
  add("--endpoints", "FIRN_ENDPOINTS", endpoints_, "Comma-separated host:port of any nodes")
      .ShowDefault();
  command.Bind("--node", node_, "Send requests only to this node (host:port)");
  command
      .Bind("--timeout", timeout_seconds_,
            "Timeout in seconds, including retries [10, or 1 if no node is reachable]")
      .Duration();
  client::TlsOptions& tls = options_.tls;
  command.Bind("--tls", tls.is_on, "Use TLS with the system's trust store");
  add("--tls-ca", "FIRN_CLIENT_TLS_CA", tls.authorities, "Use TLS with this CA bundle (PEM)");
  add("--tls-cert", "FIRN_CLIENT_TLS_CERT", tls.certificate, "Client certificate file (PEM)");
  add("--tls-key", "FIRN_CLIENT_TLS_KEY", tls.key, "Client private key file (PEM)");
  add("--token", "FIRN_CLIENT_TOKEN", options_.token, "Auth token from 'firn etcd token'");
}

bool ConnectionFlags::HasEndpoints(const Command& command) {
  std::string from_environment;
  DefaultFromEnvironment("FIRN_ENDPOINTS", from_environment);
  return !from_environment.empty() || command.Has("--endpoints") || command.Has("--node");
}

// Replaces the paths in options_.tls with the files' contents.
Result<void> ConnectionFlags::LoadTlsFiles(std::FILE* in) {
  client::TlsOptions& tls = options_.tls;
  const std::string mismatch = "key " + tls.key + " does not match certificate " + tls.certificate;
  tls.is_on = tls.is_on || !tls.authorities.empty() || !tls.certificate.empty();
  for (std::string* pem : {&tls.authorities, &tls.certificate, &tls.key}) {
    if (const std::string path = *pem; !path.empty()) {
      FIRN_TRY_ASSIGN(const std::string saved, ReadInput(path, in));
      *pem = DecodeSavedText(saved);
      if (pem->find("-----BEGIN ") == std::string::npos) {
        return Error{ErrorCode::kInvalidArgument, path + " is not a PEM file"};
      }
    }
  }
  if (!tls.certificate.empty() && !tls.key.empty() &&
      !net::KeyMatchesCertificate({.certificate = tls.certificate, .key = tls.key})) {
    return Error{ErrorCode::kInvalidArgument, mismatch};
  }
  return {};
}

Result<void> ConnectionFlags::Connect(const ClientEnvironment& environment,
                                      ClientContext& context) {
  options_.endpoints = node_.empty() ? SplitEndpoints(endpoints_) : std::vector{node_};
  if (!timeout_seconds_) {
    options_.absence_timeout = kAbsenceTimeout;
  } else if (*timeout_seconds_ > 0 && *timeout_seconds_ <= 86'400) {
    options_.timeout = std::chrono::milliseconds(std::llround(std::ceil(*timeout_seconds_ * 1000)));
    context.options.timeout = options_.timeout;
  } else {
    return Error{ErrorCode::kInvalidArgument, "--timeout must be positive and at most 86400"};
  }
  FIRN_TRY(LoadTlsFiles(environment.streams.in));
  if (!node_.empty()) {
    FIRN_TRY_ASSIGN(context.options.endpoint, client::ReadEndpoint(node_, options_.tls.is_on));
  }
  context.client_options = options_;
  FIRN_TRY_ASSIGN(context.client, environment.connect(options_));
  return {};
}

struct ClientCommand::Flags {
  ConnectionFlags connection;
  std::string local_option;
  bool is_json = false;
  bool is_escaped = false;
  bool is_hex = false;
  bool is_base64 = false;
};

ClientCommand::ClientCommand(const ClientRoot& root, const std::string& name,
                             const std::string& summary, const std::string& examples)
    : Command(root.firn.Add(name, summary, "Examples:\n" + examples + kFooter)),
      environment_(root.environment),
      flags_(New<Flags>()) {
  flags_.connection.Declare(*this);
  Bind("--json", flags_.is_json, "Print JSON");
  Bind("--escaped", flags_.is_escaped, "Accept \\xNN escapes in keys and values");
  Bind("--hex", flags_.is_hex, "Hex-encode keys and values").Excludes({"--escaped"});
  Bind("--base64", flags_.is_base64, "Base64-encode keys and values")
      .Excludes({"--hex", "--escaped"});
  ListOptionsLast();
}

void ClientCommand::WorkLocallyWith(const std::string& option) const {
  flags_.local_option = option;
}

void ClientCommand::Run(std::function<Outcome(const ClientContext&)> action) const {
  Command::Run([*this, action = std::move(action)] {
    ClientContext context{
        .command = name(), .streams = environment_.streams, .is_json = flags_.is_json};
    context.notation = flags_.is_hex       ? Notation::kHex
                       : flags_.is_base64  ? Notation::kBase64
                       : flags_.is_escaped ? Notation::kEscaped
                                           : Notation::kLiteral;
    const bool is_local = !flags_.local_option.empty() && Has(flags_.local_option);
    const Result<void> connected =
        is_local ? Result<void>() : flags_.connection.Connect(environment_, context);
    const int exit_code = context.Report(connected ? action(context) : connected.error());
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
