// SPDX-License-Identifier: Apache-2.0
//
// Support for the commands that use only etcd's API.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cli/store/client_command.h"
#include "cli/store/etcd_connection.h"

namespace firn::cli {

// A ClientCommand with --etcd-endpoint.
class EtcdCommand : public ClientCommand {
 public:
  EtcdCommand(const ClientRoot& root, const std::string& name, const std::string& summary,
              const std::string& examples);

  void RunConnected(std::function<Outcome(const ClientContext&, EtcdConnection&)> action) const;

 private:
  const std::string& endpoint_;
};

// A user in the URL takes the place of a required --user.
enum class UserFlag : std::uint8_t { kOptional, kRequired };

// For the subcommands of `firn etcd`, which can log in by themselves and exit with kFailed.
// Declares the connection flags, and sets an action that runs after the login. `timeout` is the
// default of --timeout.
void RunLoggedIn(const Command& command, std::chrono::seconds timeout,
                 std::function<Result<int>(EtcdConnection&)> action,
                 UserFlag user_flag = UserFlag::kOptional);

Error AsError(const client::Failure& failure);

// Reads a line of `in`. On a terminal, prompts and disables the echo.
Result<std::string> ReadPassword(const std::string& prompt, std::FILE* in);
// Whether the password starts or ends with a space, which an editor does not show.
bool HasStraySpace(std::string_view password);

// Prints that a change to users or roles is done.
int PrintAuthChange(const ClientContext& context, const std::string& text);
// Prints names of users or roles: one a line, or as the JSON field `field`.
int PrintNames(const ClientContext& context, const char* field,
               const std::vector<std::string>& names);

}  // namespace firn::cli
