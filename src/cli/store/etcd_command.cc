// SPDX-License-Identifier: Apache-2.0
#include "cli/store/etcd_command.h"

#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>

#include "base/check.h"
#include "base/saved_text.h"
#include "base/text/ascii.h"
#include "cli/common/input.h"
#include "cli/common/json_output.h"

namespace firn::cli {

namespace {

std::string WithoutMarkAndLineEnd(std::string_view line) {
  line.remove_prefix(line.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
  return std::string(text::TrimRight(line, "\r\n"));
}

// A CR or byte order mark is usually an editor's addition, but the account may have been created
// with it, so the exact text gets a second attempt.
Result<std::unique_ptr<EtcdConnection>> LogInAs(EtcdConnection& etcd, const std::string& user) {
  const std::size_t colon = user.find(':');
  const std::string name = user.substr(0, colon);
  FIRN_TRY_ASSIGN(const std::string password, colon == std::string::npos
                                                  ? ReadPassword("Password for " + user, stdin)
                                                  : user.substr(colon + 1));
  const std::string plain_name = WithoutMarkAndLineEnd(name);
  const std::string plain_password = WithoutMarkAndLineEnd(password);
  Reply<std::unique_ptr<EtcdConnection>> first = etcd.LogIn(plain_name, plain_password);
  if (first) {
    return std::move(*first);
  }
  if (first.error().kind == client::FailureKind::kInvalid &&
      (name != plain_name || password != plain_password)) {
    if (Reply<std::unique_ptr<EtcdConnection>> second = etcd.LogIn(name, password)) {
      return std::move(*second);
    }
  }
  Error error = AsError(first.error());
  if (first.error().kind == client::FailureKind::kInvalid && HasStraySpace(plain_password)) {
    error.context += "; the password starts or ends with a space";
  }
  return error;
}

}  // namespace

EtcdCommand::EtcdCommand(const ClientRoot& root, const std::string& name,
                         const std::string& summary, const std::string& examples)
    : ClientCommand(root, name, summary, examples),
      endpoint_(Option("--etcd-endpoint", kEtcdEndpointHelp)) {
  LetEtcdEndpointSuffice();
}

void EtcdCommand::RunConnected(
    std::function<Outcome(const ClientContext&, EtcdConnection&)> action) const {
  Run([*this, action = std::move(action)](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const std::unique_ptr<EtcdConnection> etcd,
                    Has("--etcd-endpoint")
                        ? EtcdConnection::Open(context.client_options, endpoint_)
                        : EtcdConnection::Discover(context, context.client_options));
    return action(context, *etcd);
  });
}

void RunLoggedIn(const Command& command, std::chrono::seconds timeout,
                 std::function<Result<int>(EtcdConnection&)> action, UserFlag user_flag) {
  auto& endpoint = command.Option<std::string>(
      "--endpoint", "Address of the etcd API, unless --endpoints tells it", "127.0.0.1:2379");
  command.Bind("--etcd-endpoint", endpoint, "The same as --endpoint");
  const auto& user = command.Option(
      "--user", "NAME (password read from standard input) or NAME:PASSWORD (visible in ps)");
  auto& connection = command.New<ConnectionFlags>();
  connection.Declare(command);
  command.argument("--timeout")
      .Help("Timeout in seconds for each response [" + std::to_string(timeout.count()) + "]");
  command.Run([&, command, timeout, user_flag, action = std::move(action)]() -> Result<int> {
    ClientContext context{.command = command.name(), .streams = {}};
    context.names_only_etcd = command.Has("--endpoint") || command.Has("--etcd-endpoint") ||
                              !ConnectionFlags::HasEndpoints(command);
    FIRN_TRY(connection.Connect({}, context));
    client::ClientOptions options = context.client_options;
    options.timeout = context.has_timeout() ? options.timeout : timeout;
    if (!user.empty()) {
      options.log_in = nullptr;
    } else if (user_flag == UserFlag::kRequired && !options.log_in) {
      context.Warn("--user is required, unless the URL has a user");
      return kUsage;
    }
    auto etcd = context.names_only_etcd ? EtcdConnection::Open(options, endpoint)
                                        : EtcdConnection::Discover(context, options);
    if (!etcd) {
      return AsError(etcd.error());
    }
    if (!user.empty()) {
      FIRN_TRY_ASSIGN(*etcd, LogInAs(**etcd, user));
    }
    return action(**etcd);
  });
}

Error AsError(const client::Failure& failure) {
  const bool is_denied = failure.Has(client::WireCause::kPermissionDenied);
  switch (failure.kind) {
    case client::FailureKind::kInvalid:
    case client::FailureKind::kRefused:
      return {ErrorCode::kInvalidArgument,
              failure.context + (is_denied ? "; the user must have the root role" : "")};
    case client::FailureKind::kUnavailable:
      return {ErrorCode::kIo,
              failure.context + "; set --endpoint to a node's --etcd-listen address"};
    default: return {ErrorCode::kIo, failure.context};
  }
}

Result<std::string> ReadPassword(const std::string& prompt, std::FILE* in) {
  const int descriptor = ::fileno(in);
  termios before{};
  const bool is_terminal = ::tcgetattr(descriptor, &before) == 0;
  FIRN_TRY_ASSIGN(InputLines lines, InputLines::Open("-", in));
  if (is_terminal) {
    termios silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO | ISIG);  // A signal would leave echo off.
    ::tcsetattr(descriptor, TCSAFLUSH, &silent);
    std::fprintf(stderr, "%s: ", EscapeMessage(prompt).c_str());
  }
  Result<std::optional<std::string>> password = lines.Next();
  if (is_terminal) {
    ::tcsetattr(descriptor, TCSAFLUSH, &before);
    std::fputc('\n', stderr);
  }
  FIRN_TRY(password);
  if (!*password) {
    return Error{ErrorCode::kInvalidArgument, "no password on standard input"};
  }
  return **std::move(password);
}

bool HasStraySpace(std::string_view password) {
  constexpr std::string_view kSpaces[] = {" ", "\t", "\u00a0"};
  return std::ranges::any_of(kSpaces, [password](std::string_view space) {
    return password.starts_with(space) || password.ends_with(space);
  });
}

int PrintAuthChange(const ClientContext& context, const std::string& text) {
  return context.PrintResult({{"applied", true}}, Write(Notation::kEscaped, text) + "\n");
}

int PrintNames(const ClientContext& context, const char* field,
               const std::vector<std::string>& names) {
  std::string text;
  for (const std::string& name : names) {
    text += Write(Notation::kEscaped, name) + "\n";
  }
  return context.PrintResult({{field, JsonArray::Of(names)}}, text);
}

}  // namespace firn::cli
